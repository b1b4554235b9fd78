// Tests how running daemons go on with the converted payments of versions 0.5 and 0.6.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { OrderParams } from '#src/signer/api/payment-schemas.js';
import { nameOf, type Order } from '#src/signer/daemon/extension/claim.js';
import type { Payment, PaymentCause } from '#src/signer/public-types/payment.js';
import { claimsOf } from '#src/treasury/claims/claims.js';
import { jobSchema } from '#src/treasury/payments/jobs.js';
import { DaemonsWithKey } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons, paymentsPolicy, RULES } from '../../support/daemons/payments.js';
import { convertRowsAt, rawTable } from '../../support/storage/old-rows.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const PETTY = { ...RULES[1], amount: '1.5' };
const PAYROLL = { ...RULES[1], name: 'payroll', amount: '6', approvals: 2 };

const start = (...rules: object[]): Promise<PayingDaemons> =>
  PayingDaemons.start(shared, { policy: paymentsPolicy(rules), facts: true });

const row = (id: string, amount: string): OrderParams => ({ id, amount, asset: 'USDC', to: ACME });

const orderAt = (cluster: PayingDaemons, self: string, id: string): Order =>
  claimsOf(cluster.daemons.at(self).daemon).store.get(nameOf({ key: cluster.key, path: '', id }))!.order;

function storeJobAtBob(cluster: PayingDaemons, order: Order, fields: object): void {
  const job = { order, owner: '', since: order.since, call: 'call', ...fields };
  rawTable(cluster.daemons.at('bob').context.journal, 'payment jobs').put(nameOf(order), job);
}

/** Removes what versions before 0.7 did not store, from the claims and the jobs of all parties. */
function makeOld(cluster: PayingDaemons, ...ids: string[]): void {
  for (const self of PARTIES) {
    const { context, daemon } = cluster.daemons.at(self);
    const { store } = claimsOf(daemon);
    const jobs = context.journal.table('payment jobs', jobSchema);
    for (const id of ids) {
      const order = { ...orderAt(cluster, self, id), call: undefined, asked: undefined };
      const name = nameOf(order);
      store.put({ ...store.get(name)!, order }, 'alice');
      if (jobs.has(name)) jobs.put(name, { ...jobs.get(name)!, order });
    }
  }
}

/** Converts the rows of all parties, stops them, and starts those of `restarted`. */
async function upgrade(cluster: PayingDaemons, restarted = PARTIES): Promise<void> {
  for (const self of PARTIES) convertRowsAt(cluster.daemons.at(self).context);
  await Promise.all(PARTIES.map((self) => cluster.daemons.at(self).context.synced()));
  for (const self of PARTIES) await cluster.kill(self);
  for (const self of restarted) await cluster.up(self);
}

async function has(cluster: PayingDaemons, self: string, id: string, cause: PaymentCause): Promise<Payment> {
  const isReached = async (): Promise<boolean> => (await cluster.get(self, id)).cause === cause;
  await cluster.passUntil(isReached, () => `${id}: ${cause}`, 5_000);
  return await cluster.get(self, id);
}

test("a stored job without a sum gets its claim's, and one that has waited in 0.5 is never automatic", async () => {
  for (const isOld of [false, true]) {
    const cluster = await start(PETTY, PAYROLL);
    await cluster.run('alice', 'pay', { payments: [row('first', '1'), row('second', '1')] });
    const id = isOld ? 'old' : 'first';
    const order = { ...orderAt(cluster, 'bob', 'first'), id, sum: undefined, asked: undefined };
    storeJobAtBob(cluster, order, { needsApprovers: isOld || undefined });
    await upgrade(cluster, ['bob', 'charlie']);
    await cluster.pass(45_000);
    assert.equal((await cluster.get('bob', id)).cause, 'approval');
    assert.deepEqual(cluster.ledger.offered, []);
  }
});

test('a row that 0.6 has held for approvers after the failure of another is not paid without them', async () => {
  const cluster = await start(PETTY);
  await cluster.run('alice', 'pay', { payments: [row('paid', '1')] });
  await cluster.reaches('bob', 'paid', 'paid');
  const order = { ...orderAt(cluster, 'bob', 'paid'), id: 'held', call: undefined };
  storeJobAtBob(cluster, order, { state: { is: 'new' }, needsApprovers: true, isWithdrawn: true });
  await upgrade(cluster);
  assert.equal((await has(cluster, 'bob', 'held', 'denied')).state, 'failed');
});

test('a waiting row of 0.6 is not paid by a rule without approvers that comes after the upgrade', async () => {
  const cluster = await start(PAYROLL);
  await cluster.run('alice', 'pay', { payments: [row('waiting', '1')] });
  await cluster.pass(5_000);
  makeOld(cluster, 'waiting');
  await upgrade(cluster);
  for (const self of PARTIES)
    cluster.daemons.at(self).context.policyApprovals.install(paymentsPolicy([PETTY]));
  assert.equal((await has(cluster, 'alice', 'waiting', 'denied')).state, 'failed');
  assert.deepEqual(cluster.ledger.offered, []);
});

test('a rejected correction ends a first version that 0.6 has stored, although its party is down', async () => {
  const cluster = await start(PETTY, PAYROLL);
  const file = 'june.csv';
  await cluster.run('alice', 'pay', { payments: [row('kept', '3'), row('wrong', '2')], file });
  await cluster.pass(5_000);
  makeOld(cluster, 'kept', 'wrong');
  await upgrade(cluster);
  await cluster.run('charlie', 'pay', { payments: [row('kept', '3'), row('right', '2')], file });
  const { request } = await has(cluster, 'charlie', 'right', 'approval');
  assert.deepEqual(orderAt(cluster, 'bob', 'right').repeats, [orderAt(cluster, 'bob', 'wrong').file!.id]);
  await cluster.kill('charlie');
  cluster.reject(request!, 'bob');
  for (const id of ['kept', 'wrong']) await has(cluster, 'alice', id, 'file-rejected');
  for (const id of ['kept', 'wrong']) await cluster.reaches('alice', id, 'failed');
  assert.deepEqual(cluster.ledger.offered, []);
});
