// Tests which recovery key a recovery records, and how commands without a daemon behave if the settings name
// a different one.
import '../../support/shortcuts.js';
import '../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { verifyFolders } from '#src/apps/cli/actions/backup-verify.js';
import { randomBytes } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { fingerprint } from '#src/mpc/backup/recipient.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { manifestName } from '#src/signer/party/backups/manifest-file.js';
import { PartyBackups } from '#src/signer/party/backups/party-backups.js';
import { newerBackupOf } from '#src/signer/party/backups/replaced-key.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import {
  backupFile,
  backupFolders,
  captureOutput,
  manifestFile,
  newKey,
  PARTIES,
  publicPemOf,
  recoverFolder,
  shareOf,
} from '../../support/backups/folders.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { newRecoveryKey, type RecoveryKey } from '../../support/protocol/backups.js';

reuseProcesses();

const makeCluster = clusterFolders();
const cluster = loadCluster(join((await makeCluster('replaced', PARTIES)).cwd, 'cluster.json'));
const folderOf = backupFolders();
const [A, B] = [await newRecoveryKey('hpke-p256'), await newRecoveryKey('hpke-p256')];
const [a, b] = [fingerprint(A.recipient), fingerprint(B.recipient)];
const sharingAt = newKey();
const [old, current] = [sharingAt(0), sharingAt(1)];
const manifest = { [manifestName('alice', current.sharing.keyId)]: manifestFile(current) };
const toA = await backupFile(current, A.recipient, { second: 1, hasProof: true });
const toB = await backupFile(current, B.recipient, { second: 2, hasProof: true });

async function noted(files: Record<string, string>, key: RecoveryKey, store = Keystore.inMemory('alice')) {
  await recoverFolder(store, cluster, folderOf(files), key.privateKey);
  return recoveryStateOf(store).recoveryKeys;
}

test("records the recovery key of the share's newest backup, even if an older backup was opened", async () => {
  assert.deepEqual(await noted({ ...manifest, 'a.backup': toA }, A), [a]);
  for (const key of [A, B])
    assert.deepEqual(await noted({ ...manifest, 'a.backup': toA, 'b.backup': toB }, key), [b]);
});

test('a recovery key does not become the newest again because a daemon with old settings has used it', async () => {
  const again = await backupFile(current, A.recipient, { second: 9, hasProof: true });
  const files = { ...manifest, 'a.backup': toA, 'b.backup': toB, 'again.backup': again };
  for (const key of [A, B]) assert.deepEqual(await noted(files, key), [b]);
  const opened = parseBackup(again);
  const others = [toA, toB].map((text) => ({ file: '', backup: parseBackup(text) }));
  assert.equal(await newerBackupOf(opened, others), others[1]);
  assert.equal(await newerBackupOf(opened, others.slice(1)), undefined);
});

test('a replaced recovery key cannot be made to look like the newest without the current share', async () => {
  const files = { ...manifest, 'b.backup': toB };
  const later = { second: 9, hasProof: true };
  const unproved = await backupFile(current, A.recipient, { second: 9 });
  for (const forged of [unproved, await backupFile(sharingAt(2), A.recipient, later)])
    assert.deepEqual(await noted({ ...files, 'forged.backup': forged }, B), [b]);
  const invented = newKey()(0);
  const ofInvented = {
    'x.backup': await backupFile(invented, B.recipient),
    'y.backup': await backupFile(invented, A.recipient, later),
  };
  assert.ok((await noted({ ...files, ...ofInvented }, B)).includes(b));
});

const stale = { ...manifest, 'a.backup': toA };
const newer = { ...stale, 'b.backup': toB };

/**
 * Returns a store that was recovered from the old copy, and whose daemon has since backed up to recovery key
 * A.
 */
async function staleStore(): Promise<Keystore> {
  const store = Keystore.inMemory('alice');
  await noted(stale, A, store);
  const { keyId } = current.sharing;
  store.recordBackup(keyId, { ...store.key(keyId)!.backups[0]!, madeAt: new Date().toISOString() });
  recoveryStateOf(store).acceptRecoveryKey();
  return store;
}

test('a second recovery records the recovery key of the newer copy, whatever happened after the first', async () => {
  const ownLater = await backupFile(current, A.recipient, { second: 9, hasProof: true });
  const createdSince = await backupFile(newKey()(0), B.recipient, { second: 5 });
  for (const files of [newer, { ...newer, 'own.backup': ownLater }, { ...stale, 'new.backup': createdSince }])
    assert.deepEqual(await noted(files, B, await staleStore()), [b]);
  const unproved = await backupFile(current, B.recipient, { second: 9 });
  assert.deepEqual(await noted({ ...stale, 'forged.backup': unproved }, B, await staleStore()), []);
});

test('a repeated recovery does not undo `backup setup`', async () => {
  for (const key of [A, B])
    for (const store of [Keystore.inMemory('alice'), await staleStore()]) {
      assert.deepEqual(await noted(newer, key, store), [b]);
      recoveryStateOf(store).acceptRecoveryKey();
      for (const files of [newer, stale]) assert.deepEqual(await noted(files, key, store), []);
    }
});

test('verifies a forged backup only once, however often it is compared with other backups', async () => {
  const forged = { file: 'f', backup: parseBackup(await backupFile(current, A.recipient, { second: 9 })) };
  const inline = inlineCompute(randomBytes);
  let calls = 0;
  const compute: typeof inline = (...args) => {
    calls++;
    return inline(...args);
  };
  assert.equal(await newerBackupOf(parseBackup(toB), [forged], compute), undefined);
  const once = calls;
  assert.equal(await newerBackupOf(parseBackup(toB), [forged], compute), undefined);
  assert.deepEqual([once > 0, calls], [true, once]);
});

test('an operation without a daemon makes no automatic backup to a recovery key other than the recorded one', async () => {
  const store = Keystore.inMemory('alice');
  await noted({ ...manifest, 'b.backup': toB }, B, store);
  const folder = folderOf();
  const auto = new PartyBackups({ to: join(folderOf({ a: publicPemOf(A) }), 'a'), folder }, cluster, 'alice')
    .auto!;
  const { signal } = new AbortController();
  const context = { store, signal, clock: systemClock, compute: inlineCompute(randomBytes), emit() {} };
  await assert.rejects(auto.backUp(shareOf(current), context), /may have been replaced/);
  assert.deepEqual(readdirSync(folder), []);
});

/** Sets up a new machine for alice, whose settings name the recovery key in the file `to`. */
async function machine(name: string, to: string) {
  const { cwd } = await makeCluster(name, PARTIES);
  const trustees = { policy: { or: ['ann', 'ben'] }, keys: { ann: 'a.pub.pem', ben: 'b.pub.pem' } };
  for (const [file, text] of Object.entries({
    ...{ 'a.pub.pem': publicPemOf(A), 'b.pub.pem': publicPemOf(B) },
    ...{ 'a.key.pem': A.privatePem, 'b.key.pem': B.privatePem, 'trustees.json': JSON.stringify(trustees) },
  }))
    writeFileSync(join(cwd, file), text, { mode: 0o600 });
  const folder = folderOf();
  const daemons = await DaemonProcesses.prepare(cwd, ['alice'], () => ({
    backup: { to: join(cwd, to), folder },
  }));
  const run = async (line: string, status = 0): Promise<string> => {
    const ended = await daemons.run('alice', ...line.split(' '));
    assert.equal(ended.status, status, `${line}\n${ended.stdout}${ended.stderr}`);
    return ended.stdout + ended.stderr;
  };
  return { cwd, run, backups: () => readdirSync(folder).filter((file) => file.endsWith('.backup')).length };
}

const REPLACED =
  /for the recovery key SHA-256 (\w+), so the one in the settings \(SHA-256 (\w+)\) may have been replaced/;

test('recover warns if the settings name another recovery key, and backups to it fail until `backup setup`', async () => {
  const { cwd, run, backups } = await machine('folder', 'a.pub.pem');
  const output = await run(
    `backup recover ${folderOf({ ...manifest, 'b.backup': toB })} --recovery-key=b.key.pem`,
  );
  assert.deepEqual(REPLACED.exec(output)?.slice(1), [b, a]);
  assert.match(await run('backup create --all', 2), REPLACED);
  for (const line of [
    'refresh --backup-out=new.backup',
    'refresh --all --backup-out=.',
    'reshare --backup-out=new.backup',
  ])
    assert.match(await run(`${line} --backup-to=a.pub.pem --connect-timeout=1s`, 2), REPLACED);
  assert.equal(backups(), 0);
  await run('backup create --to=b.pub.pem --out=extra.backup');
  rmSync(join(cwd, 'a.key.pem'));
  // `backup setup` only warns, because the operators may have recovered with an old key on purpose.
  assert.match(
    await run('backup setup a.pub.pem'),
    new RegExp(`warning: .*${b}, and you have chosen SHA-256 ${a}`),
  );
  assert.equal(backups(), 1);
  await run('backup create --out=another.backup');
});

test("recovery from a single file also warns, and a list of trustees differs from each trustee's own key", async () => {
  const { run } = await machine('file', 'trustees.json');
  const file = join(folderOf({ 'b.backup': toB }), 'b.backup');
  const keys = { ann: publicPemOf(A), ben: publicPemOf(B) };
  const trustees = fingerprint(recipientFromText(JSON.stringify({ policy: { or: ['ann', 'ben'] }, keys })));
  const [line] = (await run(`backup recover ${file} --recovery-key=b.key.pem --json`)).split('\n');
  assert.deepEqual(REPLACED.exec(JSON.parse(line!).warning)?.slice(1), [b, trustees]);
});

test('recovery from a single file warns of a newer recovery key, even if the share is already stored', async () => {
  const { run } = await machine('again', 'a.pub.pem');
  const folder = folderOf({ 'a.backup': toA, 'b.backup': toB });
  await run(`backup recover ${join(folder, 'a.backup')} --recovery-key=a.key.pem`);
  assert.match(await run(`backup recover ${join(folder, 'b.backup')} --recovery-key=b.key.pem`, 5), REPLACED);
});

test('recovery with the old key prints no warning if the settings name the key of the newer backups', async () => {
  const { run } = await machine('newer', 'b.pub.pem');
  const file = join(folderOf({ ...manifest, 'a.backup': toA, 'b.backup': toB }), 'a.backup');
  assert.doesNotMatch(await run(`backup recover ${file} --recovery-key=a.key.pem`), /warning: /);
  await run('backup create --all');
});

test('the drill passes, and says that a party has replaced its recovery key, or has gone back to it', async (t) => {
  const output = captureOutput(t);
  const bob = folderOf({
    'bob.backup': await backupFile(current, (await newRecoveryKey('hpke-p256')).recipient, {
      party: 'bob',
      hasProof: true,
    }),
  });
  const drill = async (files: Record<string, string>): Promise<string> => {
    await verifyFolders([folderOf({ ...manifest, ...files }), bob], {});
    return output();
  };
  assert.doesNotMatch(await drill({ 'b.backup': toB }), /replaced|gone back/);
  const first = { 'old.backup': await backupFile(old, A.recipient) };
  const replaced = await drill({ ...first, 'b.backup': toB });
  assert.ok(
    replaced.includes(`alice has replaced the recovery key SHA-256 ${a} with SHA-256 ${b}`),
    replaced,
  );
  const again = await backupFile(current, A.recipient, { second: 3, hasProof: true });
  const back = await drill({ ...first, 'b.backup': toB, 'a.backup': again });
  assert.ok(back.includes(`alice has gone back to the recovery key SHA-256 ${a}`), back);
});
