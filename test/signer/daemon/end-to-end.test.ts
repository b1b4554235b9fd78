// Follows the lifecycle of a 2-of-3 key on three daemon processes over TLS. Each test continues from the
// previous one.
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { join } from 'node:path';
import { before, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { assertSigned, DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { start } from '../../support/processes/command.js';
import { REPOSITORY } from '../../support/repository.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let publicKey: string | undefined;

before(async () => {
  const { cwd } = await makeFolder('daemons', PARTIES, {
    multiplication: 'ot',
    policy: { threshold: 2, of: PARTIES },
  });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ presignatures: 0, approval: 'manual' }));
  await daemons.startAll();
});

const sign = (self: PartyName, peer: PartyName, message: string) =>
  daemons.request(self, 'sign', { items: [{ message: Buffer.from(message) }], quorum: [self, peer] });

async function assertSigns(self: PartyName, peer: PartyName, message: string): Promise<void> {
  const [result] = await Promise.all([sign(self, peer, message), daemons.approve([peer])]);
  assert.equal(result.publicKey, publicKey);
  assertSigned(result, message);
  await daemons.atRest();
}

test('three daemons create a key', async () => {
  [{ publicKey }] = await Promise.all([
    daemons.request('alice', 'keygen', { name: 'main' }),
    daemons.approve(['bob', 'charlie']),
  ]);
  assert.ok(publicKey);
  await daemons.atRest();
});

test('`sign` gets its signature after `approve` at a peer', async () => {
  const signing = daemons.run('alice', 'sign', '--json', '--message=pay', '--quorum=alice,bob');
  const { status, stderr } = await daemons.run('bob', 'approve', (await daemons.waiting('bob')).id);
  assert.equal(status, 0, stderr);
  assertSigned(resultIn(await signing), 'pay');
  await daemons.atRest();
});

test('the requester is notified of a rejection', async () => {
  const refused = assert.rejects(sign('alice', 'bob', 'pay more'), { code: 'REJECTED', message: /too much/ });
  await daemons.call('bob', 'reject', { id: (await daemons.waiting('bob')).id, reason: 'too much' });
  await refused;
  await daemons.atRest();
});

test('the plug-in for cosign gets the public key', async () => {
  const call = { initOptions: { keyResourceID: 'main' }, methodName: 'publicKey' };
  const args = [join(REPOSITORY, 'scripts/sigstore-kms-mpc.js'), 'v1', JSON.stringify(call)];
  const { stdout } = await start(process.execPath, args, {
    env: { ECDSA_MPC_SOCKET: daemons.socketOf('alice') },
  }).ended;
  const { pem } = await daemons.call('alice', 'public-key', { key: 'main' });
  const given = Buffer.from(JSON.parse(stdout).publicKey.publicKeyPEM, 'base64');
  assert.ok(createPublicKey(given).equals(createPublicKey(pem)));
});

test('after a refresh, two parties sign while the third is killed, and the third signs after its restart', async () => {
  await Promise.all([daemons.request('bob', 'refresh', {}), daemons.approve(['alice', 'charlie'])]);
  await daemons.atRest();
  await daemons.kill('bob');
  await assertSigns('alice', 'charlie', 'without bob');
  await daemons.startAll();
  assert.equal((await daemons.status('bob')).keys[0]?.epoch, 1);
  await assertSigns('bob', 'charlie', 'with bob');
});

test('the daemons exit cleanly, and their audit logs agree', async () => {
  for (const { status, stderr } of await daemons.stopAll()) assert.equal(status, 0, stderr);
  assert.deepEqual((await daemons.verifyLogs()).faults, []);
});
