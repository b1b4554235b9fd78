// Tests what a recovery, the drill, an export and pruning make of the copies that a peer keeps.
import '../../support/shortcuts.js';
import '../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { onlyParty } from '#src/apps/cli/actions/backup-trustees.js';
import { verifyFolders } from '#src/apps/cli/actions/backup-verify.js';
import { randomBytes } from '#src/core/bytes.js';
import { fingerprint, type Recipient } from '#src/mpc/backup/recipient.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { parseCluster } from '#src/signer/config/cluster.js';
import { backupStem } from '#src/signer/party/backups/backup-folder.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { type BackupManifest, manifestName } from '#src/signer/party/backups/manifest-file.js';
import { type DrillJob, runDrill } from '#src/signer/party/recovery/drill.js';
import { withEpochs } from '#src/signer/party/recovery/epochs.js';
import { findInFolders } from '#src/signer/party/recovery/find-quorum.js';
import { allOf, epochOf, noBackups, readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { pruneFolder } from '#src/signer/party/recovery/prune.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { withoutBackupProofs } from '../../simulation/stand-ins.js';
import {
  backupFile,
  backupFolders,
  captureOutput,
  type Known,
  manifestFile,
  newKey,
  PARTIES,
  publicPemOf,
  REAL,
  recoverFolder,
} from '../../support/backups/folders.js';
import { clusterJson } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { newRecoveryKey } from '../../support/protocol/backups.js';

reuseProcesses();

type Files = Record<string, string>;

const TWO = ['alice', 'bob'];
const folderOf = backupFolders();
const [ofAlice, ofBob] = [await newRecoveryKey('hpke-p256'), await newRecoveryKey('hpke-p256')];
const compute = withoutBackupProofs(randomBytes);
const { signal } = new AbortController();
const cluster = parseCluster(clusterJson(PARTIES, [1, 2, 3]), 'cluster.json');

const sharingAt = newKey();
const [first, second, current, cutOff] = [0, 1, 2, 3].map((epoch) => sharingAt(epoch, {}, TWO)) as [
  Known,
  Known,
  Known,
  Known,
];
const id = printId(current.sharing.keyId);

const below = (folder: string, files: Files): Files =>
  Object.fromEntries(Object.entries(files).map(([name, text]) => [`${folder}/${name}`, text]));

async function backupsOf(
  party: string,
  sharings: readonly Known[],
  recipient: Recipient = (party === 'alice' ? ofAlice : ofBob).recipient,
  hasProof = false,
): Promise<Files> {
  const files: Files = {};
  for (const known of sharings)
    files[`${backupStem(party, known.sharing)}.backup`] = await backupFile(known, recipient, {
      party,
      hasProof,
    });
  return files;
}

const ownFiles = async (
  party: string,
  known: Known,
  fields: Partial<BackupManifest> = {},
): Promise<Files> => ({
  ...(await backupsOf(party, [known])),
  [manifestName(party, known.sharing.keyId)]: manifestFile(known, { party, ...fields }),
});

/** Returns bob's files for a key whose current sharing is `known`, with these copies of alice's backups. */
const atBob = async (
  known: Known,
  copies: readonly Known[],
  fields: Partial<BackupManifest> = {},
): Promise<Files> => ({
  ...(await ownFiles('bob', known, fields)),
  ...below('alice', await backupsOf('alice', copies)),
});

const bobs = await atBob(current, [first, second, current, cutOff]);
const epochsIn = (folder: string): number[][] =>
  readBackupFolder(folder, 'alice').keys.map((key) => allOf(key).map(epochOf));
const drill = (folders: readonly string[], job: DrillJob = {}) => runDrill(folders, { compute, ...job });

test("a peer's folder, its parent and its subfolder give the confirmed share and later ones, but no attributes", async () => {
  const parent = folderOf(below('bob', bobs));
  for (const folder of [parent, join(parent, 'bob'), join(parent, 'bob', 'alice')]) {
    const store = Keystore.inMemory('alice');
    const { recovered, left } = await recoverFolder(store, cluster, folder, ofAlice.privateKey);
    const { sharings, terms } = store.key(current.sharing.keyId)!;
    assert.deepEqual([recovered, left], [[id], []]);
    assert.deepEqual(
      sharings.map(({ sharing, confirmed }) => [sharing.epoch, confirmed]),
      [
        [3, false],
        [2, true],
      ],
    );
    assert.deepEqual(
      [terms.name, recoveryStateOf(store).stageOf(id), recoveryStateOf(store).trusted],
      [null, 'unknown', []],
    );
  }
});

test('superseded copies are not read, and without manifests every copy is recovered', async () => {
  const names = Array.from(
    { length: 30 },
    (_, epoch) => `alice/alice-${id.slice(0, 8)}-epoch-${epoch}-00000000.backup`,
  );
  const late = sharingAt(30, {}, TWO);
  const found = readBackupFolder(
    folderOf({
      ...Object.fromEntries(names.map((name) => [name, 'damaged'])),
      ...(await atBob(late, [late])),
    }),
    'alice',
  );
  assert.deepEqual([found.unread.length, found.damaged, found.keys.length], [26, [], 1]);
  assert.deepEqual(epochsIn(folderOf(below('bob/alice', await backupsOf('alice', [first, second])))), [
    [1, 0],
  ]);
});

test('a recovery leaves out the copies of keys that were deleted or never finished', async () => {
  const other = newKey()(0, {}, TWO);
  const deleted = { ...REAL, state: 'pending-deletion', deletedAt: '2021-01-01T00:00:00.000Z' } as const;
  const orphan = below('alice', await backupsOf('alice', [other]));
  for (const files of [
    orphan,
    await atBob(other, [other], { pending: 'keygen', confirmation: null }),
    await atBob(other, [other], { attributes: deleted }),
  ]) {
    const folder = folderOf({ ...bobs, ...files });
    const found = readBackupFolder(folder, 'alice');
    const otherId = printId(other.sharing.keyId);
    assert.deepEqual(
      [found.keys, found.skipped].map((all) => all.map(({ keyId }) => keyId)),
      [[id], [otherId]],
    );
    assert.match(found.skipped[0]!.reason, /finished.*with this file, and then refresh|deleted.*anyway/);
    assert.equal(withEpochs(folder, 'alice', found, new Map([[otherId, 0]])).keys.length, 2);
    assert.equal((await drill([folder])).error, undefined);
  }
  const damaged = { ...bobs, ...orphan, [manifestName('bob', other.sharing.keyId)]: 'damaged' };
  assert.equal(epochsIn(folderOf(damaged)).length, 2);
});

test('a stale, damaged or foreign copy is an error, and stores nothing', async () => {
  const name = `alice/${backupStem('alice', current.sharing)}.backup`;
  const stale = await atBob(current, [second]);
  const foreign = Object.values(await backupsOf('bob', [current]))[0]!;
  for (const files of [stale, { ...stale, [name]: 'damaged' }, { ...stale, [name]: foreign }]) {
    const folder = folderOf(files);
    const found = readBackupFolder(folder, 'alice');
    assert.deepEqual([found.keys, found.missing.map(({ keyId }) => keyId)], [[], [id]]);
    assert.match(noBackups(folder, 'alice', found).message, /that is current: .*epoch 2|that can be read/);
  }
  const other = newKey()(0, {}, TWO);
  const folder = folderOf({ ...stale, ...(await atBob(other, [other])) });
  const { recovered, left } = await recoverFolder(
    Keystore.inMemory('alice'),
    cluster,
    folder,
    ofAlice.privateKey,
  );
  assert.deepEqual([recovered.length, left.map(({ keyId }) => keyId)], [1, [id]]);
});

test('no copy is missed of a key that the others can sign with', async () => {
  const folder = folderOf({ ...bobs, ...(await ownFiles('bob', newKey()(0))) });
  const { missing, skipped } = readBackupFolder(folder, 'alice');
  assert.deepEqual(missing, []);
  assert.match(skipped[0]!.reason, /reshare --all --lost alice/);
});

test("a party's own folder comes before the copies beside it, and its name is found without them", async () => {
  const own = { ...(await ownFiles('alice', second)), ...below('bob', await backupsOf('bob', [second])) };
  const parent = folderOf({ ...below('alice', own), ...below('bob', bobs) });
  assert.deepEqual(
    [epochsIn(parent), readBackupFolder(parent, 'alice').keepers],
    [[[1]], [join(parent, 'bob')]],
  );
  assert.equal(onlyParty(folderOf(own)), 'alice');
  const [key] = (await drill([parent])).keys;
  assert.deepEqual([key!.epoch, key!.fromPeers], [2, ['alice']]);
});

test('the drill counts copies, asks no manifest or configuration of them, and says who has only those', async () => {
  const folder = folderOf(bobs);
  const { keys, configurations, error } = await drill([folder]);
  assert.deepEqual(
    [
      error,
      keys.map(({ parties, fromPeers, warnings }) => [parties, fromPeers, warnings]),
      configurations.map(({ party }) => party),
    ],
    [undefined, [[TWO, ['alice'], []]], ['bob']],
  );
  assert.deepEqual(
    (await drill([folder, folderOf(await ownFiles('alice', current))])).keys[0]!.fromPeers,
    [],
  );
  assert.equal((await drill([folderOf(await atBob(current, [second]))])).error?.code, 'BACKUP');
});

test('the drill fails if one recovery key opens a quorum, with trustees counted by their own policy', async () => {
  const keys = { ann: publicPemOf(ofAlice), ben: publicPemOf(ofBob) };
  const trustees = (threshold: number) =>
    recipientFromText(JSON.stringify({ policy: { threshold, of: ['ann', 'ben'] }, keys }));
  const sharedIn = async (alice: Files, bob: Files) => {
    const {
      keys: [key],
      error,
    } = await drill([folderOf(alice), folderOf(bob)]);
    assert.equal(error?.code, key!.sharedRecoveryKey && 'BACKUP');
    return key!.sharedRecoveryKey?.fingerprint;
  };
  const to = (party: string, recipient: Recipient) => backupsOf(party, [current], recipient, true);
  const [alice, both] = [await to('alice', ofAlice.recipient), await to('bob', trustees(2))];
  const replaced = Object.values(await to('bob', ofAlice.recipient))[0]!;
  assert.equal(await sharedIn(await to('alice', trustees(2)), both), undefined);
  assert.equal(await sharedIn(alice, both), undefined);
  assert.equal(await sharedIn(alice, await to('bob', trustees(1))), fingerprint(ofAlice.recipient));
  assert.equal(
    await sharedIn(alice, { ...both, 'replaced.backup': replaced }),
    fingerprint(ofAlice.recipient),
  );
});

test('verifying names the recovery keys, and a backup to another key than the demanded ones does not count', async (t) => {
  const [a, b] = [fingerprint(ofAlice.recipient), fingerprint(ofBob.recipient)];
  const proved = (party: string) => backupsOf(party, [current], undefined, true);
  const folder = folderOf({
    ...(await ownFiles('bob', current)),
    ...(await proved('bob')),
    ...below('alice', await proved('alice')),
  });
  const output = captureOutput(t);
  await verifyFolders([folder], { recoveryKeys: [a, b] });
  assert.match(
    output(),
    new RegExp(`alice open with .* ${a} .*bob open with .* ${b} .*alice would come back only from a peer`),
  );
  assert.equal((await drill([folder], { recoveryKeys: [b] })).keys[0]!.rebuilds, false);

  const spare = newKey()(0);
  const stray = await backupsOf('charlie', [spare], (await newRecoveryKey('hpke-p256')).recipient);
  const three = [await ownFiles('alice', spare), await ownFiles('bob', spare), stray].map((files) =>
    folderOf(files),
  );
  const { keys, damaged } = await drill(three, { recoveryKeys: [a, b] });
  assert.deepEqual([keys[0]!.parties, damaged.map(({ file }) => basename(file))], [TWO, Object.keys(stray)]);

  const cwd = folderOf({
    'a.backup': Object.values(await proved('alice'))[0]!,
    'a.pem': publicPemOf(ofAlice),
    'b.pem': publicPemOf(ofBob),
    'private.pem': ofAlice.privatePem,
  });
  const verify = (key: string) =>
    command(['backup', 'verify', 'a.backup', '--json', '--recovery-key', key], { cwd });
  assert.equal(JSON.parse((await verify('a.pem')).stdout).recoveryKey, a);
  assert.equal((await verify('b.pem')).status, 5);
  assert.match((await verify('private.pem')).stderr, /private\.pem: /);
});

test("an export finds the copies in a peer's folder and in its parent", async () => {
  const proved = (party: string) => backupsOf(party, [current], undefined, true);
  const parent = folderOf({
    ...below('bob', await proved('bob')),
    ...below('bob/alice', await proved('alice')),
  });
  for (const folder of [parent, join(parent, 'bob')]) {
    const found = await findInFolders(
      [folder],
      undefined,
      [ofAlice.privateKey, ofBob.privateKey],
      true,
      signal,
    );
    assert.deepEqual(found.map(({ backup }) => backup.subject.party).sort(), TWO);
  }
});

test("pruning deletes a peer's superseded copies only if the current one is here and off site", async () => {
  const pruned = async (files: Files, offSite: Files): Promise<[number, string | undefined]> => {
    const folder = folderOf(files);
    const [key] = await pruneFolder({ party: 'bob', folder, copies: [folderOf(offSite)], compute, signal });
    return [readdirSync(join(folder, 'alice')).length, key?.reason];
  };
  assert.deepEqual(await pruned(bobs, bobs), [2, undefined]);
  assert.deepEqual(await pruned(await atBob(current, [first, second]), bobs), [
    2,
    'this folder has no valid copy of the backup of alice of epoch 2',
  ]);
  assert.deepEqual(await pruned(bobs, await atBob(second, [second])), [
    4,
    'the copies rebuild epoch 1, but this folder is at epoch 2',
  ]);
  const withOwnFolder = { ...bobs, ...below('alice', await ownFiles('alice', current)) };
  assert.deepEqual(await pruned(withOwnFolder, bobs), [5, undefined]);
  const folder = folderOf(bobs);
  const copies = [folderOf(await ownFiles('bob', current)), join(folder, 'alice')];
  await assert.rejects(pruneFolder({ party: 'bob', folder, copies, compute, signal }), { code: 'USAGE' });
});
