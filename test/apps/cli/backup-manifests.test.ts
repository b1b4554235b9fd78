// Tests backup manifests: how they are maintained, how recovery uses them, and the restore drill.
import '../../support/shortcuts.js';
import '../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { verifyFolders } from '#src/apps/cli/actions/backup-verify.js';
import { randomBytes } from '#src/core/bytes.js';
import { makeSharing, printId } from '#src/mpc/protocol/key-share.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { manifestName, manifestText, readManifest } from '#src/signer/party/backups/manifest-file.js';
import { isSuperseded } from '#src/signer/party/backups/manifest-rank.js';
import { manifestsOf } from '#src/signer/party/backups/manifests.js';
import { restoreManifest } from '#src/signer/party/backups/restore.js';
import { backUpStored } from '#src/signer/party/backups/stored-backup.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import { allOf, epochOf, readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { recoverInto } from '#src/signer/party/recovery/shares.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { HOLDERS, HoldersOfKey } from '../../support/daemons/holders.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { newRecoveryKey } from '../../support/protocol/backups.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

reuseProcesses();

const makeCluster = clusterFolders();
const shared = new HoldersOfKey();
const { folder: root, remove } = temporaryFolder();
after(() => {
  shared[Symbol.dispose]();
  remove();
});
const { recipient, privateKey } = await newRecoveryKey('hpke-p256');
const ofBob = await newRecoveryKey('hpke-p256');
const holders = await shared.start();
const { keyId } = holders.sharing;
const NAME = manifestName('alice', keyId);

function copyOf(folder?: string): string {
  const copy = mkdtempSync(join(root, 'folder-'));
  if (folder !== undefined) cpSync(folder, copy, { recursive: true });
  return copy;
}

/** Backs up the newest share of `self`. */
async function backUp(self: string, folder: string): Promise<void> {
  const { epoch, shid } = holders.key(self)!.sharings[0]!.sharing;
  using share = holders.at(self).keystore.loadShare(keyId, shid);
  const target = {
    recipient: self === 'bob' ? ofBob.recipient : recipient,
    file: join(folder, `${epoch}.backup`),
  };
  await backUpStored(share, target, holders.at(self).context);
}

// Set up a key whose current epoch is 1, followed by two failed refreshes.
const [alice, bob] = [copyOf(), copyOf()];
await backUp('alice', alice);
await backUp('bob', bob);
const oldBob = copyOf(bob);
const { sharing } = await holders.runOperation('alice', 'refresh', {});
await backUp('alice', alice);
await backUp('bob', bob);
await holders.runOperation('alice', 'terms', { name: 'treasury', kinds: ['text'] });
const { keystore, context } = holders.at('alice');
const share = keystore.loadShare(keyId, sharing!.shid);
for (const epoch of [2, 3]) {
  keystore.addSharing(
    { ...share, sharing: makeSharing({ ...sharing!, epoch }, sharing!.history!) },
    'refresh',
  );
  await backUp('alice', alice);
}
const text = readFileSync(join(alice, NAME), 'utf8');
const manifest = readManifest(join(alice, NAME));

function withManifest(content: string | Uint8Array): string {
  const folder = copyOf(alice);
  writeFileSync(join(folder, NAME), content);
  return folder;
}

async function recover(folder: string, store = Keystore.inMemory('alice')) {
  const job = {
    found: readBackupFolder(folder, 'alice'),
    key: privateKey,
    signal: context.signal,
    tell() {},
  };
  const outcome = await recoverInto(store, context.cluster, job);
  const { sharings, terms: attributes } = store.key(keyId)!;
  const epochs = sharings.map((each) => `${each.sharing.epoch}${each.confirmed ? '' : '?'}`).join(' ');
  return {
    ...outcome,
    store,
    state: [epochs, attributes.name, recoveryStateOf(store).stageOf(printId(keyId))],
  };
}

test("recovers the confirmed sharing, all later ones and the attributes, whatever the manifest's text encoding", async () => {
  const saved = Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
  const folder = withManifest(saved);
  const { state, left } = await recover(folder);
  assert.deepEqual([state, left], [['3? 2? 1', 'treasury', 'unverified'], []]);
  assert.deepEqual(readFileSync(join(folder, NAME)), saved);
});

test('reports and ignores an altered manifest, and completes the recovery from an intact copy', async () => {
  const folder = withManifest(text.replace('"text"', '"bytes"'));
  const { state, left, store } = await recover(folder);
  assert.deepEqual(state, ['3? 2? 1? 0?', null, 'unknown']);
  assert.deepEqual(left, [
    { file: join(folder, NAME), reason: 'the manifest is invalid: its signature is wrong' },
  ]);
  assert.deepEqual((await recover(copyOf(alice), store)).state, ['3? 2? 1', 'treasury', 'unverified']);
});

test('a manifest needs a valid signature and confirmation, and an unconfirmed one supersedes no other sharing', () => {
  const read = (content: string) => () => readManifest(join(withManifest(content), NAME));
  const confirmation = { ...manifest.confirmation!, sid: randomBytes(32) };
  assert.throws(read(manifestText({ ...manifest, confirmation }, share)), /confirmation is wrong/);
  assert.throws(read(manifestText(manifest)), /signature is wrong/);
  assert.throws(read(manifestText({ ...manifest, party: 'dave' })), /signature is wrong/);
  assert.throws(
    read(manifestText({ ...manifest, party: 'dave', attributes: null, confirmation: null })),
    /signature is wrong/,
  );
  assert.throws(read(text.replace(/"version": \d+/, '"version": 99')), /newer version/);
  assert.throws(read(text.slice(0, 200)), /damaged/);
  const [key] = readBackupFolder(
    withManifest(manifestText({ ...manifest, confirmation: null }, share)),
    'alice',
  ).keys;
  assert.deepEqual([key!.manifest, allOf(key!).map(epochOf)], [undefined, [3, 2, 1, 0]]);
});

test('an unlisted sharing of the same epoch is superseded, and so is a later one with another chain code', () => {
  const sibling = makeSharing(sharing!, { ...sharing!.history!, sid: randomBytes(32) });
  const imported = makeSharing(
    { ...sharing!, epoch: 9 },
    { ...sharing!.history!, chainCode: randomBytes(32) },
  );
  assert.ok(isSuperseded(sibling, manifest) && isSuperseded(imported, manifest));
  assert.ok(!isSuperseded(sibling, { ...manifest, siblings: [printId(sibling.shid)] }));
});

test('if two manifests claim the same name, a key gets it only if the other is not in use', async () => {
  using second = new HoldersOfKey();
  const others = await second.start({}, ['alice']);
  const other = others.sharing;
  using otherShare = others.at('alice').keystore.loadShare(other.keyId, other.shid);
  const both = copyOf(alice);
  await backUpStored(otherShare, { recipient, file: join(both, 'other.backup') }, others.at('alice').context);
  others.daemons.kill('alice');
  const name = manifestName('alice', other.keyId);
  const deleted = { state: 'pending-deletion', deletedAt: '2099-02-01T00:00:00.000Z' } as const;
  for (const [year, changed, names] of [
    [2021, {}, [null, null]],
    [2099, {}, [null, null]],
    [2099, deleted, ['treasury', null]],
  ] as const) {
    const folder = copyOf(both);
    const attributes = { ...manifest.attributes!, ...changed };
    const written = `${year}-01-01T00:00:00.000Z`;
    writeFileSync(
      join(folder, name),
      manifestText({ ...readManifest(join(both, name)), attributes, written }, otherShare),
    );
    const { store, left, skipped } = await recover(folder);
    assert.equal(skipped.filter(({ reason }) => /two keys claim/.test(reason)).length, names[0] ? 0 : 2);
    assert.deepEqual([[keyId, other.keyId].map((id) => store.key(id)!.terms.name), left], [names, []]);
    for (const each of [NAME, name])
      assert.equal(readManifest(join(folder, each)).attributes!.name, 'treasury');
    if (names[0]) continue;
    const restore = (file: string): string | undefined =>
      restoreManifest(new KeyRing(store, NO_LOG), readManifest(join(folder, file)));
    assert.equal(restore(NAME), undefined);
    assert.match(restore(name)!, /another key here has the name treasury/);
    assert.ok(recoveryStateOf(store).lacksAttributes(printId(other.keyId)));
  }
  // Either of the two random keys may be read first.
  const retired = { ...manifest, attributes: { ...manifest.attributes!, ...deleted } };
  writeFileSync(join(both, NAME), manifestText(retired, share));
  writeFileSync(
    join(both, name),
    manifestText({ ...readManifest(join(both, name)), attributes: manifest.attributes }, otherShare),
  );
  assert.equal((await recover(both)).store.key(other.keyId)!.terms.name, 'treasury');
});

test('recovery fails if the folder lacks the backup of the current share', async () => {
  const folder = copyOf(alice);
  rmSync(join(folder, '1.backup'));
  const { recovered, left } = await recover(folder);
  assert.deepEqual(
    [recovered, left.map(({ reason }) => reason)],
    [[], ['its backup of epoch 1 is missing or damaged']],
  );
});

test('the drill passes only for the current folders of a quorum, with or without manifests', async () => {
  const drill = (...folders: string[]): Promise<void> => verifyFolders(folders, {});
  await drill(alice, bob);
  const old = [copyOf(alice), copyOf(bob)];
  for (const folder of old)
    for (const name of readdirSync(folder)) if (name.endsWith('.manifest')) rmSync(join(folder, name));
  await drill(...old);
  const attributes = { ...manifest.attributes!, deletedAt: '2021-01-01T00:00:00.000Z', number: 9 };
  await drill(withManifest(manifestText({ ...manifest, attributes }, share)), bob);
  await assert.rejects(drill(bob, bob), /do not rebuild treasury/);
  await assert.rejects(drill(old[0]!, bob, copyOf()), /cannot use .*folder-/);
  await assert.rejects(drill(alice, oldBob), /do not rebuild treasury/);
  await assert.rejects(
    verifyFolders([alice, bob], { isWanted: () => false }),
    /no backup of that public key/,
  );
  const file = join(old[1]!, '1.backup');
  const [label, other] = ['backup-bob', 'backup-eve'].map((each) => Buffer.from(each).toString('hex'));
  writeFileSync(file, readFileSync(file, 'utf8').replace(label!, other!));
  await assert.rejects(drill(alice, old[1]!), /do not rebuild treasury.*cannot use .*1\.backup/);
});

test('the drill reports the files of a party whose files are all damaged', async () => {
  const all = copyOf();
  for (const [party, folder] of Object.entries({ alice, bob, charlie: copyOf() }))
    cpSync(folder, join(all, party), { recursive: true });
  await verifyFolders([all], {});
  writeFileSync(join(all, 'charlie', manifestName('charlie', keyId)), '');
  await assert.rejects(verifyFolders([all], {}), /cannot use .*charlie-/);
});

test('a state folder from an old copy does not overwrite a newer manifest', () => {
  context.keys.changeAttributes(keyId, { ...manifest.attributes!, name: 'older', number: 0 });
  assert.equal(readFileSync(join(alice, NAME), 'utf8'), text);
  assert.match([...manifestsOf(keystore).problems.values()].join(), /is newer than the state folder/);
});

test('a party that has left a key does not recover its old share', async () => {
  await holders.runOperation('alice', 'reshare', { remove: ['bob'] });
  const { keys, skipped } = readBackupFolder(bob, 'bob');
  assert.deepEqual([keys, skipped.map(({ reason }) => reason)], [[], ['bob no longer holds this key']]);
  assert.deepEqual(
    holders
      .at('bob')
      .keystore.departed()[0]!
      .backups.map(({ epoch }) => epoch),
    [1],
  );
});

test('recovery from a single file warns if the party has left the key', async () => {
  const { cwd } = await makeCluster('left', HOLDERS);
  writeFileSync(join(cwd, 'passphrase'), 'a passphrase for tests', { mode: 0o600 });
  writeFileSync(join(cwd, 'key.pem'), ofBob.privatePem, { mode: 0o600 });
  const flags = ['--self=bob', '--recovery-key=key.pem', '--passphrase-file=passphrase'];
  const { stderr } = await command(['backup', 'recover', join(bob, '1.backup'), ...flags], { cwd });
  assert.match(stderr, /superseded: its manifest says that bob no longer holds the key/);
});
