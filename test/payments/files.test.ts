// Tests that the rows of one call stay together, so that no part of a file escapes its approvers.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import { type Job, Jobs } from '#src/payments/jobs.js';
import { Leading } from '#src/payments/leading.js';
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
  await cluster.pay('bob', 'other', '0.5', { asset: 'USDC' });
  await cluster.reaches('bob', 'other', 'paid');
  assert.match((await cluster.get('alice', 'row-1')).reason!, /repeat (it|the payment)/);
  await cluster.run('alice', 'pay', { payments });
  await cluster.reaches('alice', 'row-1', 'paid');
});

test('two parties do not pass a row of a withdrawn file back and forth', async ({ mock }) => {
  const cluster = await start(PETTY);
  for (const self of ['alice', 'bob']) await cluster.run(self, 'pay', { payments: rows('1', '1') });
  const changes = mock.method(Jobs.prototype, 'change');
  await cluster.run('alice', 'cancel-payment', { id: 'row-0' });
  await cluster.pass(60_000);
  const parkings = changes.mock.calls.filter(({ arguments: [, change] }) => change.isParked);
  assert.ok(parkings.length <= 2, `parked ${parkings.length} times`);
  for (const self of ['alice', 'bob'])
    assert.match((await cluster.get(self, 'row-1')).reason!, /repeat it to pay it/);
});

test('a repeated row of a withdrawn file does not wait for the rows that nobody has repeated', async () => {
  const cluster = await start(PETTY);
  const payments = rows('1', '1', '1');
  for (const self of ['alice', 'bob']) await cluster.run(self, 'pay', { payments });
  await cluster.kill('alice');
  await cluster.run('bob', 'cancel-payment', { id: 'row-0' });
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

type Lead = Parameters<Leading['lead']>;

/** Returns a cluster in which each of two parties has parked one row of the same file. */
async function splitFile(first: string, second: string, mock: TestContext['mock']): Promise<PayingDaemons> {
  const cluster = await start([...PETTY, RULES[2]!]);
  const payments = rows('1', '1');
  await cluster.run(first, 'pay', { payments });
  await cluster.kill(first);
  await cluster.pay(second, 'takes the nonce', '5');
  // One row is late in asking for a new nonce, so the second party finds it without a leader.
  const delay = (job: Job): void => {
    job.pausedUntil = cluster.clock.millis() + 12_000;
  };
  mock.method(Leading.prototype, 'retry', delay, { times: 1 });
  await cluster.up(first);
  await cluster.pass(5_000);
  await cluster.run(second, 'pay', { payments });
  return cluster;
}

test('a file that two parties have split comes together at the one with the earlier name', async ({
  mock,
}) => {
  for (const [first, second] of [
    ['alice', 'bob'],
    ['bob', 'alice'],
  ] as const) {
    const cluster = await splitFile(first, second, mock);
    await cluster.pass(30_000);
    assert.equal(await waitingRequests(cluster, 'alice', 2), 1);
    const { request } = await cluster.get('alice', 'row-0');
    assert.ok(cluster.daemons.at('alice').daemon.durable.isOpen(request!));
  }
});

test('a split file also comes together after a takeover that has failed halfway', async ({ mock }) => {
  const cluster = await splitFile('alice', 'bob', mock);
  await cluster.kill('alice');
  // bob finds alice's row without a leader, but then gets no majority for his ballot.
  const { lead } = Leading.prototype;
  const failing = mock.method(Leading.prototype, 'lead', async function (this: Leading, ...args: Lead) {
    if (args[0].some(({ order }) => order.id.startsWith('row'))) {
      failing.mock.restore();
      await cluster.kill('charlie');
    }
    return lead.apply(this, args);
  });
  await cluster.run('bob', 'pay', { payments: rows('1', '1') });
  await cluster.up('alice');
  await cluster.up('charlie');
  await cluster.pass(60_000);
  assert.equal(await waitingRequests(cluster, 'alice', 2), 1);
});
