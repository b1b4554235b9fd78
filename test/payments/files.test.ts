// Tests that the rows of one call stay together, so that no part of a file escapes its approvers.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import { nameOf } from '#src/daemon/claims/claim.js';
import { transactionsOf } from '#src/service/ethereum/transaction-store.js';
import { decisionAt } from '../support/approvals/people.js';
import { DaemonsWithKey } from '../support/daemons/daemons.js';
import { PayingDaemons, paymentsPolicy, RULES } from '../support/daemons/payments.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const start = (rules: typeof RULES): Promise<PayingDaemons> =>
  PayingDaemons.start(shared, { policy: paymentsPolicy(rules) });
const rows = (...amounts: string[]) =>
  amounts.map((amount, at) => ({ id: `row-${at}`, amount, asset: 'USDC', to: 'Acme Ltd' }));

/** Up to 1.5 USDC need nobody, and more needs approvers. */
const PETTY = [
  { ...RULES[1], amount: '1.5', to: '@payees' },
  { ...RULES[1], name: 'payroll', amount: '4', approvals: 2, to: '@payees' },
];

test('cancelling rows one by one does not pay the rest without approvers, until it is repeated', async () => {
  const cluster = await start(PETTY);
  const payments = rows('1', '1');
  for (const self of ['alice', 'bob']) await cluster.run(self, 'pay', { payments });
  await cluster.run('alice', 'cancel-payment', { id: 'row-0' });
  await cluster.pass(40_000);
  assert.equal((await cluster.get('alice', 'row-1')).reason, 'waits for approval');
  // The party that takes over judges the last row alone.
  await cluster.kill('alice');
  await cluster.pass(45_000);
  assert.match((await cluster.get('bob', 'row-1')).reason!, /repeat it to pay it/);
  await cluster.run('bob', 'pay', { payments });
  await cluster.reaches('bob', 'row-1', 'paid');
});

test('two parties do not pass a row of a withdrawn file back and forth', async () => {
  const cluster = await start(PETTY);
  for (const self of ['alice', 'bob']) await cluster.run(self, 'pay', { payments: rows('1', '4') });
  await cluster.run('alice', 'cancel-payment', { id: 'row-1' });
  await cluster.pass(60_000);
  const claim = cluster.daemons
    .at('charlie')
    .daemon.claims.store.get(nameOf({ key: cluster.key, path: '', id: 'row-0' }));
  assert.ok(claim!.promised.number <= 3);
  for (const self of ['alice', 'bob'])
    assert.match((await cluster.get(self, 'row-0')).reason!, /repeat it to pay it/);
});

test('a repeated row of a withdrawn file does not wait for the rows that nobody has repeated', async () => {
  const cluster = await start(PETTY);
  const payments = rows('1', '0.5', '0.5', '1');
  for (const self of ['alice', 'bob']) await cluster.run(self, 'pay', { payments });
  await cluster.run('bob', 'cancel-payment', { id: 'row-0' });
  await cluster.run('bob', 'cancel-payment', { id: 'row-3' });
  await cluster.kill('alice');
  await cluster.pass(45_000);
  await cluster.run('bob', 'pay', { payments: [payments[1]] });
  await cluster.pass(60_000);
  await cluster.reaches('bob', 'row-1', 'paid');
  assert.match((await cluster.get('bob', 'row-2')).reason!, /repeat it to pay it/);
});

test("a row that waits for a peer's request is not shown as a problem", async () => {
  const cluster = await start(PETTY);
  const payments = rows('1', '4');
  await cluster.run('alice', 'pay', { payments: [payments[1]] });
  await cluster.run('bob', 'pay', { payments });
  await cluster.pass(130_000);
  assert.equal((await cluster.get('bob', 'row-0')).reason, 'waits until the rest of its file is approved');
  assert.deepEqual([...transactionsOf(cluster.daemons.at('charlie').context).problems], []);
});

test('the rows of a call that need no approvers share the fate of the others, at any party', async () => {
  for (const decision of ['approved', 'rejected'] as const) {
    const cluster = await start(PETTY);
    const payments = rows('1', '4');
    await cluster.run('alice', 'pay', { payments });
    await cluster.kill('alice');
    const [small] = (await cluster.run('charlie', 'pay', { payments })).payments;
    assert.equal(small!.reason, 'waits until the rest of its file is approved');
    await cluster.up('alice');
    await cluster.pass(10_000);
    const bob = cluster.daemons.at('bob');
    const request = (await cluster.get('charlie', 'row-1')).request!;
    if (decision === 'approved') cluster.approve(request);
    else bob.context.statements.decide(request, decisionAt(bob, 'ann', request, { decision }));
    await cluster.pass(45_000);
    assert.equal(cluster.ledger.paid.length, decision === 'approved' ? 2 : 0);
  }
});

/** Returns the number of requests that the rows wait for at `self`. Each row must wait for approval. */
async function waitingRequests(cluster: PayingDaemons, self: string, count: number): Promise<number> {
  const requests = new Set<string | undefined>();
  for (let at = 0; at < count; at += 1) {
    const { reason, request } = await cluster.get(self, `row-${at}`);
    assert.equal(reason, 'waits for approval');
    requests.add(request);
  }
  return requests.size;
}

test('a party that takes over a file keeps the rows of each rule together', async () => {
  const other = `0x${'36'.repeat(20)}`;
  const cluster = await start([
    ...PETTY,
    ...PETTY.map((rule) => ({ ...rule, name: `other ${rule.name}`, to: [other] })),
  ]);
  const payments = rows('1', '1', '1', '1').map((row, at) => (at % 2 === 0 ? row : { ...row, to: other }));
  for (const self of ['alice', 'bob']) await cluster.run(self, 'pay', { payments });
  await cluster.kill('alice');
  await cluster.pass(45_000);
  assert.equal(await waitingRequests(cluster, 'bob', 4), 2);
});

test('the rows of a file that two parties lead still need the approvers of the whole file', async () => {
  const cluster = await start(PETTY);
  const payments = rows('1', '1');
  cluster.ledger.baseFee *= 100n;
  await cluster.run('alice', 'pay', { payments: [{ ...payments[0], maxFee: '0.0001' }] });
  cluster.ledger.baseFee /= 100n;
  await cluster.run('bob', 'pay', { payments });
  await cluster.pass(20_000);
  assert.equal((await cluster.get('bob', 'row-1')).reason, 'waits for approval');
});
