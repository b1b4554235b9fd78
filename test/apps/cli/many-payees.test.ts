/** Follows 5,000 payees with the longest names through real daemons. The tests build on each other. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import { manyPayees, payeeAt } from '../../support/approvals/many-payees.js';
import { publicPemOf } from '../../support/backups/folders.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { StandInNode } from '../../support/network/stand-in-node.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { newRecoveryKey } from '../../support/protocol/backups.js';
import { until } from '../../support/until.js';
import '../../support/backups/short-proofs.js';
import '../../support/shortcuts.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'] as const;
const payees = manyPayees(5_000, '株式会社東京商事'.repeat(8));
const file = {
  ...policyFile(),
  lists: { payees: [] },
  rules: [
    { name: 'keys', operation: 'keygen', approvals: 0 },
    { name: 'changes', operation: 'approvals', approvals: 2 },
    { name: 'payments', operation: 'sign', chain: 1, asset: 'ETH', to: '@payees', perDay: '9', approvals: 0 },
  ],
};
const node = await StandInNode.start();
const cluster = { multiplication: 'ot', policy: { threshold: 2, of: PARTIES } };
const { cwd } = await clusterFolders()('many-payees', PARTIES, cluster);
const recoveryKey = await newRecoveryKey('hpke-p256');
writeFileSync(join(cwd, 'recovery.pub.pem'), publicPemOf(recoveryKey));
writeFileSync(join(cwd, 'recovery.key.pem'), recoveryKey.privatePem, { mode: 0o600 });
const backup = { to: join(cwd, 'recovery.pub.pem'), folder: join(cwd, 'backups') };
mkdirSync(backup.folder);
const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
  approval: 'policy',
  presignatures: 0,
  nodes: [node.address],
  ...(self === 'charlie' && { backup }),
}));
const policyPath = (self: string): string => join(daemons.stateOf(self), 'approvals.json');
for (const self of PARTIES) writeFileSync(policyPath(self), JSON.stringify(file, null, 2), { mode: 0o600 });
await daemons.startAll();
after(async () => {
  await daemons.stopAll();
  node[Symbol.dispose]();
});

const hashAt = async (self: string): Promise<string> => (await daemons.status(self)).approvalPolicy!.hash!;

async function run(self: string, ...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await daemons.run(self, ...args);
  assert.equal(status, 0, stderr.slice(-2_000));
  return stdout;
}

/** Proposes a change with a command, and approves it. Returns the id of its request. */
async function change(...args: string[]): Promise<string> {
  const policy = await hashAt('bob');
  const id = (await run('alice', 'approvals', ...args, '--detach')).trim();
  await daemons.waiting('bob');
  const { messages } = await daemons.call('bob', 'request', { id });
  assert.ok(messages[0]!.summary.length < 4_000);
  for (const [self, person] of [['alice', 'ann'] as const, ['bob', 'bea'] as const]) {
    const decided = { person, decision: 'approved', until: Date.now() + 3_600_000, policy } as const;
    const approval = PEOPLE[person].approve(id, decided, { origin: file.consoles[self]! });
    await daemons.call(self, 'give-approval', { id, approval });
  }
  for (const self of ['alice', 'bob']) await until(async () => (await hashAt(self)) !== policy, 'the change');
  return id;
}

test('5,000 payees are imported and changed, and a party that was away catches up', async () => {
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
  await daemons.stop('charlie');
  const rows = payees.map(({ name, address }) => `${name},${address}\n`);
  writeFileSync(join(cwd, 'payees.csv'), `name,address\n${rows.join('')}`);
  await change('import-payees', 'payees.csv', '--hold', '24h');
  const imported = readFileSync(policyPath('bob'), 'utf8');
  assert.ok(Buffer.byteLength(imported) > 1_500_000);

  const previous = await hashAt('bob');
  const next = { ...JSON.parse(imported), previous, lists: { payees: [...payees, payeeAt(5_000)] } };
  writeFileSync(join(cwd, 'next.json'), JSON.stringify(next, null, 4));
  const id = await change('propose', 'next.json');
  assert.match(await run('bob', 'history', id), /05000/);

  await daemons.start('charlie');
  const hash = await hashAt('bob');
  await until(async () => (await hashAt('charlie')) === hash, 'charlie has both changes');
});

test('after a restart, the last payee is paid by name, and the logs verify', async () => {
  await daemons.stop('bob');
  await daemons.stop('charlie');
  await daemons.start('charlie');
  await daemons.linked();
  const { name, address } = payees.at(-1)!;
  await daemons.call('charlie', 'pay', { payments: [{ id: 'one', amount: '1', asset: 'ETH', to: name }] });
  const payment = await until(async () => {
    const { payment } = await daemons.call('charlie', 'payment', { id: 'one' });
    return payment.state === 'paid' ? payment : undefined;
  }, 'the payment');
  assert.deepEqual([payment.to.toLowerCase(), payment.payee], [address.toLowerCase(), name]);
  await daemons.stopAll();
  await run('alice', 'audit', 'verify', ...PARTIES.map((self) => join(daemons.stateOf(self), 'audit.log')));
});

test('a recovery from the backup folder restores the policy', async () => {
  const empty = join(cwd, 'recovered');
  mkdirSync(empty);
  const keys = [`--recovery-key=${cwd}/recovery.key.pem`, `--passphrase-file=${cwd}/passphrase`];
  const args = ['backup', 'recover', backup.folder, '--self=charlie', ...keys];
  const { status, stderr } = await command(args, { cwd: empty, input: 'yes\n' });
  assert.equal(status, 0, stderr);
  const restored = readFileSync(join(empty, 'state', 'charlie', 'approvals.json'), 'utf8');
  assert.ok(restored === readFileSync(join(cwd, 'next.json'), 'utf8'));
});
