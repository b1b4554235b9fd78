// Tests that the fees of a sent payment follow the chain up to its ceiling, without further approvals.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import type { Approval } from '#src/daemon/approvals/approval-request.js';
import { hexOf, NodeRefusal } from '#src/service/ethereum/chain-node.js';
import { always, assertAgreement, DaemonsWithKey, recordsOf } from '../support/daemons/daemons.js';
import { PayingDaemons, paymentsPolicy, RULES } from '../support/daemons/payments.js';
import { GWEI, type Ledger } from '../support/network/ledger.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

/** No rule allows a cancellation. */
const PAYROLL = {
  ...RULES[1],
  name: 'payroll',
  approvals: 2,
  to: '@payees',
  fee: '0.09',
  perDay: '6',
  feesPerDay: '1',
};

/** Returns a cluster in which an approved file of three rows is sent, and not mined. */
async function sentPayroll(
  fields: object = {},
  rules: readonly object[] = [PAYROLL],
): Promise<PayingDaemons> {
  const cluster = await PayingDaemons.start(shared, { policy: paymentsPolicy(rules), facts: true });
  cluster.ledger.isAutomatic = false;
  const payments = [1, 2, 3].map((n) => ({
    id: `row-${n}`,
    amount: `${n}`,
    asset: 'USDC',
    to: 'Acme Ltd',
    ...fields,
  }));
  cluster.approve((await cluster.run('alice', 'pay', { payments })).payments[0]!.request!);
  await cluster.passUntil(() => cluster.ledger.pool.length === 3, 'the transactions');
  return cluster;
}

const areMinable = ({ pool, baseFee }: Ledger): boolean => pool.every(({ maxFee }) => maxFee >= baseFee);

test('a stuck payroll is replaced in one request, without approvers, and adds no amount to its limit', async () => {
  const cluster = await sentPayroll();
  const { ledger, daemons } = cluster;
  const { request } = await cluster.get('alice', 'row-1');
  await cluster.pass(120_000);
  assert.equal(new Set(ledger.offered.map(({ hash }) => hash)).size, 3);
  ledger.baseFee = 100n * GWEI;
  await cluster.passUntil(() => areMinable(ledger), 'the replacements', 5_000);
  assert.deepEqual(
    ledger.pool.map(({ maxFee, tip }) => [maxFee / GWEI, (8n * tip) / GWEI]),
    Array(3).fill([201n, 9n]),
  );
  assert.equal(recordsOf(daemons, 'bob', 'signing').length, 2);
  ledger.mine();
  const paid = await cluster.reaches('bob', 'row-3', 'paid');
  assert.deepEqual([paid.request, paid.hash], [request, ledger.mined[2]!.hash]);
  assert.equal(daemons.at('bob').context.policyApprovals.spent('payroll', 'amount'), '6');
  await assertAgreement(daemons, true);
});

test('above the ceiling a payment says so, and one speed-up asks approvers for its whole file', async () => {
  const cluster = await sentPayroll({ maxFee: '0.004' });
  const { ledger } = cluster;
  ledger.baseFee = 100n * GWEI;
  await cluster.pass(30_000);
  assert.match(
    (await cluster.get('alice', 'row-2')).reason!,
    /^the fees have risen above its ceiling of 0.004 ETH/,
  );
  assert.ok(ledger.offered.every(({ maxFee }) => maxFee === 21n * GWEI));
  const requests = new Set<string | undefined>();
  for (const id of ['row-2', 'row-1', 'row-3'])
    requests.add((await cluster.run('alice', 'speed-up-payment', { id })).payment.replacement!.request);
  assert.equal(requests.size, 1);
  cluster.approve([...requests][0]!);
  await cluster.passUntil(() => areMinable(ledger), 'the replacements', 5_000);
  await assertAgreement(cluster.daemons, true);
});

test('a replacement stays below the ceiling if it can be mined so', async () => {
  const cluster = await sentPayroll({ maxFee: '0.004' });
  cluster.ledger.baseFee = 40n * GWEI;
  await cluster.passUntil(() => areMinable(cluster.ledger), 'the replacements', 5_000);
  assert.ok(cluster.ledger.pool.every(({ maxFee, gas }) => maxFee * gas <= 4_000_000n * GWEI));
});

test('the present rules apply to a replacement, and the rise of its fee counts against their limit', async () => {
  const cluster = await sentPayroll({}, [{ ...PAYROLL, feesPerDay: '0.006' }]);
  cluster.ledger.baseFee = 100n * GWEI;
  await cluster.pass(30_000);
  assert.match((await cluster.get('alice', 'row-1')).reason!, /the rules deny higher ones: .*in 24 hours/);
  assert.equal(recordsOf(cluster.daemons, 'bob', 'signing').length, 1);
});

test('a covered cancellation needs neither approvers nor a rule for the own address', async () => {
  const cluster = await sentPayroll();
  const { payment } = await cluster.run('alice', 'cancel-payment', { id: 'row-1' });
  await cluster.passUntil(
    () => cluster.ledger.pool.some(({ to }) => to === payment.from.toLowerCase()),
    'the cancellation',
  );
  cluster.ledger.mine();
  assert.equal(cluster.ledger.paid.length, 2);
  await assertAgreement(cluster.daemons, true);
});

test('a cancellation above the ceiling asks the approvers of its payment', async () => {
  const cluster = await sentPayroll({ maxFee: '0.002' });
  cluster.ledger.baseFee = 100n * GWEI;
  const { payment } = await cluster.run('alice', 'cancel-payment', { id: 'row-1' });
  assert.equal(payment.replacement!.state, 'waiting');
  cluster.approve(payment.replacement!.request!);
  await cluster.passUntil(
    () => cluster.ledger.pool.some(({ to }) => to === payment.from.toLowerCase()),
    'the cancellation',
  );
  await assertAgreement(cluster.daemons, true);
});

test('the operator speeds up and cancels a payment that the rules allow only for its client', async () => {
  const cluster = await PayingDaemons.start(shared, {
    policy: paymentsPolicy([{ ...RULES[1], from: 'alice', client: 'shop' }]),
    facts: true,
  });
  const { ledger, daemons } = cluster;
  ledger.isAutomatic = false;
  daemons.at('alice').clients.add({ name: 'shop', keys: ['treasury'], may: ['sign'] });
  await cluster.pay('alice', 'order', '1', { asset: 'USDC', tip: '0.5' }, { client: 'shop' });
  await cluster.passUntil(() => ledger.pool[0]?.tip === GWEI / 2n, 'the transaction');
  await assert.rejects(
    cluster.run('alice', 'speed-up-payment', { id: 'order', maxFee: '0.0017' }),
    /needs a highest fee of at least/,
  );
  await cluster.run('alice', 'speed-up-payment', { id: 'order', tip: '3' });
  await cluster.passUntil(() => ledger.pool[0]!.tip === 3n * GWEI, 'the speed-up');
  await cluster.run('alice', 'cancel-payment', { id: 'order' });
  await cluster.passUntil(() => ledger.pool[0]!.data === '0x', 'the cancellation');
  await assertAgreement(daemons, true);
});

test('a tip is raised only while the estimate exceeds it, and gas only if the node asks for more', async () => {
  const cluster = await PayingDaemons.start(shared);
  const { ledger } = cluster;
  ledger.isAutomatic = false;
  await cluster.pay('alice', 'small');
  await cluster.passUntil(() => ledger.pool.length === 1, 'the transaction');
  const answers = new Map([['eth_maxPriorityFeePerGas', 3n * GWEI]]);
  const stuck = (method: string): Ledger =>
    ({ answer: () => hexOf(answers.get(method)!) }) as unknown as Ledger;
  ledger.divert = (method) => (answers.has(method) ? stuck(method) : undefined);
  await cluster.pass(240_000);
  assert.deepEqual([...new Set(ledger.offered.map(({ tip }) => tip))], [GWEI, 3n * GWEI]);
  ledger.pool = [];
  answers.set('eth_estimateGas', 40_000n);
  ledger.fails = (method) =>
    method === 'eth_sendRawTransaction' && recordsOf(cluster.daemons, 'alice', 'signing').length < 3
      ? new NodeRefusal(-32000, 'intrinsic gas too low', undefined)
      : undefined;
  await cluster.passUntil(() => ledger.pool[0]?.gas === 48_000n, 'more gas', 5_000);
});

test('a hook that refuses an automatic replacement is asked ever more seldom', async () => {
  let refusals = 0;
  const approval: Approval = (request, signal) => {
    if (request.messages[0]!.payment!.replaces === undefined) return always(request, signal);
    refusals += 1;
    return Promise.resolve({ decision: 'rejected', by: 'command', reason: 'no' });
  };
  const cluster = await PayingDaemons.start(shared, { policy: undefined as never, approval });
  cluster.ledger.isAutomatic = false;
  await cluster.pay('alice', 'stuck');
  await cluster.reaches('alice', 'stuck', 'sent');
  cluster.ledger.baseFee *= 4n;
  for (let minutes = 0; minutes < 10; minutes += 2) await cluster.pass(120_000);
  assert.ok(refusals > 0 && refusals <= 12, `${refusals}`);
});
