// Tests that a manifest created without the current share can neither erase that share nor change the key's
// attributes.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { RecoverOptions } from '#src/apps/cli/actions/backup-files.js';
import { recover } from '#src/apps/cli/actions/backup-recover.js';
import { verifyFolders } from '#src/apps/cli/actions/backup-verify.js';
import { randomBytes } from '#src/core/bytes.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { quorumOf } from '#src/mpc/backup/whole-key.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { verifyConfirmation } from '#src/mpc/protocol/share-proof.js';
import { isSameSharing } from '#src/mpc/protocol/stored-sharing.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { manifestName, manifestText, readManifest } from '#src/signer/party/backups/manifest-file.js';
import { manifestsOf } from '#src/signer/party/backups/manifests.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import { readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { refreshHints } from '#src/signer/service/describe/backup-hints.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import {
  backupFile,
  backupFolders,
  captureOutput,
  FORGED,
  type Known,
  manifestFile,
  manifestOf,
  newKey,
  PARTIES,
  REAL,
  recoverFolder,
  shareOf,
  withHistory,
  withoutSecret,
  withShareOfCharlie,
} from '../../support/backups/folders.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { newRecoveryKey } from '../../support/protocol/backups.js';
import { openKeystore, PASSPHRASE, testBackup } from '../../support/storage/stored-keys.js';

const config = join((await clusterFolders()('forgeries', PARTIES)).cwd, 'cluster.json');
const cluster = loadCluster(config);
const folderOf = backupFolders();
const { recipient, privateKey, privatePem } = await newRecoveryKey('hpke-p256');
const secrets = folderOf({ passphrase: PASSPHRASE, 'key.pem': privatePem });

const sharingAt = newKey();
const [old, current] = [sharingAt(0), sharingAt(1)];
const [first, second] = [sharingAt(0, null), sharingAt(1, null)];
const { keyId } = current.sharing;
const NAME = manifestName('alice', keyId);
const backup = (known: Known): Promise<string> => backupFile(known, recipient);
const realFiles = { [NAME]: manifestFile(current), 'real.backup': await backup(current) };

/** Returns a forged manifest and its backup, under file names that sort before the real ones. */
const forgedFiles = async (known: Known, name = '0.manifest') => ({
  [name]: manifestFile(known, { attributes: FORGED, siblings: [printId(current.sharing.shid)] }),
  '0.backup': await backup(known),
});

const FORGERIES = {
  "another party's old share and an invented epoch": withShareOfCharlie(old, 2),
  "another party's current share and the current shid": withShareOfCharlie(current, 1),
  'no secret and the current shid': withoutSecret(current, 1),
  'no secret and an invented epoch': withoutSecret(current, 7),
  'a made-up sharing that has a history': withHistory(withShareOfCharlie(old, 2), current),
  "this party's old share": old,
  "this party's share of version 0.1.0": { ...first, sharing: { ...first.sharing, epoch: 5 } },
  "this party's share of an earlier import": sharingAt(4, { chainCode: randomBytes(32) }),
  "this party's share of a superseded sibling": sharingAt(1),
};

function holding(known: Known, store = Keystore.inMemory('alice')): Keystore {
  store.addSharing(shareOf(known), 'keygen', undefined, REAL);
  store.confirmSharing(keyId, known.sharing.shid, known.confirmation);
  return store;
}

async function recovered(files: Record<string, string>, store = Keystore.inMemory('alice')) {
  const outcome = await recoverFolder(store, cluster, folderOf(files), privateKey);
  return {
    ...outcome,
    store,
    state: [store.key(keyId)?.terms.name, recoveryStateOf(store).stageOf(printId(keyId))],
  };
}

const has = (store: Keystore, { sharing }: Known): boolean =>
  store.key(keyId)!.sharings.some((each) => isSameSharing(each.sharing, sharing));

function assertIntact(store: Keystore, known: Known): void {
  const { sharings, terms: attributes } = store.key(keyId)!;
  const inForce = sharings.filter(({ confirmed }) => confirmed);
  assert.deepEqual(
    [inForce.map(({ sharing }) => isSameSharing(sharing, known.sharing)), attributes],
    [[true], REAL],
  );
}

const recoverFile = (file: string, state: string): Promise<unknown> =>
  recover(
    file,
    {
      ...{ self: 'alice', config, state },
      ...{ passphraseFile: join(secrets, 'passphrase'), recoveryKey: join(secrets, 'key.pem') },
    } as RecoverOptions,
    { signal: new AbortController().signal, becomeService() {} },
  );

test('treats a manifest without a history as unconfirmed, because published proofs can be reused for it', () => {
  for (const known of [withShareOfCharlie(old, 2), withoutSecret(current, 1), first]) {
    assert.ok(verifyConfirmation(known.sharing, known.confirmation!));
    assert.equal(readManifest(join(folderOf({ [NAME]: manifestFile(known) }), NAME)).confirmation, null);
  }
});

test('all forgeries are well-formed and signed', async () => {
  for (const forged of Object.values(FORGERIES))
    assert.deepEqual(
      [...readBackupFolder(folderOf(await forgedFiles(forged)), 'alice').manifests.values()][0]?.attributes,
      FORGED,
    );
});

test('the unsigned manifest of a party that has left a key needs a history, and may set no other field', () => {
  const read = (known: Known, fields = {}) => {
    const text = manifestText(manifestOf(known, { party: 'dave', attributes: null, ...fields }));
    return readManifest(join(folderOf({ [NAME]: text }), NAME));
  };
  assert.equal(read(current).party, 'dave');
  assert.throws(
    () => read({ ...current, sharing: { ...current.sharing, epoch: 9, history: undefined } }),
    /signature is wrong/,
  );
  for (const fields of [
    { attributes: FORGED },
    { pending: 'keygen' },
    { siblings: [printId(old.sharing.shid)] },
  ])
    assert.throws(() => read(current, fields), /signature is wrong/);
});

for (const [how, forged] of Object.entries(FORGERIES)) {
  test(`a store that has the key keeps its share and attributes despite a manifest made with ${how}`, async () => {
    for (const files of [
      { ...realFiles, ...(await forgedFiles(forged)) },
      { ...realFiles, ...(await forgedFiles(forged, NAME)) },
      await forgedFiles(forged, NAME),
    ])
      assertIntact((await recovered(files, holding(current))).store, current);
  });

  test(`an empty store gets the real share and no forged attributes despite a manifest made with ${how}`, async () => {
    const { store, state, skipped } = await recovered({ ...realFiles, ...(await forgedFiles(forged)) });
    assert.ok(has(store, current));
    // The files do not show which of two imports, or of two sharings of the same epoch, is the later one.
    if (/import|sibling/.test(how)) assert.deepEqual([state, skipped.length], [[null, 'unknown'], 2]);
    else assertIntact(store, current);
  });

  test(`a running party overwrites a manifest made with ${how}, unless it proves a later epoch`, async () => {
    const folder = folderOf({ ...realFiles, ...(await forgedFiles(forged, NAME)) });
    const store = holding(current);
    store.recordBackup(keyId, { ...testBackup(shareOf(current)), file: join(folder, 'real.backup') });
    const written = '2999-01-01T00:00:00.000Z';
    writeFileSync(join(folder, NAME), manifestFile(forged, { attributes: FORGED, written }));
    manifestsOf(store).update(keyId);
    const expected = /import/.test(how) ? [FORGED, 1] : [REAL, 0];
    assert.deepEqual(
      [readManifest(join(folder, NAME)).attributes, manifestsOf(store).problems.size],
      expected,
    );
  });
}

test('overwrites a manifest that differs from the real one only in its sharing record', () => {
  const folder = folderOf({ 'real.backup': '', [NAME]: manifestFile(withoutSecret(first, 0)) });
  const store = holding(first);
  store.recordBackup(keyId, { ...testBackup(shareOf(first)), file: join(folder, 'real.backup') });
  manifestsOf(store).update(keyId);
  assert.ok(isSameSharing(readManifest(join(folder, NAME)).sharing, first.sharing));
});

test('uses an unconfirmed manifest only if neither the folder nor the store has another sharing', async () => {
  const files = { [NAME]: manifestFile(first), 'real.backup': await backup(first) };
  assert.deepEqual((await recovered(files)).state, ['treasury', 'unverified']);
  const forged = await forgedFiles(withShareOfCharlie(old, 2));
  for (const other of [
    { '0.manifest': forged['0.manifest']! },
    { 'z.manifest': manifestFile(second, { attributes: { ...REAL, number: 0 } }) },
    { '0.backup': forged['0.backup'] },
    { 'later.backup': await backup(second) },
    { 'bob.backup': await backupFile(second, recipient, { party: 'bob' }) },
    { 'bob.manifest': manifestFile(second, { party: 'bob' }) },
  ]) {
    const { store, state, skipped } = await recovered({ ...files, ...other });
    assert.deepEqual([has(store, first), state], [true, [null, 'unknown']]);
    assert.match(skipped.find(({ file }) => file.endsWith(NAME))!.reason, /it is unconfirmed/);
  }
  const { store, skipped } = await recovered(forged, holding(first));
  assertIntact(store, first);
  assert.match(skipped[0]!.reason, /the state folder has other shares/);
});

test('distrusts the attributes of an unconfirmed manifest once another share is recovered', async () => {
  const { store } = await recovered(await forgedFiles(withShareOfCharlie(old, 2)));
  assert.equal((await recovered({ 'real.backup': await backup(second) }, store)).state[1], 'outdated');
  assert.deepEqual((await recovered(realFiles, store)).state, ['treasury', 'unverified']);
});

test('recovers from a folder that has shares of version 0.1.0 next to refreshed ones', async () => {
  const { store, left, skipped } = await recovered({ ...realFiles, '0.backup': await backup(first) });
  assertIntact(store, current);
  assert.deepEqual([left, skipped, has(store, first)], [[], [], false]);
});

test('does not mistake a forged backup with the real sharing id for the real backup', async () => {
  const forged = { '0.backup': await backup(withShareOfCharlie(current, 1)) };
  const { store, left } = await recovered({ ...forged, 'real.backup': realFiles['real.backup'] });
  assert.ok(has(store, current));
  assert.match(left[0]!.reason, /another share with the same sharing id/);
});

test('does not store a backup without a history next to a confirmed share that has a history', async () => {
  const { store, state } = await recovered(
    { '0.backup': await backup(withShareOfCharlie(old, 2)) },
    holding(current),
  );
  assert.deepEqual([store.key(keyId)!.sharings.length, state], [1, ['treasury', undefined]]);
});

test('the manifest of a later sharing replaces the attributes that an old share has signed, once holders confirm it', async () => {
  const { store, state } = await recovered(await forgedFiles(old));
  assert.deepEqual(state, ['petty-cash', 'unverified']);
  await recovered(realFiles, store);
  new KeyRing(store, NO_LOG).confirm(current.sharing, current.confirmation!);
  assertIntact((await recovered(realFiles, store)).store, current);
});

test('the manifest of an abandoned higher epoch erases no share that is confirmed or was made here', async () => {
  // The cluster went back from epoch 2 to epoch 0 with --epoch, and has reshared since.
  const abandoned = await forgedFiles(sharingAt(2));
  const unconfirmed = Keystore.inMemory('alice');
  unconfirmed.addSharing(shareOf(current), 'reshare', undefined, REAL);
  for (const filled of [holding(current), (await recovered(realFiles)).store, unconfirmed]) {
    const { store, skipped } = await recovered(abandoned, filled);
    assert.ok(has(store, current));
    if (filled !== unconfirmed) assertIntact(store, current);
    assert.match(skipped[0]!.reason, /the other holders must confirm/);
  }
});

test('a key that waits for its attributes does not take them from the manifest of a superseded share', async () => {
  const { store } = await recovered({ ...realFiles, [NAME]: manifestFile(current, { attributes: null }) });
  const { state, skipped } = await recovered(await forgedFiles(old), store);
  assert.deepEqual(state, [null, 'unknown']);
  assert.match(skipped[0]!.reason, /does not follow the share of epoch 1/);
});

test('an earlier import with the same chain code does not erase the share of a later one', async () => {
  const imported = sharingAt(0, { onceWhole: true });
  const files = { [NAME]: manifestFile(imported), 'real.backup': await backup(imported) };
  for (const filled of [holding(imported), (await recovered(files)).store]) {
    const { store, skipped } = await recovered(await forgedFiles(sharingAt(3, { onceWhole: true })), filled);
    assertIntact(store, imported);
    assert.match(skipped[0]!.reason, /the other holders must confirm/);
  }
});

test('recovering an old and then a new backup of an imported key keeps both shares until holders confirm the new one', async () => {
  const [before, after] = [sharingAt(0, { onceWhole: true }), sharingAt(1, { onceWhole: true })];
  const copyOf = async (known: Known) => ({
    [NAME]: manifestFile(known),
    'real.backup': await backup(known),
  });
  const { store, left, state } = await recovered(
    await copyOf(after),
    (await recovered(await copyOf(before))).store,
  );
  assert.deepEqual(
    [has(store, before), has(store, after), left, state],
    [true, true, [], ['treasury', 'unverified']],
  );
  new KeyRing(store, NO_LOG).confirm(after.sharing, after.confirmation!);
  assertIntact(store, after);
});

test('recovery from a single file skips a forged manifest', async (t) => {
  const output = captureOutput(t);
  for (const forged of [withShareOfCharlie(old, 2), withHistory(withShareOfCharlie(old, 2), current)]) {
    const files = await forgedFiles(forged, NAME);
    const [filled, empty] = [folderOf(), folderOf()];
    holding(first, await openKeystore(filled))[Symbol.dispose]();
    await recoverFile(join(folderOf(files), '0.backup'), filled);
    assert.match(output(), /manifest is skipped: it is unconfirmed/);
    await recoverFile(join(folderOf({ ...realFiles, ...files }), '0.backup'), empty);
    assert.match(output(), /manifest is skipped: other files/);
    using before = await openKeystore(filled);
    using after = await openKeystore(empty);
    assertIntact(before, first);
    assert.equal(after.key(keyId)!.terms.name, null);
  }
});

test("recovery from a single file marks the attributes from an old share's manifest as outdated", async (t) => {
  captureOutput(t);
  const file = join(folderOf({ ...realFiles, ...(await forgedFiles(old, NAME)) }), 'real.backup');
  const [empty, filled] = [folderOf(), folderOf()];
  {
    using store = await openKeystore(filled);
    store.addSharing(shareOf(sharingAt(2)), 'reshare', undefined, REAL);
  }
  for (const state of [empty, filled]) await recoverFile(file, state);
  using one = await openKeystore(empty);
  using other = await openKeystore(filled);
  assert.deepEqual(
    [recoveryStateOf(one).stageOf(printId(keyId)), other.key(keyId)!.terms],
    ['outdated', REAL],
  );
});

test('no forged manifest makes the drill skip a key, or overlook its backups', async (t) => {
  const output = captureOutput(t);
  const proved = async (party: string) =>
    backupFile(current, (await newRecoveryKey('hpke-p256')).recipient, { party, hasProof: true });
  const alice = { ...realFiles, 'real.backup': await proved('alice') };
  const bob = { 'real.backup': await proved('bob') };
  const deleted = { ...FORGED, state: 'pending-deletion', deletedAt: '2021-01-01T00:00:00.000Z' } as const;
  const madeUp = withShareOfCharlie(old, 2);
  const signed = (known: Known, party: string, fields: object) => ({
    [`${party}.manifest`]: manifestFile(known, { party, ...fields }),
  });
  for (const forged of [
    signed(madeUp, 'charlie', { attributes: deleted }),
    signed(current, 'charlie', { attributes: FORGED, pending: 'keygen' }),
    {
      ...signed(current, 'charlie', { attributes: deleted }),
      ...signed(old, 'bob', { attributes: deleted }),
    },
  ]) {
    await verifyFolders([folderOf(alice), folderOf({ ...bob, ...forged })], {}).catch((error) =>
      // The drill may fail here, because it also reports a manifest whose backup is missing.
      assert.match(error.message, /^cannot use/),
    );
    assert.match(output(), /the backups of alice, bob rebuild it \(epoch 1\)/);
  }
  const pending = signed(madeUp, 'alice', { pending: 'keygen' });
  const folders = [folderOf(bob), folderOf({ ...pending, '0.backup': await backup(madeUp) })];
  await assert.rejects(verifyFolders(folders, {}), /do not rebuild/);
});

test('reports a missing backup even if its manifest is not authoritative', async () => {
  const folder = folderOf({ [NAME]: manifestFile(second), '0.backup': await backup(first) });
  assert.match(readBackupFolder(folder, 'alice').damaged[0]!.reason, /backup of epoch 1 is missing/);
});

test("export refuses a backup from which the sharing's history was removed", async () => {
  const stripped = { ...current, sharing: { ...current.sharing, history: undefined } };
  const backups = [await backupFile(stripped, recipient, { party: 'bob' }), realFiles['real.backup']];
  assert.throws(() => quorumOf(backups.map(parseBackup)), /do not belong together/);
});

test('status recommends refreshing a key of version 0.1.0', async () => {
  const hintsAfter = async (known: Known): Promise<string> => {
    const { store } = await recovered({ [NAME]: manifestFile(known), '0.backup': await backup(known) });
    return refreshHints(store, store.list()).join();
  };
  assert.match(await hintsAfter(first), /version 0\.1\.0 \(treasury\): run `ecdsa-mpc refresh/);
  assert.equal(await hintsAfter(current), '');
});
