// Tests that the current version can read and use the files that each release has written: state folders,
// audit logs and backups.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { randomBytes, type Secret, toHex } from '#src/core/bytes.js';
import { recoverShare, verifyBackup } from '#src/mpc/backup/backup.js';
import { type Backup, parseBackup } from '#src/mpc/backup/backup-file.js';
import { answerRequest, isTrusteeBackup, Opening } from '#src/mpc/backup/opening.js';
import { privateKeyFromPem, type RecipientPrivateKey } from '#src/mpc/backup/recipient.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { migrateKeyStore } from '#src/signer/migrations/migrate.js';
import { assertSigned, DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { everythingIn, PARTIES, recordRelease, TRUSTEES } from '../../support/released/release.js';
import { FIXTURES, IS_RECORDING, RELEASE } from '../../support/released/released-formats.js';
import { fieldsOf } from '../../support/released/same-fields.js';
import { restoreState } from '../../support/released/state-folders.js';
import { goBackTo, returnToToday } from '../../support/released/then.js';
import { openKeystore } from '../../support/storage/stored-keys.js';
import { TORTURE } from '../../support/torture.js';

// Do not use the test shortcuts when recording, because a release's fixtures must come from the full
// protocol.
if (!IS_RECORDING) await import('../../support/shortcuts.js');

const makeFolder = clusterFolders();
const isFixture = (name: string): boolean => name.startsWith('release-');

async function prepare(name: string): Promise<DaemonProcesses> {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder(name, PARTIES, { multiplication: 'ot', policy });
  return await DaemonProcesses.prepare(cwd, PARTIES, () => ({}));
}

const present = `release-${RELEASE}`;
const releases = new Set(readdirSync(FIXTURES).filter(isFixture));
if (IS_RECORDING) releases.add(present);
const [oldest] = releases;
const latest = [...releases].at(-1);

for (const release of releases)
  describe(release, () => {
    const folder = join(FIXTURES, release);
    const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
    let daemons: DaemonProcesses;
    before(async () => {
      if (IS_RECORDING && release === present) await recordRelease(await prepare('record'), folder);
      daemons = await prepare(release);
      await goBackTo(join(folder, 'alice', 'audit.log'), daemons.cwd);
      for (const self of PARTIES) {
        restoreState(join(folder, self), daemons.stateOf(self));
        daemons.configure(self, { approval: 'policy', presignatures: 0 });
      }
    });
    after(async () => {
      await daemons.stopAll();
      returnToToday();
    });
    const backups = (): string[] => readdirSync(folder).filter((file) => file.endsWith('.backup'));

    test('reads the state folders unchanged', async () => {
      for (const self of PARTIES) {
        using keystore = await openKeystore(daemons.stateOf(self), { party: self });
        await migrateKeyStore(keystore);
        const expected = JSON.parse(read(`${self}.json`));
        assert.deepEqual(fieldsOf(expected, everythingIn(keystore)), expected);
      }
    });

    test('a daemon starts with the approval policy, approvers and clients of its state folder', async () => {
      await daemons.start('alice');
      const policy = await daemons.call('alice', 'approval-policy', {});
      assert.equal(policy.text, read('alice/approvals.json'));
      assert.deepEqual(
        policy.people.flatMap(({ name, suspended }) => (suspended ? [name] : [])),
        ['cleo'],
      );
      assert.deepEqual(
        policy.enrolments.map(({ person }) => person),
        ['dora'],
      );
      const { clients } = await daemons.call('alice', 'clients', {});
      assert.deepEqual(
        clients.map(({ name, keys }) => [name, keys]),
        [['shop', ['wallet']]],
      );
    });

    // cli/released-keys and cli/upgraded-cluster sign with the keys of the oldest releases.
    if (TORTURE || release === latest)
      test('daemons sign and refresh', async () => {
        await daemons.startAll();
        const params = { key: 'wallet', items: [{ message: Buffer.from('hello') }] };
        assertSigned(await daemons.request('bob', 'sign', params), 'hello');
        assert.equal((await daemons.request('bob', 'refresh', { key: 'treasury' })).epoch, 2);
        const { network, bitcoin } = await daemons.call('bob', 'public-key', { key: 'treasury' });
        assert.deepEqual([network, bitcoin?.slice(0, 4)], ['mainnet', 'bc1q']);
        if (backups().includes('edwards.backup')) await useFurtherKeys(daemons);
        await daemons.atRest();
        await daemons.stopAll();
        const logs = PARTIES.map((self) => join(daemons.stateOf(self), 'audit.log'));
        const { status, stdout } = await daemons.run('alice', 'audit', 'verify', ...logs);
        assert.equal(status, 0, stdout);
      });

    test('verifies and opens the backups', async () => {
      const keyOf = (name: string) => privateKeyFromPem(Buffer.from(read(`${name}.key.pem`)));
      for (const file of backups()) {
        const backup = parseBackup(read(file));
        const self = backup.subject.party;
        if (TORTURE || release === oldest || release === latest)
          assert.equal(await verifyBackup(inlineCompute(randomBytes), backup), 'itself');
        using share = await open(backup, self, keyOf);
        const [{ sharings }] = JSON.parse(read(`${self}.json`)).contents.filter(
          ({ keyId }: { keyId: string }) => keyId === toHex(backup.subject.keyId),
        );
        assert.equal(toHex(share.bytes), sharings[0].x);
      }
    });

    if (existsSync(join(folder, 'backups')))
      test('backup folders pass the restore drill, and their manifests name the keys', async () => {
        const folders = ['alice', 'bob'].map((self) => join(folder, 'backups', self));
        const { status, stdout } = await daemons.run('alice', 'backup', 'verify', ...folders);
        assert.equal(status, 0, stdout);
        for (const name of ['treasury', 'wallet', 'edwards', 'taproot', 'testnet'])
          assert.ok(stdout.includes(`✓ ${name} (`), stdout);
      });
  });

/** Uses the additional keys that the fixtures have from release 0.3.0 on. */
async function useFurtherKeys(daemons: DaemonProcesses): Promise<void> {
  const [message, publicKey] = [
    Buffer.from('hello'),
    (key: string) => daemons.call('bob', 'public-key', { key }),
  ];
  const { signatures } = await daemons.request('bob', 'sign', {
    key: 'edwards',
    items: [{ kind: 'text', message }],
  });
  const signature = Buffer.from(signatures![0]!.signature!, 'hex');
  assert.ok(verify(null, message, (await publicKey('edwards')).pem, signature));
  assert.equal((await daemons.request('bob', 'refresh', { key: 'taproot' })).epoch, 1);
  assert.match((await publicKey('taproot')).bitcoin!, /^tb1p/);
  assert.match((await publicKey('testnet')).bitcoin!, /^tb1q/);
}

/** Decrypts the share in the backup of `self`, with its recovery key or with its trustees' keys. */
async function open(
  backup: Backup,
  self: string,
  keyOf: (name: string) => RecipientPrivateKey,
): Promise<Secret> {
  if (!isTrusteeBackup(backup)) return recoverShare(backup, keyOf(self));
  using opening = await Opening.start(backup);
  for (const name of TRUSTEES)
    assert.equal(opening.take(answerRequest(backup, opening.request, keyOf(name), randomBytes)), name);
  const share = opening.open();
  assert.ok(share);
  return share;
}
