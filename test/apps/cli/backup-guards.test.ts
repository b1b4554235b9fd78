// Tests the cases in which the recovery commands refuse input, skip it, or ask again. The commands' actions
// run in the test process.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { BackupOpenOptions, RecoverOptions } from '#src/apps/cli/actions/backup-files.js';
import { answer, openWithTrustees } from '#src/apps/cli/actions/backup-open.js';
import { recover } from '#src/apps/cli/actions/backup-recover.js';
import { openAllWithTrustees } from '#src/apps/cli/actions/backup-trustees.js';
import { Answers } from '#src/apps/cli/answers.js';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { decode, encode } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { backupToText, encodeBackup, parseBackup } from '#src/mpc/backup/backup-file.js';
import {
  answerRequest,
  Opening,
  requestFromText,
  requestToText,
  type TrusteeBackup,
} from '#src/mpc/backup/opening.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { quorumOf } from '#src/mpc/backup/whole-key.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { type KeyShare, makeKeyShare, makeSharing } from '#src/mpc/protocol/key-share.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { BackupMaker } from '#src/signer/party/backups/backup-maker.js';
import { backUpStored, newTarget, storeRecovered } from '#src/signer/party/backups/stored-backup.js';
import { inFile } from '#src/signer/party/recovery/files.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import {
  allShares,
  backupOf,
  newRecoveryKey,
  type RecoveryKey,
  type Shared,
} from '../../support/protocol/backups.js';
import { openKeystore, PASSPHRASE } from '../../support/storage/stored-keys.js';

const PARTIES = ['alice', 'bob'];
const { cwd } = await clusterFolders()('guards', PARTIES);
const [config, passphraseFile, recoveryKey] = [
  join(cwd, 'cluster.json'),
  join(cwd, 'passphrase'),
  join(cwd, 'key.pem'),
];
const newKey = (): Promise<RecoveryKey> => newRecoveryKey('hpke-p256');
const [own, ann, ben] = await Promise.all([newKey(), newKey(), newKey()]);
writeFileSync(passphraseFile, PASSPHRASE, { mode: 0o600 });
writeFileSync(recoveryKey, own.privatePem, { mode: 0o600 });
const { signal } = new AbortController();

const sharedAt = (epoch: number): Shared =>
  allShares('P-256', parsePolicy({ and: PARTIES }, PARTIES), { secret: 5n, epoch })[0]!;
const shareOf = ({ subject, x }: Shared): KeyShare => makeKeyShare(subject, 'alice', Secret.own(x.slice()));
const pemOf = ({ recipient }: RecoveryKey): string =>
  `-----BEGIN PUBLIC KEY-----\n${Buffer.from(recipient.encoded).toString('base64')}\n-----END PUBLIC KEY-----\n`;
const shared = sharedAt(2);
const newest = backupOf(shared, own.recipient);
const trustees = { policy: { and: ['ann', 'ben'] }, keys: { ann: pemOf(ann), ben: pemOf(ben) } };
const guardedFile = backupOf(shared, recipientFromText(JSON.stringify(trustees)));
const guarded = parseBackup(guardedFile) as TrusteeBackup;

function folderOf(...backups: readonly Uint8Array[]): string {
  const folder = mkdtempSync(join(cwd, 'folder-'));
  for (const [at, bytes] of backups.entries())
    writeFileSync(join(folder, `${at}.backup`), backupToText(bytes));
  return folder;
}
const fileOf = (backup: Uint8Array): string => join(folderOf(backup), '0.backup');

const recovering = (path: string, more: object = {}, until = signal): Promise<unknown> =>
  recover(
    path,
    {
      self: 'alice',
      config,
      passphraseFile,
      recoveryKey,
      state: folderOf(),
      json: true,
      ...more,
    } as RecoverOptions,
    { signal: until, becomeService: () => {} },
  );

/**
 * Captures the JSON events that commands print from now on. Other output, such as the test report, passes
 * through.
 */
function eventsOf(t: TestContext): { event: string; party?: string; present?: string[] }[] {
  const events: { event: string }[] = [];
  const write = process.stdout.write.bind(process.stdout);
  t.mock.method(process.stdout, 'write', (...args: Parameters<typeof write>) =>
    String(args[0]).startsWith('{') ? events.push(JSON.parse(String(args[0]))) > 0 : write(...args),
  );
  return events;
}

test('refuses invalid options for the recovery of a single backup', async () => {
  const file = fileOf(newest);
  await assert.rejects(
    recovering(file, { check: true, out: join(cwd, 'share') }),
    /--check and --out cannot be combined/,
  );
  await assert.rejects(recovering(file, { epoch: new Map([['00', 2]]) }), /--epoch is for a folder/);
  await assert.rejects(recovering(file, { trust: ['zoe'] }), /zoe is not another party/);
  await assert.rejects(recovering(file, { recoveryKey: undefined }), /--recovery-key is missing/);
  await assert.rejects(recovering(file, { self: 'bob', recoveryKey: undefined }), /share of alice, not bob/);
});

test('open refuses backups that are not for this trustee or not of the named party', async () => {
  const opening = (path: string, shareOf = 'alice') =>
    answer(path, { config, recoveryKey, request: '', shareOf } as BackupOpenOptions, signal);
  await assert.rejects(opening(fileOf(newest)), /is encrypted to a single/);
  await assert.rejects(opening(fileOf(guardedFile), 'bob'), /share of alice, not bob/);
  await assert.rejects(opening(folderOf(guardedFile), 'bob'), /no backup of bob/);
  await assert.rejects(opening(folderOf(guardedFile)), /not that of a trustee of any backup/);
});

test('copies of a backup, and two sharings of one epoch, count as one recovered key', async (t) => {
  const events = eventsOf(t);
  const { mock } = t.mock.method(Keystore.prototype, 'addSharing');
  await recovering(folderOf(newest, newest, backupOf(sharedAt(2), own.recipient)));
  assert.deepEqual(
    events.map(({ event }) => event),
    ['backup-opened', 'result'],
  );
  assert.equal(mock.callCount(), 2);
});

test('--check takes the party from the folder, also beside a cluster file', async (t) => {
  const events = eventsOf(t);
  await recovering(folderOf(newest), { self: undefined, check: true });
  assert.equal(events.at(-1)?.party, 'alice');
});

test('an earlier share is stored if the newest backup does not open, and the command fails', async (t) => {
  eventsOf(t);
  const { mock } = t.mock.method(Keystore.prototype, 'addSharing');
  const damaged = encodeBackup(shared.subject, own.recipient, {
    ...parseBackup(newest).ciphertext,
    salt: guarded.ciphertext.salt,
  });
  await assert.rejects(recovering(folderOf(damaged, backupOf(sharedAt(1), own.recipient))), /1 file is left/);
  assert.equal(mock.callCount(), 1);
});

test('a backup is superseded by a later confirmed share, and not by an earlier one', async (t) => {
  const events = eventsOf(t);
  for (const [epoch, present] of [
    [3, 1],
    [1, 0],
  ] as const) {
    const state = folderOf();
    {
      using store = await openKeystore(state);
      using share = shareOf(sharedAt(epoch));
      store.addSharing(share, 'keygen');
      store.confirmSharing(share.sharing.keyId, share.sharing.shid);
    }
    await recovering(folderOf(newest), { state });
    assert.equal(events.at(-1)?.present?.length, present);
  }
});

test('an interruption or a bug ends a recovery, and is not blamed on a file', async (t) => {
  const interrupted = AbortSignal.abort(new MpcError('INTERRUPTED', 'interrupted'));
  await assert.rejects(recovering(folderOf(newest), { check: true }, interrupted), { code: 'INTERRUPTED' });
  const bug = (): never => assert.fail(new RangeError('a bug'));
  t.mock.method(Keystore.prototype, 'addSharing', bug);
  await assert.rejects(recovering(folderOf(newest)), RangeError);
  await assert.rejects(inFile('file', bug), RangeError);
});

test('refuses a backup of the same key for another Bitcoin network', () => {
  const store = Keystore.inMemory('alice');
  const { subject, x } = allShares('secp256k1', shared.subject.policy)[0]!;
  storeRecovered(store, loadCluster(config), subject, Secret.own(x));
  const other = { ...subject, ...makeSharing(subject, { ...subject.history!, network: 'testnet' }) };
  assert.throws(
    () => storeRecovered(store, loadCluster(config), other, Secret.own(x)),
    /for Bitcoin's testnet/,
  );
});

test('a backup is written only if it verifies, and only to a new file', async (t) => {
  assert.throws(() => newTarget({ to: pemOf(own), file: config }), { code: 'FILE' });
  const target = () => newTarget({ to: pemOf(own), file: join(cwd, 'new.backup') });
  const store = Keystore.inMemory('alice');
  t.mock.method(BackupMaker.prototype, 'create', async () => ({ bytes: newest }));
  const context = { store, signal, clock: systemClock, compute: inlineCompute(randomBytes), emit: () => {} };
  await assert.rejects(backUpStored(shareOf(sharedAt(2)), target(), context), /the backup is of the share/);
  assert.doesNotThrow(target);
});

test('a trial recovery needs the private recovery key, and must yield the same share', async () => {
  const compare = (key: object) =>
    new BackupMaker({
      key: Promise.resolve({ recipient: own.recipient, ...key }),
      compute: inlineCompute(randomBytes),
      label: () => '',
      signal,
    }).recoverAndCompare({ bytes: newest, label: '', scheme: '', ownKey: true }, shareOf(sharedAt(2)));
  assert.equal(await compare({}), false);
  await assert.rejects(
    compare({ privatePem: Secret.own(new TextEncoder().encode(own.privatePem)) }),
    /not the one it was made of/,
  );
});

/**
 * Fakes the typed input. A recovery key in `lines` is replaced by that trustee's answer to the latest
 * request, and `undefined` ends the input.
 */
function typing(t: TestContext, lines: (string | RecoveryKey | undefined)[], prefix = '') {
  let shown = '';
  t.mock.restoreAll();
  t.mock.method(process.stderr, 'write', (text: string) => {
    shown += text;
    return true;
  });
  const ask = async (): Promise<string | undefined> => {
    assert.ok(lines.length > 0, 'asked after the end');
    const line = lines.shift();
    if (typeof line !== 'object') return line;
    const request = requestFromText(guarded, /.*--request (\w+)/s.exec(shown)![1]!);
    return prefix + answerRequest(guarded, request, line.privateKey, randomBytes);
  };
  return { answers: { ask } as unknown as Answers, shown: () => shown };
}

test('one backup: waits silently for more answers, and "next" asks about another row until none is left', async (t) => {
  const { answers, shown } = typing(t, [ann, 'next', ben, ann]);
  using share = await openWithTrustees('file', guarded, answers);
  assert.deepEqual(share.bytes, shared.x);
  assert.doesNotMatch(shown(), /do not give the share|not an answer/);
  assert.match(shown(), /--request 01/);
  await assert.rejects(
    openWithTrustees(
      'file',
      guarded,
      typing(
        t,
        guarded.ciphertext.rows.map(() => 'next'),
      ).answers,
    ),
    /no row of the backup opens/,
  );
});

const tag = `${toHex(guarded.ciphertext.salt).slice(0, 12)}:`;

test('a folder: empty lines and answers about other backups are skipped, and "next" asks about another row', async (t) => {
  const { answers, shown } = typing(t, [ann, '', '000000000000:ann 00', 'next', ben, ann], tag);
  const opened: string[] = [];
  await openAllWithTrustees('folder', [guarded], answers, (_backup, share) =>
    opened.push(toHex(share.bytes)),
  );
  assert.deepEqual(opened, [toHex(shared.x)]);
  assert.doesNotMatch(shown(), /not for this request|not an answer|give no share/);
  assert.match(shown(), /--request 01/);
});

test('a folder: a wrong answer does not count, and "done" or the end of the input ends the questions', async (t) => {
  for (const end of ['done', undefined]) {
    const { answers, shown } = typing(t, [`${tag}zoe 00`, end]);
    const { mock } = t.mock.method(answers, 'ask');
    await openAllWithTrustees('folder', [guarded], answers, () => assert.fail());
    assert.match(shown(), /not for this request/);
    assert.deepEqual(
      mock.calls.map((call) => call.arguments[0]),
      ['answers: ', 'answers: '],
    );
  }
});

test("open fails if the trustee's part decrypts in no backup, and stops at once on other errors", async (t) => {
  const { shown } = typing(t, []);
  t.mock.method(Answers.prototype, 'ask', async () => 'yes');
  const [secretFile, publicFile] = [join(cwd, 'ann.key.pem'), join(cwd, 'ann.pub.pem')];
  writeFileSync(secretFile, ann.privatePem, { mode: 0o600 });
  writeFileSync(publicFile, pemOf(ann));
  const { salt } = parseBackup(newest).ciphertext;
  const folder = folderOf(encodeBackup(shared.subject, guarded.recipient, { ...guarded.ciphertext, salt }));
  const request = requestToText({ to: own.recipient, row: 0 });
  const opening = (more: object) => answer(folder, { config, request, ...more } as BackupOpenOptions, signal);
  await assert.rejects(opening({ recoveryKey: secretFile }), /the part of ann in row 1 does not open/);
  await assert.rejects(
    opening({ recoveryKey: publicFile, decryptWith: join(cwd, 'missing') }),
    /did not decrypt/,
  );
  assert.doesNotMatch(shown(), /did not decrypt/);
});

test("ignores an answer under a name that is not a trustee's, even if it decrypts", async () => {
  using opening = await Opening.start(guarded);
  const keys = new Map([
    ['zoe', ann.recipient],
    ['ben', ben.recipient],
  ]);
  const renamed = { ...guarded, recipient: { ...guarded.recipient, keys } };
  const key = { ...ann.privateKey, decrypt: () => Secret.random(32) };
  assert.equal(opening.take(answerRequest(renamed, opening.request, key, randomBytes)), undefined);
});

test('creates no CSR for a party that already has its TLS key', async (t) => {
  const events = eventsOf(t);
  await recovering(folderOf(newest));
  assert.ok(!('request' in events.at(-1)!));
});

test('refuses to combine backups with equal public shares but different sharing ids', () => {
  const backup = parseBackup(newest);
  const other = { ...backup, subject: { ...backup.subject, party: 'bob', shid: randomBytes(32) } };
  assert.throws(() => quorumOf([backup, other]), /do not belong together/);
});

test('rejects a backup whose last row index exceeds its number of instances', () => {
  const fields = decode(guardedFile, guardedFile.length) as { closed: Uint8Array };
  assert.throws(
    () => parseBackup(encode({ ...fields, closed: fields.closed.with(-2, 0xff) })),
    /not ascending/,
  );
});
