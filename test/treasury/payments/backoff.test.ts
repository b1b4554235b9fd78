// Counts the calls to the node in a simulated day of each kind of waiting, and checks that the wait still ends.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { backoff, MAX_PAUSE_MILLIS, maxPauseFor } from '#src/core/backoff.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { DaemonsWithKey, nobody } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons } from '../../support/daemons/payments.js';
import { ETHER, GWEI, Ledger } from '../../support/network/ledger.js';
import { TORTURE } from '../../support/torture.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const [MINUTE, HOUR] = [60_000, 3_600_000];
/** After the first hour the pace is constant, so by default the second hour stands for the rest of the day. */
const LATER_HOURS = TORTURE ? 23 : 1;

const start = (): Promise<PayingDaemons> => PayingDaemons.start(shared, { requestTimeoutMillis: 72 * HOUR });

/** Asserts that all three parties together make at most `most` calls in a day. */
async function assertDay(t: TestContext, cluster: PayingDaemons, most: number): Promise<void> {
  const { calls } = cluster.ledger;
  const callsIn = async (hours: number): Promise<number> => {
    calls.length = 0;
    await cluster.passQuickly(hours * HOUR);
    return calls.length;
  };
  const day = (await callsIn(1)) + (23 / LATER_HOURS) * (await callsIn(LATER_HOURS));
  t.diagnostic(`${day} calls`);
  assert.ok(day <= most, `${day} calls, lately ${calls.slice(-30)}`);
}

/** Asserts that the sender reports the payment within `millis`, although nobody asks for it. */
async function assertPaid(cluster: PayingDaemons, id: string, millis: number): Promise<void> {
  const isPaid = (): boolean => cluster.ends.includes(`alice ${id} paid`);
  for (let left = millis; left > 0 && !isPaid(); left -= 5_000) await cluster.pass(5_000);
  if (!isPaid()) assert.fail(JSON.stringify(await cluster.get('alice', id)));
}

async function startUnmined(): Promise<PayingDaemons> {
  const cluster = await start();
  cluster.ledger.isAutomatic = false;
  await cluster.pay('alice', 'invoice');
  await cluster.reaches('alice', 'invoice', 'sent');
  return cluster;
}

/** Returns the daemons with an approved payment, after `change` has happened while it waited for that. */
async function startApproved(change: (ledger: Ledger) => void): Promise<PayingDaemons> {
  const cluster = await start();
  const { request } = await cluster.pay('alice', 'invoice', '5');
  await cluster.pass(5_000);
  change(cluster.ledger);
  cluster.approve(request!);
  return cluster;
}

test('a pause is an eighth of the wait, in whole steps and within its bounds', () => {
  const pauses = [-1, 79_999, 80_000, 800_000, Infinity].map((waited) => backoff(waited, 5_000));
  assert.deepEqual(pauses, [5_000, 5_000, 10_000, 100_000, MAX_PAUSE_MILLIS]);
  assert.deepEqual([1, 40, 5_000].map(maxPauseFor), [5 * MINUTE, 10 * MINUTE, HOUR]);
});

test('a payment that is mined within a minute is noticed in 5 seconds, and its final block in 15', async () => {
  const cluster = await startUnmined();
  await cluster.passQuickly(55_000);
  cluster.ledger.mine();
  await assertPaid(cluster, 'invoice', 5_000);
  await cluster.passQuickly(20 * MINUTE);
  cluster.ledger.finalise();
  await cluster.passQuickly(20_000);
  for (const self of ['alice', 'bob'])
    assert.equal((await cluster.run(self, 'payments', {})).payments[0]!.final, true);
});

test('a stuck payment backs off, also while a caller waits for it', async (t) => {
  const cluster = await startUnmined();
  const { ledger } = cluster;
  ledger.baseFee = 10_000n * GWEI;
  const { service } = cluster.at('alice').context;
  const waiting = (async () => {
    while (ledger.mined.length === 0) await service.run('payment', { id: 'invoice', wait: 50_000 }, nobody());
  })();
  await assertDay(t, cluster, 12_500);
  ledger.baseFee = GWEI;
  ledger.mine();
  await assertPaid(cluster, 'invoice', 65_000);
  await cluster.pass(MINUTE);
  await waiting;
});

test('a payment that the node has forgotten is still sent again after a long wait', async () => {
  const cluster = await startUnmined();
  await cluster.passQuickly(HOUR);
  Object.assign(cluster.ledger, { pool: [], isAutomatic: true });
  await assertPaid(cluster, 'invoice', 7 * MINUTE);
});

test('the wait for a final block backs off', async (t) => {
  const cluster = await startUnmined();
  cluster.ledger.mine();
  await assertDay(t, cluster, 3_500);
  cluster.ledger.finalise();
  await cluster.passQuickly(6 * MINUTE);
  assert.equal((await cluster.run('bob', 'payments', {})).payments[0]!.final, true);
});

test('the wait for approvers backs off, and their approval is acted on at once', async (t) => {
  const cluster = await start();
  const { request } = await cluster.pay('alice', 'invoice', '5');
  await assertDay(t, cluster, 400);
  cluster.approve(request!);
  await assertPaid(cluster, 'invoice', 15_000);
});

for (const [what, field, bad, most] of [
  ['funds', 'funds', { coin: ETHER, token: 0n }, 3_000],
  ['lower fees', 'baseFee', 10_000n * GWEI, 3_000],
  ['a dead node', 'fails', () => Ledger.DOWN, 1_000],
] as const)
  test(`the wait for ${what} backs off`, async (t) => {
    const good = new Ledger()[field];
    const cluster = await startApproved((ledger) => Object.assign(ledger, { [field]: bad }));
    await assertDay(t, cluster, most);
    assert.deepEqual(cluster.ledger.paid, []);
    Object.assign(cluster.ledger, { [field]: good });
    await assertPaid(cluster, 'invoice', 6 * MINUTE);
  });

test('the calls to a node that dies under a sent payment back off', async (t) => {
  const cluster = await startUnmined();
  cluster.ledger.fails = () => Ledger.DOWN;
  await assertDay(t, cluster, 3_500);
  cluster.ledger.fails = () => undefined;
  cluster.ledger.mine();
  await assertPaid(cluster, 'invoice', 65_000);
});

test('a payment behind an unapproved transaction of JSON-RPC backs off, and follows it at once', async (t) => {
  const cluster = await start();
  void (await cluster.toolAt('alice'))({ value: 5n * ETHER });
  await cluster.pass(5_000);
  await cluster.pay('alice', 'invoice');
  await assertDay(t, cluster, 2_500);
  const { requests } = await cluster.run('alice', 'requests', {});
  cluster.approve(requests[0]!.id);
  await assertPaid(cluster, 'invoice', 20_000);
});

test('the wait for the other holders backs off', async (t) => {
  const cluster = await start();
  for (const self of ['bob', 'charlie']) await cluster.kill(self);
  await cluster.pay('alice', 'invoice');
  await assertDay(t, cluster, 3_000);
  await cluster.up('bob');
  await assertPaid(cluster, 'invoice', 30_000);
});

test('the wait for a frozen key backs off', async (t) => {
  const cluster = await start();
  const { request } = await cluster.pay('alice', 'invoice', '5');
  const { freezer } = cluster.daemons.at('alice').context.keys;
  freezer.freeze(cluster.key, new Date());
  cluster.approve(request!);
  await assertDay(t, cluster, 3_000);
  freezer.unfreeze(cluster.key);
  await assertPaid(cluster, 'invoice', 30_000);
});

if (TORTURE)
  test('a file with more stuck payments than an account may have backs off', async (t) => {
    const cluster = await start();
    cluster.ledger.isAutomatic = false;
    const payments = Array.from({ length: 70 }, (_, at) => ({
      id: `p${at}`,
      amount: '0.01',
      asset: 'ETH',
      to: ACME,
    }));
    await cluster.run('alice', 'pay', { payments });
    await cluster.passUntil(() => cluster.ledger.pool.length === 64, 'the transactions');
    cluster.ledger.baseFee = 10_000n * GWEI;
    await assertDay(t, cluster, 35_000);
  });
