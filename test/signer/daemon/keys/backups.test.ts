// Tests that every daemon backs up its refreshed share, regardless of which party requested the refresh.
import '../../../support/shortcuts.js';
import '../../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { recoverShare } from '#src/mpc/backup/backup.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { BackupInventory } from '#src/signer/daemon/keys/backup-inventory.js';
import { BackupKeeper } from '#src/signer/daemon/keys/backup-keeper.js';
import { Backups } from '#src/signer/daemon/keys/backups.js';
import { BackupMaker } from '#src/signer/party/backups/backup-maker.js';
import { hasLeft, manifestName } from '#src/signer/party/backups/manifest-file.js';
import { validManifest } from '#src/signer/party/backups/manifests.js';
import { operationOf } from '#src/signer/party/operations/table.js';
import { createBackup } from '#src/signer/service/backups/create-backup.js';
import { describeKey } from '#src/signer/service/describe/describe.js';
import { describeBackupStatus } from '#src/signer/service/describe/describe-backups.js';
import {
  ask,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  refreshContent,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { newRecoveryKey } from '../../../support/protocol/backups.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());
const folder = mkdtempSync(join(tmpdir(), 'mpc-daemon-backups-'));
after(() => rmSync(folder, { recursive: true }));

const to = join(folder, 'recovery.pub.pem');
const { recipient, privateKey } = await newRecoveryKey('hpke-p256');
const publicKey = createPublicKey({ key: Buffer.from(recipient.encoded), format: 'der', type: 'spki' });
writeFileSync(to, publicKey.export({ type: 'spki', format: 'pem' }));

const refresh = (daemons: Daemons, sharing: Sharing) =>
  daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());

test('writes the backup of the new share to the configured folder, and reports it to the operator', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  await daemons.start('charlie');
  const { keystore, events } = await daemons.start('bob', { backup: { to, folder } });
  const { sharing: refreshed } = await refresh(daemons, sharing);
  const record = keystore.key(sharing.keyId)!.backups.at(-1);
  assert.equal(record?.epoch, 1);
  assert.deepEqual(record.shid, refreshed!.shid);
  using x = recoverShare(parseBackup(readFileSync(record.file, 'utf8')), privateKey);
  using share = keystore.loadShare(sharing.keyId, refreshed!.shid);
  assert.deepEqual(x.bytes, share.x.bytes);
  assert.ok(events.some(({ event }) => event === 'backup-verified'));
});

test('after a refresh that a peer asked for, status, event and audit log say who has no valid backup', async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob', { backup: { to, folder } });
  const charlie = await daemons.start('charlie');
  const { keyId } = sharing;
  const params = { backup: { to: readFileSync(to, 'utf8'), file: join(folder, 'charlie.backup') } };
  await createBackup(params, charlie.context);
  const backedUp = ({ keystore }: TestDaemon) => describeKey(keystore.key(keyId)!).backedUp !== undefined;
  await until(() => [bob, charlie].every(backedUp), 'the backup at the start');
  await daemons.start('alice');
  await refresh(daemons, sharing);
  const told = ({ events }: TestDaemon) =>
    events.flatMap((event) => (event.event === 'refreshed' ? [event.backedUp] : []));
  await until(() => [bob, charlie].every((each) => told(each).length > 0), 'the others have new shares, too');
  assert.deepEqual([bob, charlie].map(told), [[true], [false]]);
  assert.deepEqual([bob, charlie].map(backedUp), [true, false]);
  const epochs = (self: string) => recordsOf(daemons, self, 'backup').map((line) => JSON.parse(line).epoch);
  assert.deepEqual(['alice', 'bob', 'charlie'].map(epochs), [[], [0, 1], []]);
});

test('a failed backup aborts the refresh, and the old shares stay in force', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  await daemons.start('charlie');
  const place = join(folder, 'of-bob');
  mkdirSync(place);
  const { keystore } = await daemons.start('bob', { backup: { to, folder: place } });
  rmSync(place, { recursive: true });
  assert.equal((await failure(refresh(daemons, sharing))).code, 'PEER_ABORTED');
  const epochs = keystore.key(sharing.keyId)!.sharings.map(({ sharing: { epoch } }) => epoch);
  assert.deepEqual(epochs, [0]);
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('a refresh whose backup fails after the folder was checked stores no new share', async (t) => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  await daemons.start('charlie');
  const place = mkdtempSync(join(folder, 'late-'));
  const { keystore, context } = await daemons.start('bob', { backup: { to, folder: place } });
  await until(() => context.backups.auto!.find(keystore, sharing), 'the backup at the start');
  t.mock.method(BackupMaker.prototype, 'verify', async () => {
    throw new MpcError('BACKUP', 'the proof in the backup is wrong');
  });
  await failure(refresh(daemons, sharing));
  const epochs = keystore.key(sharing.keyId)!.sharings.map(({ sharing: { epoch } }) => epoch);
  assert.deepEqual(epochs, [0]);
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('a crash between the record of a backup and its file is repaired at the next start', async (t) => {
  const { daemons, sharing } = await shared.make();
  const backup = { to, folder: mkdtempSync(join(folder, 'crash-')) };
  const killed = new Promise<void>((resolve) =>
    t.mock.method(BackupMaker.prototype, 'verify', async () => {
      daemons.kill('bob');
      resolve();
      throw new MpcError('INTERRUPTED', 'killed');
    }),
  );
  await daemons.start('bob', { backup });
  await killed;
  t.mock.restoreAll();
  assert.deepEqual([recordsOf(daemons, 'bob', 'backup').length, readdirSync(backup.folder)], [1, []]);
  const { keystore, context } = await daemons.start('bob', { backup });
  await until(() => context.backups.auto!.find(keystore, sharing), 'the backup');
});

test('a party that fails between the backup and the storing of a refreshed share keeps its old share', async () => {
  const { daemons, sharing } = await shared.make();
  const backup = { to, folder: mkdtempSync(join(folder, 'between-')) };
  await daemons.start('alice');
  await daemons.start('charlie');
  (await daemons.start('bob', { backup })).keystore.addSharing = () => {
    throw new MpcError('FILE', 'the disk is full');
  };
  await failure(refresh(daemons, sharing));
  const { keystore } = await daemons.restart('bob', { backup });
  assert.match(readdirSync(backup.folder).join(), /-epoch-1-/);
  assert.deepEqual(
    keystore.key(sharing.keyId)!.sharings.map(({ sharing: { epoch } }) => epoch),
    [0],
  );
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('a daemon does not start without its recovery key', async () => {
  const { daemons } = await shared.make();
  await assert.rejects(daemons.start('bob', { backup: { to: join(folder, 'none'), folder } }), {
    code: 'FILE',
  });
});

test('a daemon with a missing backup folder still replaces a holder and signs, notifies its peers, and catches up later', async () => {
  const { daemons, sharing } = await shared.make();
  const mount = join(folder, 'mount');
  const { daemon, context, keystore } = await daemons.start('alice', { backup: { to, folder: mount } });
  const bob = await daemons.start('bob');
  await daemons.start('charlie');
  const reshare = (changes: object): Promise<unknown> =>
    daemon.ask(operationOf('reshare').requestOf(changes, { ...context, client: undefined }), nobody());
  await assert.rejects(reshare({}), { code: 'FILE' });
  await reshare({ lost: ['charlie'] });
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  const whyNot = () => bob.daemon.coverage.whyNotRenewed(bob.keystore.list()[0]!);
  assert.match(daemon.backups.problems().join(), /mount does not exist/);
  assert.equal(whyNot(), 'the backup folder of alice cannot be used');

  mkdirSync(mount);
  await daemon.backups.checkFolder();
  const manifest = () => validManifest(join(mount, manifestName('alice', sharing.keyId)));
  await until(() => manifest() && !whyNot() && daemon.backups.problems().length === 0, 'the backup');
  context.keys.changeAttributes(sharing.keyId, { ...keystore.list()[0]!.terms, name: 'renamed', number: 1 });
  assert.deepEqual([manifest()!.sharing.epoch, manifest()!.attributes!.name], [1, 'renamed']);

  await daemons.restart('alice');
  await until(() => /no new backup would replace the valid one of alice/.test(whyNot() ?? ''), 'the report');
});

test('a hanging backup folder is reported and not accessed, and can be replaced with another folder', async () => {
  const { daemons, sharing } = await shared.make();
  const started = (await daemons.start('alice')).context;
  const [hanging, other] = [mkdtempSync(join(folder, 'a-')), mkdtempSync(join(folder, 'b-'))];
  const backupsIn = (place: string) => new Backups({ to, folder: place }, started.cluster, 'alice', started);
  const context = { ...started, backups: backupsIn(hanging) };
  const reach = (place: string) => (place === hanging ? new Promise(() => {}) : Promise.resolve());
  const inventory = new BackupInventory(context);
  using keeper = new BackupKeeper({
    context,
    reach,
    inventory,
    filesChanged() {},
    folderChecked() {},
    warn() {},
  });
  keeper.start();
  await until(() => /does not answer/.test(keeper.problems().join()), 'the report');
  await keeper.checkFiles();
  using share = context.store.loadShare(sharing.keyId, sharing.shid);
  await assert.rejects(context.backups.auto!.backUp(share, context), /does not answer/);
  context.backups = backupsIn(other);
  keeper.start();
  await until(() => context.backups.auto!.find(context.store, sharing), 'the backup');
  assert.deepEqual(keeper.problems(), []);
});

for (const restarts of [false, true])
  test(`a party removed while its backup folder is missing updates the manifest later${restarts ? ', after a restart' : ''}`, async () => {
    const { daemons, sharing } = await shared.make();
    const mount = mkdtempSync(join(folder, 'mount-'));
    const settings = { backup: { to, folder: mount } };
    const { daemon, context } = await daemons.start('alice');
    await daemons.start('bob', settings);
    await daemons.start('charlie');
    const manifest = () => validManifest(join(mount, manifestName('bob', sharing.keyId)));
    await until(manifest, 'the first manifest');
    renameSync(mount, `${mount}.away`);
    await daemon.ask(
      operationOf('reshare').requestOf({ remove: ['bob'] }, { ...context, client: undefined }),
      nobody(),
    );
    await until(() => daemons.at('bob').keystore.list().length === 0, 'the erasure');
    if (restarts) await daemons.restart('bob', settings);
    const { backups } = daemons.at('bob').daemon;
    await until(() => backups.problems().length > 0, 'the report');
    renameSync(`${mount}.away`, mount);
    await backups.checkFolder();
    await until(() => hasLeft(manifest()!), 'the manifest of the departure');
    assert.deepEqual(backups.problems(), []);
  });

test('a folder that replaces the backup folder gets all backups, and the original is updated when it returns', async () => {
  const { daemons, sharing } = await shared.make();
  const mount = mkdtempSync(join(folder, 'mount-'));
  const { daemon, context, keystore } = await daemons.start('alice', { backup: { to, folder: mount } });
  const manifest = () => validManifest(join(mount, manifestName('alice', sharing.keyId)));
  await until(manifest, 'the first manifest');
  renameSync(mount, `${mount}.away`);
  mkdirSync(mount);
  await daemon.backups.checkFolder();
  await until(manifest, 'a backup in the empty mount point');
  context.keys.changeAttributes(sharing.keyId, { ...keystore.list()[0]!.terms, name: 'renamed', number: 1 });
  rmSync(mount, { recursive: true });
  renameSync(`${mount}.away`, mount);
  await daemon.backups.checkFolder();
  await until(() => manifest()!.attributes!.name === 'renamed', 'the new name');
});

test('a party without a share is not advised to back it up', async () => {
  const { daemons, sharing } = await shared.make();
  const settings = { backup: { to, folder: mkdtempSync(join(folder, 'all-')) } };
  {
    using store = await daemons.homes.open('bob');
    store.eraseKey(sharing.keyId);
  }
  for (const self of sharing.parties) await daemons.start(self, settings);
  const alice = daemons.at('alice');
  const status = () => describeBackupStatus(alice, alice.keystore.list());
  await until(
    () => status().missing[0]?.parties.join() === 'bob' && alice.daemon.epochs.differsInAny('bob'),
    'the reports',
  );
  assert.equal(status().hints, undefined);
});
