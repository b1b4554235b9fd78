// Tests a daemon that was recovered with the manifest of an old share, or with settings that name a replaced
// recovery key.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { fingerprint } from '#src/mpc/backup/recipient.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { manifestName, readManifest } from '#src/signer/party/backups/manifest-file.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { inForce } from '#src/signer/party/sharings.js';
import { backUpAllAtDaemon } from '#src/signer/service/backups/backup-all.js';
import { createBackup } from '#src/signer/service/backups/create-backup.js';
import { describeBackupStatus } from '#src/signer/service/describe/describe-backups.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import {
  backupFile,
  backupFolders,
  FORGED,
  type Known,
  manifestFile,
  publicPemOf,
  REAL,
  recoverFolder,
} from '../../../support/backups/folders.js';
import { failure, nobody } from '../../../support/daemons/daemons.js';
import { HOLDERS, type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { newRecoveryKey } from '../../../support/protocol/backups.js';
import { until } from '../../../support/until.js';

const shared = new HoldersOfKey();
after(() => shared[Symbol.dispose]());
const folderOf = backupFolders();
const [A, B] = [await newRecoveryKey('hpke-p256'), await newRecoveryKey('hpke-p256')];
const keys = folderOf({ a: publicPemOf(A), b: publicPemOf(B) });

async function start(): Promise<Holders> {
  const holders = await shared.start();
  for (const self of HOLDERS) holders.at(self).keystore.changeAttributes(holders.sharing.keyId, REAL);
  return holders;
}

function knownAtAlice(holders: Holders, keyId = holders.sharing.keyId): Known {
  const { sharing, confirmation } = inForce(holders.at('alice').keystore.key(keyId)!);
  using share = holders.at('alice').keystore.loadShare(sharing.keyId, sharing.shid);
  return { sharing, confirmation, shares: new Map([['alice', share.x.toBigint()]]) };
}

/**
 * Replaces alice's machine. She recovers `folder` with the recovery key B, and starts with settings that name
 * the recovery key `to`.
 */
async function replaceAlice(holders: Holders, folder: string, to: string, configured = folderOf()) {
  const { daemons, sharing } = holders;
  const { cluster } = holders.at('alice').context;
  daemons.kill('alice');
  await daemons.lose('alice');
  rmSync(daemons.homes.folderOf('alice'), { recursive: true });
  {
    using store = await daemons.homes.open('alice');
    await recoverFolder(store, cluster, folder, B.privateKey);
  }
  const alice = await daemons.start('alice', { backup: { to: join(keys, to), folder: configured } });
  await until(() => !recoveryStateOf(alice.keystore).isRecovering(printId(sharing.keyId)), 'the release');
  const recipients = (): string[] =>
    readdirSync(configured)
      .filter((name) => name.endsWith('.backup'))
      .map((name) => fingerprint(parseBackup(readFileSync(join(configured, name), 'utf8')).recipient));
  return { alice, configured, recipients };
}

for (const [what, attributes] of Object.entries({ false: FORGED, right: REAL }))
  test(`${what} attributes that were signed with an old share are replaced by those of the holders`, async () => {
    const holders = await start();
    const old = knownAtAlice(holders);
    await holders.runOperation('alice', 'refresh', {});
    const name = manifestName('alice', old.sharing.keyId);
    const folder = folderOf({
      [name]: manifestFile(old, { attributes }),
      '0.backup': await backupFile(old, B.recipient),
      '1.backup': await backupFile(knownAtAlice(holders), B.recipient),
    });
    await replaceAlice(holders, folder, 'b', folder);
    assert.deepEqual([holders.epochs('alice'), holders.key('alice')!.terms], ['1', REAL]);
    const manifest = readManifest(join(folder, name));
    assert.deepEqual([manifest.sharing.epoch, manifest.attributes], [1, REAL]);
  });

test('an imported key that is recovered from an old and then a new copy gets its confirmation from the holders', async () => {
  const holders = await shared.start();
  const { daemons } = holders;
  using privateKey = Secret.fromBigint(7n, 32);
  const policy = { threshold: 2, of: HOLDERS };
  const content = holders.request('alice', 'import', { privateKey, curve: 'P-256', isScalar: true, policy });
  const { keyId } = (await holders.at('alice').daemon.ask(content, { ...nobody(), privateKey })).sharing!;
  const copy = async (): Promise<string> => {
    const known = knownAtAlice(holders, keyId);
    const { terms: attributes } = holders.at('alice').keystore.key(keyId)!;
    return folderOf({
      'a.manifest': manifestFile(known, { attributes }),
      'a.backup': await backupFile(known, B.recipient),
    });
  };
  const old = await copy();
  await holders.runOperation('alice', 'refresh', { key: printId(keyId) });
  const copies = [old, await copy()];
  const { epoch } = knownAtAlice(holders, keyId).sharing;
  const { cluster } = holders.at('alice').context;
  daemons.kill('alice');
  await daemons.lose('alice');
  rmSync(daemons.homes.folderOf('alice'), { recursive: true });
  {
    using store = await daemons.homes.open('alice');
    for (const folder of copies) await recoverFolder(store, cluster, folder, B.privateKey);
    assert.equal(store.key(keyId)!.sharings.length, 2);
  }
  const { keystore } = await daemons.start('alice');
  await until(() => !recoveryStateOf(keystore).isRecovering(printId(keyId)), 'the release');
  const { sharings } = keystore.key(keyId)!;
  assert.deepEqual(
    sharings.map(({ sharing, confirmed }) => [sharing.epoch, confirmed]),
    [[epoch, true]],
  );
});

async function recoveredWith(to: string) {
  const holders = await start();
  const known = knownAtAlice(holders);
  const folder = folderOf({
    'a.manifest': manifestFile(known),
    'a.backup': await backupFile(known, B.recipient),
  });
  return { holders, ...(await replaceAlice(holders, folder, to)) };
}

test('backs up no share to a recovery key that may have been replaced, until the operator confirms that key', async () => {
  const { holders, alice, configured, recipients } = await recoveredWith('a');
  const status = () => describeBackupStatus(alice, alice.keystore.list());
  const folderAtBob = () => holders.at('bob').daemon.coverage.folderOf('alice');
  assert.match(status().problems!.join(), /may have been replaced.*backup setup/);
  await until(() => folderAtBob() === 'failing', 'the report');
  await holders.assertSigns();
  for (const operation of ['refresh', 'reshare'] as const)
    await failure(holders.runOperation('bob', operation, {}));
  assert.deepEqual(
    HOLDERS.map((self) => holders.epochs(self)),
    ['0', '0', '0'],
  );
  const backup = { to: publicPemOf(A), file: join(configured, 'asked.backup') };
  const context = { ...alice.context, beforeBackup: alice.context.backups.before };
  await assert.rejects(createBackup({ backup }, context), /may have been replaced/);
  await holders.runOperation('bob', 'reshare', { lost: ['charlie'] });
  assert.deepEqual([holders.epochs('alice'), recipients()], ['1', []]);

  const again = await holders.daemons.restart('alice', {
    backup: { to: join(keys, 'a'), folder: configured },
  });
  assert.match(again.daemon.backups.problems().join(), /may have been replaced/);
  const params = { recipient: fingerprint(A.recipient), folder: configured };
  await until(() => again.context.isUp('bob') && folderAtBob() === 'failing', 'the second report');
  const told: PartyEvent[] = [];
  const user = { ...nobody(), emit: (event: PartyEvent) => void told.push(event) };
  const { left } = await backUpAllAtDaemon(again as unknown as ServiceParts, params, user);
  assert.deepEqual(told, [
    {
      event: 'recovery-key-overruled',
      party: 'alice',
      noted: fingerprint(B.recipient),
      recipient: params.recipient,
    },
  ]);
  assert.deepEqual([left, again.daemon.backups.problems(), recipients()], [[], [], [params.recipient]]);
  await until(() => folderAtBob() === 'ready', 'the last report');
  await holders.runOperation('bob', 'refresh', {});
});

test("needs no confirmation if the settings name the backups' recovery key, or if that key is changed later", async () => {
  const { holders, configured, recipients } = await recoveredWith('b');
  await until(() => recipients().length === 1, 'the backup');
  await holders.daemons.restart('alice', { backup: { to: join(keys, 'a'), folder: configured } });
  await until(() => recipients().includes(fingerprint(A.recipient)), 'the backup to the next key');
});
