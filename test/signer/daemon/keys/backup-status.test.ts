// Tests what `status` vouches for, and what a daemon refuses or tells approvers before shares are created.
import '../../../support/shortcuts.js';
import '../../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { earlierRequestLines } from '#src/apps/cli/earlier-rejections.js';
import { type NotificationSource, waitingEvent } from '#src/apps/endpoints/notifications/events.js';
import { chatText } from '#src/apps/endpoints/notifications/message.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { approvalRequest } from '#src/signer/daemon/validate-request.js';
import { type OperationName, operationOf } from '#src/signer/party/operations/table.js';
import { firstBackupGap } from '#src/signer/service/backups/backup-status.js';
import { describeForApprovers, describeKey } from '#src/signer/service/describe/describe.js';
import { describeBackupStatus, withBackupFiles } from '#src/signer/service/describe/describe-backups.js';
import { listRequests } from '#src/signer/service/open-requests.js';
import { writeRecoveryKey } from '../../../support/backups/settings.js';
import {
  type Daemons,
  DaemonsWithKey,
  nobody,
  recordsOf,
  refreshContent,
  undecided,
} from '../../../support/daemons/daemons.js';
import { handleLine } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const TWO = ['alice', 'bob'];
const THREE = [...TWO, 'charlie'];
const [twoOfTwo, twoOfThree] = [new DaemonsWithKey(TWO, 2), new DaemonsWithKey(THREE, 2)];
const root = mkdtempSync(join(tmpdir(), 'mpc-backup-status-'));
after(() => {
  for (const each of [twoOfTwo, twoOfThree]) each[Symbol.dispose]();
  rmSync(root, { recursive: true });
});

const newFolder = (): string => mkdtempSync(join(root, 'folder-'));
const newKey = (): string => writeRecoveryKey(newFolder(), 'recovery');
const newBackup = (to = newKey()) => ({ to, folder: newFolder() });
const backupsIn = (folder: string): string[] =>
  readdirSync(folder).flatMap((name) => (name.endsWith('.backup') ? join(folder, name) : []));

const statusAt = (daemons: Daemons, self: string) =>
  describeBackupStatus(daemons.at(self), daemons.at(self).keystore.list());
const refresh = (daemons: Daemons, sharing: Sharing) =>
  daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());

function contentOf(daemons: Daemons, operation: OperationName, params: object) {
  const { context } = daemons.at('alice');
  return operationOf(operation).requestOf(params, { ...context, client: undefined });
}

/** Waits until alice knows that the parties are in these states. */
const known = (daemons: Daemons, ...states: readonly string[]) =>
  until(
    () => statusAt(daemons, 'alice').parties?.every(({ state }, at) => state === states[at]),
    'the reports',
  );

test('with 2 of 2, backups are complete only while each peer has a copy for the current recovery key', async () => {
  const { daemons, sharing } = await twoOfTwo.make();
  const [ofAlice, ofBob] = [newBackup(), newBackup()];
  await daemons.start('alice', { backup: ofAlice });
  await daemons.start('bob', { backup: ofBob });
  const lacking = async (...owners: readonly string[]): Promise<void> => {
    for (const self of TWO)
      await until(() => {
        const { complete, missing, needRefresh } = statusAt(daemons, self);
        if (owners.length === 0) return complete === 1 && needRefresh === 0;
        return complete === 0 && needRefresh === 1 && missing[0]?.withoutCopies?.join() === owners.join();
      }, `${self} misses the copies of [${owners}]`);
  };
  // The key is older than the recovery keys, as after an upgrade.
  await lacking('alice', 'bob');
  assert.match(statusAt(daemons, 'bob').hints!.join(), /`ecdsa-mpc refresh --key \w+`$/);
  assert.equal(firstBackupGap(daemons.at('bob')), statusAt(daemons, 'bob').hints![0]);
  await refresh(daemons, sharing);
  await lacking();
  assert.equal(firstBackupGap(daemons.at('bob')), undefined);

  const copy = backupsIn(join(ofBob.folder, 'alice'))[0]!;
  const saved = join(newFolder(), 'saved');
  copyFileSync(copy, saved);
  rmSync(copy);
  await daemons.at('bob').daemon.backups.checkFiles();
  await lacking('alice');
  copyFileSync(saved, copy);
  await daemons.at('bob').daemon.backups.checkFiles();
  await lacking();

  // A backup of another share does not count, whatever its name.
  copyFileSync(backupsIn(join(ofAlice.folder, 'bob'))[0]!, copy);
  await daemons.restart('bob', { backup: ofBob });
  await lacking('alice');
  copyFileSync(saved, copy);
  await daemons.restart('bob', { backup: { ...ofBob, to: newKey() } });
  await lacking('bob');
});

test('a party that wants no backup still reports its copy of the backup of a peer', async () => {
  const { daemons, sharing } = await twoOfTwo.make();
  await daemons.start('alice', { backup: newBackup() });
  await daemons.start('bob', { backup: { to: null, folder: newFolder() } });
  await until(() => statusAt(daemons, 'alice').needRefresh === 1, 'the report');
  await refresh(daemons, sharing);
  await until(() => statusAt(daemons, 'alice').missing[0]?.parties.join() === 'bob', 'the copy');
  assert.equal(statusAt(daemons, 'alice').needRefresh, 0);
});

test('a deleted backup counts as missing, until the daemon has replaced it and its manifest', async () => {
  const { daemons, sharing } = await twoOfThree.make();
  const backup = newBackup();
  const { daemon, keystore } = await daemons.start('alice', { backup });
  await daemons.start('bob');
  const isKnownAt = (self: string): boolean => !statusAt(daemons, self).missing[0]!.parties.includes('alice');
  const described = () => withBackupFiles(keystore, daemon, describeKey(keystore.key(sharing.keyId)!));
  await until(() => isKnownAt('alice') && isKnownAt('bob'), 'the first backup');
  rmSync(backupsIn(backup.folder)[0]!);
  await daemon.backups.checkFiles();
  assert.deepEqual(
    [isKnownAt('alice'), described().backedUp, described().backups[0]!.absent],
    [false, undefined, true],
  );
  await until(() => isKnownAt('alice') && isKnownAt('bob'), 'the new backup');
  assert.equal(backupsIn(backup.folder).length, 1);
  const manifest = join(
    backup.folder,
    readdirSync(backup.folder).find((name) => name.endsWith('.manifest'))!,
  );
  rmSync(manifest);
  await daemon.backups.checkFiles();
  await until(() => existsSync(manifest), 'the new manifest');
});

test('a backup to a former recovery key does not count', async () => {
  const { daemons } = await twoOfThree.make();
  const backup = newBackup();
  const ownBackup = () =>
    daemons.at('alice').daemon.inventory.ownBackupOf(daemons.at('alice').keystore.list()[0]!);
  await daemons.start('alice', { backup });
  const former = await until(ownBackup, 'the first backup');
  await daemons.restart('alice', { backup: { ...backup, to: newKey() } });
  assert.notEqual((await until(ownBackup, 'the second backup')).recipient, former.recipient);
});

test('one recovery key that opens a quorum is reported until no such backup of the current shares is left', async () => {
  const { daemons, sharing } = await twoOfThree.make();
  const ofAlice = newBackup();
  const ofBob = newBackup(ofAlice.to);
  const alice = await daemons.start('alice', { backup: ofAlice });
  await daemons.start('bob', { backup: ofBob });
  await daemons.start('charlie', { backup: newBackup() });
  await until(() => statusAt(daemons, 'alice').complete === 1, 'the backups');
  const recoveryKey = alice.context.backups.auto!.fingerprint;
  const shared = [{ recoveryKey, parties: TWO, keys: 1 }];
  assert.deepEqual(statusAt(daemons, 'alice').sharedRecoveryKeys, shared);
  assert.deepEqual(statusAt(daemons, 'alice').problems, [firstBackupGap(alice)]);
  const keygen = () => alice.daemon.validate(contentOf(daemons, 'keygen', {}));
  await assert.rejects(keygen(), { code: 'CONFIG', message: new RegExp(recoveryKey) });

  const { context } = await daemons.restart('bob', { backup: { ...ofBob, to: newKey() } });
  await until(() => {
    const { complete, parties } = statusAt(daemons, 'alice');
    return complete === 1 && parties![1]!.recoveryKey === context.backups.auto!.fingerprint;
  }, 'the new backup of bob');
  assert.deepEqual(statusAt(daemons, 'alice').sharedRecoveryKeys, shared);
  await keygen();
  await refresh(daemons, sharing);
  await until(() => statusAt(daemons, 'alice').sharedRecoveryKeys === undefined, 'the end of the warning');
});

test('holders may share trustees of whom several are needed', async () => {
  const { daemons } = await twoOfThree.make();
  const to = join(newFolder(), 'trustees.json');
  writeFileSync(
    to,
    JSON.stringify({ policy: { and: ['ann', 'ben'] }, keys: { ann: newKey(), ben: newKey() } }),
  );
  for (const self of THREE) await daemons.start(self, { backup: newBackup(to) });
  await known(daemons, 'ready', 'ready', 'ready');
  assert.equal(statusAt(daemons, 'alice').sharedRecoveryKeys, undefined);
  await daemons.at('alice').daemon.validate(contentOf(daemons, 'keygen', {}));
});

test('an undecided holder stops new shares before anybody is asked, but not the removal of a party', async () => {
  const { daemons } = await twoOfThree.make();
  const alice = await daemons.start('alice');
  await daemons.start('bob', { backup: undefined });
  await daemons.start('charlie', { backup: { to: newKey(), folder: join(root, 'unmounted') } });
  await known(daemons, 'declined', 'undecided', 'failing');
  assert.equal(new Set(statusAt(daemons, 'alice').hints).size, 3);
  const refusal = { code: 'CONFIG', message: /^bob has no recovery key/ };
  for (const operation of ['keygen', 'refresh', 'reshare'] as const)
    await assert.rejects(alice.daemon.validate(contentOf(daemons, operation, {})), refusal);
  const events: { event: string }[] = [];
  const user = { ...nobody(), emit: (event: { event: string }) => void events.push(event) };
  const parts = { ...alice, approvals: alice.waiting, status: () => assert.fail() };
  await assert.rejects(handleLine(parts, { do: 'refresh-all' }, user), refusal);
  assert.deepEqual([events, recordsOf(daemons, 'alice', 'requested')], [[], []]);
  assert.match(alice.daemon.coverage.whyNotRenewed(alice.keystore.list()[0]!)!, /^bob has no recovery key/);
  for (const change of [{ remove: ['charlie'] }, { lost: ['charlie'] }])
    await alice.daemon.validate(contentOf(daemons, 'reshare', change));
});

test('the approvers of a new key learn from their own party which holders want no backup', async () => {
  const { daemons } = await twoOfThree.make();
  const alice = await daemons.start('alice');
  const bob = await daemons.start('bob', { backup: newBackup(), approval: undecided });
  await daemons.start('charlie');
  const caller = new AbortController();
  const asked = alice.daemon.ask(contentOf(daemons, 'keygen', {}), nobody(caller.signal));
  const listed = await until(
    () =>
      bob.daemon.coverage.folderOf('charlie') && listRequests(bob.daemon, 'bob').find(({ valid }) => valid),
    'the request',
  );
  const described = describeForApprovers(bob.daemon, bob.context, listed);
  const warning = /no backup is wanted at alice, charlie/;
  assert.match(described.backupWarnings!.join(), warning);
  assert.match(earlierRequestLines(described).join(), warning);
  const event = waitingEvent(bob as unknown as NotificationSource, approvalRequest(listed.valid!));
  assert.match(chatText({ party: 'bob', time: '', ...event }), warning);
  caller.abort();
  await assert.rejects(asked);
});
