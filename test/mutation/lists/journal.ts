/** The journal, and the parts of the endpoints that rely on it: replay protection and webhooks. */
import type { Edit, Mutant } from '../mutant.js';

/** Returns a function that creates mutants which a test in the file `test` kills. */
const killedIn =
  (test: string) =>
  (name: string, file: string, edit: Edit, named: string): Mutant => ({
    name,
    file,
    edits: [edit],
    test,
    named,
  });

const stored = killedIn('storage/journal/journal');
const crashed = killedIn('storage/journal/crash');
const ordered = killedIn('daemon/journal-order');
const replayed = killedIn('endpoints/replay');
const posted = killedIn('endpoints/webhooks');

const FORMAT = 'storage/journal/format';
const FILES = 'storage/journal/journal-files';
const SEGMENT = 'storage/journal/segment';
const GUARD = 'endpoints/http/replay';
const WEBHOOK = 'service/clients/webhook';

export const mutants: readonly Mutant[] = [
  {
    name: 'frames and values can be moved',
    file: FORMAT,
    test: 'storage/journal/journal',
    named: 'detects frames that were dropped, swapped, repeated or zeroed, and swapped values',
    edits: [
      ['decipher.setAAD(Buffer.from(binding));', ''],
      ['cipher.setAAD(Buffer.from(binding));', ''],
    ],
  },
  stored(
    'damage is truncated like a torn write',
    SEGMENT,
    ['this.#isTorn(offset)', 'true'],
    'detects a change of any byte, and does not truncate the file because of it',
  ),
  stored('a file can be left out', SEGMENT, ['segment.first !== next', 'false'], 'a file that is missing'),
  stored(
    'a file can be shortened',
    FILES,
    ['before.length !== frame.follows', 'false'],
    'a file that is missing',
  ),
  crashed(
    'a compaction drops values whose replacements are not durable',
    FILES,
    ['this.sync(); this.#guarded(() => { staged', 'this.#guarded(() => { staged'],
    'a compaction drops an old value only after its replacement is durable',
  ),
  crashed(
    'two frames can be torn',
    FILES,
    ['this.#file?.sync();', ''],
    'a power failure at any write loses nothing that was synced, and restores no deleted value',
  ),
  ordered(
    'an audit record that is added during a sync overtakes its journal write',
    'storage/files/append',
    ['() => { }, count)', '() => { })'],
    'an audit record is written only after earlier journal writes, even if it is added during',
  ),
  ordered(
    'a blocking sync leaves out the journal',
    'daemon/recorder',
    ['this.#syncJournal();', ''],
    'a blocking sync writes the journal first, even during a background sync',
  ),
  ordered(
    'a new log file is started before the journal is written',
    'storage/audit/log',
    ['beforeWriting?.();', ''],
    'the journal is written before the audit log starts a new file',
  ),
  replayed(
    'a restart forgets signed requests',
    GUARD,
    ['this.#seconds.has(key)', 'false'],
    'a captured request is not signed again',
  ),
  replayed(
    'a replayed retry counts as a new request',
    GUARD,
    ['second.uses.set(name, request?.id)', 'second.uses.set(name, undefined)'],
    ': a replayed retry is not signed after the first result has been forgotten',
  ),
  replayed(
    'a response is sent before the record that prevents its replay is stored',
    GUARD,
    ['await second.stored;', ''],
    'a call that created no request is evaluated again, and no response is sent before its',
  ),
  posted(
    'a result is posted before it is on disk',
    'endpoints/webhooks/webhooks',
    ['await context.synced();', ''],
    "a result is posted only once it is on disk, with a signature that only the client's own",
  ),
  posted(
    'the secret of a removed client stays in memory',
    'service/clients/clients',
    ['wipeWebhook(client);\n        this.onRemoved', 'this.onRemoved'],
    "a webhook's secret is reloaded from the store, and wiped when its client is removed or",
  ),
  posted(
    'any certificate of a receiver is accepted',
    'endpoints/webhooks/post',
    ['rejectUnauthorized: true', 'rejectUnauthorized: false'],
    'a TLS receiver needs a certificate for its host name from a trusted or configured CA',
  ),
  posted(
    'results are posted to other machines without TLS',
    WEBHOOK,
    ["url.protocol === 'http:' &&", 'false &&'],
    'a webhook URL must use https, or http to a loopback address',
  ),
];
