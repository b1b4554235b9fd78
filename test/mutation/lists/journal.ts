/** The journal, and what relies on it at the endpoints: the guard against replays, and webhooks. */
import type { Edit, Mutant } from '../mutant.js';

/** Makes mutants that a test in the file `test` kills. */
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
    named: 'frames that are dropped',
    edits: [
      ['decipher.setAAD(Buffer.from(binding));', ''],
      ['cipher.setAAD(Buffer.from(binding));', ''],
    ],
  },
  stored('damage is cut off like a torn write', SEGMENT, ['this.#isTorn(offset)', 'true'], 'no changed byte'),
  stored('a file can be left out', SEGMENT, ['segment.first !== next', 'false'], 'a file that is missing'),
  stored(
    'a file can be shortened',
    FILES,
    ['before.length !== frame.follows', 'false'],
    'a file that is missing',
  ),
  crashed(
    'a compaction drops values whose successors are not durable',
    FILES,
    ['this.sync(); this.#guarded(() => { staged', 'this.#guarded(() => { staged'],
    'a compaction drops no value',
  ),
  crashed('two frames can be torn', FILES, ['this.#file?.sync();', ''], 'a power cut before or after'),
  ordered(
    'a record that is made during a sync overtakes its put',
    'storage/files/append',
    ['() => { }, count)', '() => { })'],
    'a record waits for the puts',
  ),
  ordered(
    'a sync at once leaves out the journal',
    'daemon/recorder',
    ['this.#syncJournal();', ''],
    'a sync at once',
  ),
  ordered(
    'a new file of the log overtakes the journal',
    'storage/audit/log',
    ['beforeWriting?.();', ''],
    'a log that begins a new file',
  ),
  replayed(
    'a restart forgets signed requests',
    GUARD,
    ['this.#seconds.has(key)', 'false'],
    'a captured request is not signed again',
  ),
  replayed(
    'a captured retry is a new request',
    GUARD,
    ['second.uses.set(name, request?.id)', 'second.uses.set(name, undefined)'],
    'a captured retry',
  ),
  replayed(
    'an answer leaves before its second is stored',
    GUARD,
    ['await second.stored;', ''],
    'no answer leaves before',
  ),
  posted(
    'an end is posted before it is on the disk',
    'endpoints/webhooks/webhooks',
    ['await context.synced();', ''],
    'an end is posted when it is on the disk',
  ),
  posted(
    'the secret of a removed client stays in memory',
    'service/clients/clients',
    ['client.webhook?.secret.dispose();\n        this.onRemoved', 'this.onRemoved'],
    'the secret of a webhook is read again',
  ),
  posted(
    'any certificate of a receiver will do',
    'endpoints/webhooks/post',
    ['rejectUnauthorized: true', 'rejectUnauthorized: false'],
    'a receiver with TLS',
  ),
  posted(
    'results go to other machines without TLS',
    WEBHOOK,
    ["url.protocol === 'http:' &&", 'false &&'],
    'a webhook is https',
  ),
];
