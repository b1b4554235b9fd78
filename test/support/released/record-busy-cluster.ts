/**
 * Records test/fixtures/cluster-9091e883 with a built checkout of commit 9091e883:
 *
 *     node dist/test/support/released/record-busy-cluster.js CHECKOUT
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Answer } from '../../interface/product.js';
import { CONSOLES, PEOPLE, policyFile } from '../approvals/approvals.js';
import { signedFreeze } from '../approvals/freezes.js';
import { BUSY_CLUSTER, type BusyOutside, KEYS, payment } from './busy-cluster.js';
import { OldCluster, PARTIES } from './old-cluster.js';

const README = `A cluster that commit 9091e883 (0.3.0) stopped with open requests. test/support/released/record-busy-cluster.ts recorded it.
outside.json has what approvers and applications kept, and safe/ has the backups and recovery keys.
The passphrase is "a passphrase for tests". It, the passkeys, the recovery keys and the token protect nothing else.
`;

const transfers = {
  operation: 'sign',
  chain: 1,
  asset: 'ETH',
  function: 'transfer',
  to: '@payees',
  fee: '0.01',
};
const twoApprovers = { approvals: 2, of: '@treasury', consoles: 2 };
const policy = {
  ...policyFile(),
  rules: [
    { name: 'payments', ...transfers, perDay: '1', feesPerDay: '1', ...twoApprovers },
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 0 },
    { name: 'changes', operation: 'approvals', ...twoApprovers },
    ...['keygen', 'refresh'].map((operation) => ({ name: operation, operation, approvals: 0 })),
  ],
};

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('name the folder of a built checkout');
using cluster = new OldCluster(resolve(checkout));
const safe = join(cluster.product.folder, 'safe');

// Cover the three backup configurations of version 0.3: a recovery key with a folder, a recovery key without
// a folder, and no backups.
for (const self of PARTIES) {
  mkdirSync(join(safe, self), { recursive: true, mode: 0o700 });
  await cluster.run(`backup keygen --type p256 --out safe/recovery-${self}`);
}
await cluster.install(policy, {
  cluster: { multiplication: 'ot' },
  alice: { backup: { to: '../../safe/recovery-alice.pub.pem', folder: '../../safe/alice' } },
  bob: { backup: { to: '../../safe/recovery-bob.pub.pem' } },
});
for (const [name, attributes] of Object.entries(KEYS))
  await cluster.call('alice', 'keygen', { name, ...attributes });
await cluster.atRest();
await cluster.run('backup create --all --self alice');
await cluster.call('alice', 'refresh', { key: 'treasury' });
await cluster.atRest();
await cluster.run('backup create --all --out safe/bob --self bob');

const token = await cluster.addClient('shop');
const paying = cluster.askAsClient(token, payment('paid'));
await cluster.approve('alice', 'ann', PEOPLE.ann);
await cluster.approve('bob', 'bea', PEOPLE.bea);
const paid = await paying;
assert.ok(paid.signatures, JSON.stringify(paid));
await cluster.atRest();

const { hash } = await cluster.call('alice', 'approval-policy');
const { keyId } = await cluster.call('alice', 'public-key', { key: 'notes' });
await cluster.call('alice', 'give-freeze', {
  freeze: signedFreeze('cleo', { key: keyId, policy: hash }, CONSOLES.alice),
});
await cluster.call('bob', 'freeze', { key: 'login' });
await cluster.untilAll('keys', ({ keys }) => keys.filter(({ frozen }: Answer) => frozen).length === 2);
await cluster.call('charlie', 'suspend', { person: 'cleo', on: true });
await cluster.untilAll('approval-policy', ({ people }) => people.some(({ suspended }: Answer) => suspended));

const open = {
  payment: (await cluster.askAsClient(token, payment('waiting', true), false)).request,
  unfreeze: (await cluster.call('alice', 'unfreeze', { key: 'notes', detach: true })).id,
};
for (const id of Object.values(open)) {
  assert.ok(id);
  assert.equal((await cluster.approve('alice', 'ann', PEOPLE.ann, id)).decision, 'waiting');
}

const commands: (readonly [string, object])[] = [
  ...Object.keys(KEYS).map((key) => ['public-key', { key }] as const),
  ['clients', {}],
  ['approval-policy', {}],
  ['history', { key: 'treasury' }],
];
const answers = [];
for (const [name, fields] of commands)
  answers.push([name, fields, await cluster.call('alice', name, fields)] as const);
await cluster.interrupt();

const passkeys = { ann: PEOPLE.ann.save(), bea: PEOPLE.bea.save(), cleo: PEOPLE.cleo.save() };
cluster.save(BUSY_CLUSTER, { passkeys, token, open, paid, answers } satisfies BusyOutside, README);
cpSync(safe, join(BUSY_CLUSTER, 'safe'), { recursive: true });
