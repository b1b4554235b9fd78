// Tests the calls that are refused because they could pay an invoice twice, or a file in part.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { OrderParams } from '#src/signer/api/payment-schemas.js';
import type { Payment } from '#src/signer/public-types/payment.js';
import { invoiceIdOf } from '#src/treasury/ids/invoices.js';
import { decisionAt } from '../../support/approvals/people.js';
import { assertAgreement, DaemonsWithKey } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons, paymentsPolicy, RULES } from '../../support/daemons/payments.js';
import { ETHER } from '../../support/network/ledger.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const OTHER = `0x${'36'.repeat(20)}`;
const [TAKEN, DENIED] = [{ code: 'DISAGREEMENT' }, { code: 'REJECTED' }];

/** Up to 1 ETH needs nobody, and up to 10 ETH two approvers. */
const row = (id: string, amount = '2', to = ACME): OrderParams => ({ id, amount, asset: 'ETH', to });

const submit = async (
  cluster: PayingDaemons,
  self: string,
  payments: OrderParams[],
  file?: string,
): Promise<Payment[]> => (await cluster.run(self, 'pay', { payments, file })).payments;

/** Returns the amounts in ether that are on the chain once the daemons have had time to pay. */
async function paidBy(cluster: PayingDaemons): Promise<number[]> {
  await cluster.pass(20_000);
  return cluster.ledger.paid.map(([, wei]) => Number((wei * 10n) / ETHER) / 10).sort();
}

const idsAt = async (cluster: PayingDaemons, self: string): Promise<string[]> =>
  (await cluster.run(self, 'payments', {})).payments.map(({ id }) => id).sort();

test('a call that overlaps a waiting file is refused at every party, and names that file', async () => {
  const cluster = await PayingDaemons.start(shared);
  const [a, b, c] = [row('a', '1'), row('b', '2'), row('c', '3')];
  const [first] = await submit(cluster, 'alice', [a, b, c], 'june.csv');
  await cluster.pay('alice', 'single', '4');
  await cluster.pass(5_000);
  const refusal = { ...TAKEN, message: /june\.csv/ };
  for (const self of ['alice', 'bob']) {
    for (const payments of [
      [a, b],
      [a, b, c, row('d')],
      [a, b, row('d')],
      [a, b, c, row('single', '4')],
    ])
      for (const command of ['pay', 'pay-dry-run'] as const)
        await assert.rejects(cluster.run(self, command, { payments, file: 'june (2).csv' }), refusal);
    await assert.rejects(submit(cluster, self, [a]), refusal);
    await assert.rejects(submit(cluster, self, [row('single', '4'), row('d')]), TAKEN);
  }
  assert.deepEqual(await idsAt(cluster, 'charlie'), ['a', 'b', 'c', 'single']);
  cluster.approve(first!.request!);
  assert.deepEqual(await paidBy(cluster), [1, 2, 3]);
});

test('the same rows in another order and under another name only continue their file', async () => {
  const cluster = await PayingDaemons.start(shared);
  const rows = [row('a', '2'), row('b', '3')];
  const [first] = await submit(cluster, 'alice', rows, 'june.csv');
  await cluster.pass(5_000);
  for (const self of PARTIES)
    for (const { request } of await submit(cluster, self, rows.toReversed(), 'copy.csv'))
      assert.equal(request, first!.request);
  cluster.approve(first!.request!);
  assert.deepEqual(await paidBy(cluster), [2, 3]);
});

test('a file may repeat paid rows beside new ones', async () => {
  const cluster = await PayingDaemons.start(shared);
  const rows = [row('a', '0.1'), row('b', '0.2')];
  await submit(cluster, 'alice', rows, 'june.csv');
  assert.deepEqual(await paidBy(cluster), [0.1, 0.2]);
  await submit(cluster, 'bob', [rows[0]!, row('c', '0.3')], 'june.csv');
  assert.deepEqual(await paidBy(cluster), [0.1, 0.2, 0.3]);
});

test('an invoice that waits or is paid is refused in each other spelling, also after a restart', async () => {
  const cluster = await PayingDaemons.start(shared);
  const { request } = await cluster.pay('alice', 'AB-2041', '2');
  const spellings = [
    'ab-2041',
    'AB 2041',
    'AB/002041',
    'Acme AB-2041',
    'Acme Ltd #AB-2041',
    'INV-AB-2041',
    'invoice ab.2041',
    invoiceIdOf('Acme Ltd', 'AB 2041'),
  ];
  const refusal = { ...TAKEN, message: /"AB-2041"/ };
  const assertRefused = async (self: string): Promise<void> => {
    for (const id of spellings) await assert.rejects(cluster.pay(self, id, '0.5'), refusal, id);
    await assert.rejects(submit(cluster, self, [row('new', '0.1'), row('ab-2041', '0.5')], 'a.csv'), refusal);
    await assert.rejects(cluster.run(self, 'pay-dry-run', { payments: [row('ab-2041')] }), refusal);
    await assert.rejects(cluster.run(self, 'pay', { path: '0/1', payments: [row('AB-2041')] }), TAKEN);
  };
  await cluster.pass(5_000);
  await assertRefused('alice');
  cluster.approve(request!);
  await cluster.reaches('bob', 'AB-2041', 'paid');
  await cluster.kill('bob');
  await cluster.up('bob');
  await assertRefused('bob');
  assert.deepEqual(await paidBy(cluster), [2]);
});

test('two spellings are refused in one file, and one of them in two calls at once', async () => {
  const cluster = await PayingDaemons.start(shared);
  await assert.rejects(submit(cluster, 'alice', [row('inv-88', '0.1'), row('INV-88', '0.1')]), TAKEN);
  const calls = await Promise.allSettled(['007', '7'].map((id) => cluster.pay('alice', id, '0.2')));
  assert.deepEqual(
    calls.flatMap((call) => (call.status === 'rejected' ? call.reason.code : [])),
    ['DISAGREEMENT'],
  );
  assert.deepEqual(await paidBy(cluster), [0.2]);
});

test('another number, or the same number of another payee, is another invoice', async () => {
  const cluster = await PayingDaemons.start(shared);
  const ids = [
    'a-1',
    '1-23',
    '12-3',
    'order#2',
    'order#3',
    ...['甲', '乙'].map((each) => invoiceIdOf('Acme Ltd', each)),
  ];
  await submit(cluster, 'alice', [...ids.map((id) => row(id, '0.1')), row('A-1', '0.1', OTHER)]);
  assert.equal((await paidBy(cluster)).length, ids.length + 1);
});

test("a client is blocked only by payments that it may see, by their exact id, or by Send's number", async () => {
  const cluster = await PayingDaemons.start(shared);
  const { clients } = cluster.daemons.at('alice');
  for (const name of ['erp', 'shop']) clients.add({ name, keys: ['treasury'], may: ['sign'] });
  clients.add({ name: 'books', keys: ['treasury'], may: ['sign', 'read'] });
  const pay = (client: string, id: string, path?: string) =>
    cluster.run('alice', 'pay', { path, payments: [row(id, '0.1')] }, { client });
  await cluster.pay('alice', 'SECRET-1', '0.2');
  await cluster.pay('alice', invoiceIdOf('Acme Ltd', '6601'), '0.3');
  await assert.rejects(pay('books', 'secret-1'), TAKEN);
  await assert.rejects(pay('erp', 'SECRET-1', '0/1'), TAKEN);
  await assert.rejects(pay('erp', '6601'), (error: Error & { code: string }) => {
    assert.doesNotMatch(error.message, /Acme/);
    return error.code === 'DISAGREEMENT';
  });
  await pay('erp', 'secret-1');
  await pay('erp', 'erp-9001');
  await assert.rejects(pay('erp', '9001'), TAKEN);
  await assert.rejects(cluster.pay('alice', invoiceIdOf('Acme Ltd', '9001')), TAKEN);
  await pay('shop', 'shop-9001');
  await pay('books', '9001');
  assert.deepEqual(await paidBy(cluster), [0.1, 0.1, 0.1, 0.1, 0.2, 0.3]);
});

test('a denied payment is refused, is in the audit log, and pays under its id once the rules allow it', async () => {
  const cluster = await PayingDaemons.start(shared, { facts: true });
  await assert.rejects(cluster.pay('alice', 'large', '11'), DENIED);
  await assert.rejects(cluster.get('bob', 'large'), { code: 'USAGE' });
  assert.deepEqual(await idsAt(cluster, 'alice'), []);
  const { requests } = await cluster.run('alice', 'history', { payment: 'large' });
  assert.deepEqual(
    requests.map(({ state }) => state),
    ['rejected'],
  );
  for (const self of PARTIES)
    cluster.daemons.at(self).context.policyApprovals.install(paymentsPolicy([{ ...RULES[0], amount: '11' }]));
  await cluster.pass(5_000);
  await cluster.pay('alice', 'large', '11');
  assert.deepEqual(await paidBy(cluster), [11]);
  await assertAgreement(cluster.daemons, true);
});

test('a file that needs approvers is refused unless one rule allows its total', async () => {
  const cluster = await PayingDaemons.start(shared);
  const rows = [row('a', '4'), row('b', '5'), row('c', '6')];
  await assert.rejects(submit(cluster, 'alice', rows, 'payroll.csv'), DENIED);
  assert.deepEqual(await idsAt(cluster, 'alice'), []);
  cluster.approve((await submit(cluster, 'alice', rows.slice(0, 2), 'payroll.csv'))[0]!.request!);
  assert.deepEqual(await paidBy(cluster), [4, 5]);
});

test('a request moves to other signers once one has been away for a while, unless somebody has approved it', async () => {
  const cluster = await PayingDaemons.start(shared);
  const [open, begun] = [await cluster.pay('alice', 'open', '2'), await cluster.pay('alice', 'begun', '3')];
  const { daemon, context } = cluster.daemons.at('alice');
  const signer = daemon.initiator
    .find(open.request!)!
    .request.facts.quorum!.find((name) => name !== 'alice')!;
  const until = cluster.clock.now().getTime() + 86_400_000;
  context.decisions.decide(
    begun.request!,
    decisionAt(cluster.daemons.at('alice'), 'ann', begun.request!, { until }),
  );
  const requestOf = async (id: string) => (await cluster.get('alice', id)).request;
  await cluster.kill(signer);
  await cluster.pass(15_000);
  assert.equal(await requestOf('open'), open.request);
  await cluster.pass(35_000);
  assert.equal(await requestOf('begun'), begun.request);
  cluster.approve((await requestOf('open'))!, signer === 'bob' ? 'charlie' : 'bob');
  assert.deepEqual(await paidBy(cluster), [2]);
});

/** Rejects the payment `a`, and submits its retry as `pay --retry` does. */
async function retried(cluster: PayingDaemons, amount = '2'): Promise<Payment> {
  cluster.reject((await cluster.pay('alice', 'a', '2')).request!);
  await cluster.reaches('alice', 'a', 'failed');
  return (await cluster.retry('alice', [row('a', amount)]))[0]!;
}

test('an id answers for its retry, also at a party that has missed it', async () => {
  const cluster = await PayingDaemons.start(shared);
  cluster.reject((await cluster.pay('alice', 'a', '2')).request!);
  await cluster.reaches('charlie', 'a', 'failed');
  await cluster.kill('charlie');
  cluster.approve((await cluster.retry('alice', [row('a')]))[0]!.request!);
  await cluster.reaches('alice', 'a', 'paid');
  await cluster.up('charlie');
  assert.notEqual((await cluster.get('charlie', 'a')).state, 'failed');
  await cluster.reaches('charlie', 'a', 'paid');
  for (const self of PARTIES) assert.equal((await cluster.pay(self, 'a', '2')).state, 'paid');
  await assert.rejects(cluster.pay('bob', 'A', '2'), TAKEN);
  assert.deepEqual(await paidBy(cluster), [2]);
});

test('a party that cannot ask a majority does not call an id failed', async () => {
  const cluster = await PayingDaemons.start(shared);
  cluster.reject((await cluster.pay('alice', 'a', '2')).request!);
  await cluster.reaches('charlie', 'a', 'failed');
  for (const self of ['alice', 'bob']) await cluster.kill(self);
  await assert.rejects(cluster.get('charlie', 'a'), { code: 'UNREACHABLE' });
});

test('speeding up and cancelling an id concern its retry', async () => {
  const cluster = await PayingDaemons.start(shared);
  const { request } = await retried(cluster);
  const { payment } = await cluster.run('alice', 'speed-up-payment', { id: 'a' });
  assert.deepEqual([payment.state, payment.request === request], ['waiting', false]);
  assert.equal((await cluster.run('bob', 'cancel-payment', { id: 'a' })).payment.cause, 'cancelled');
  await cluster.pass(10_000);
  assert.deepEqual((await cluster.run('alice', 'payments', { state: 'waiting' })).payments, []);
});

test('a corrected retry does not pass for the payment that has failed', async () => {
  const cluster = await PayingDaemons.start(shared);
  cluster.approve((await retried(cluster, '3')).request!);
  assert.equal((await cluster.reaches('bob', 'a', 'paid')).amount, '3');
  await assert.rejects(cluster.pay('bob', 'a', '2'), TAKEN);
  assert.deepEqual(await paidBy(cluster), [3]);
});
