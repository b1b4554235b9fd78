// Presses on limits in hand-written plans. Each plan must keep all guarantees, and must break one if the
// corresponding part of the product is switched off.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ClusterLimits } from '#src/signer/daemon/limits/cluster-limits.js';
import { ClusterTotals } from '#src/signer/daemon/limits/cluster-totals.js';
import { ReportKeeper } from '#src/signer/daemon/limits/report-keeper.js';
import { simulate } from './history.js';
import type { Violation } from './model/guarantees.js';
import { signedPayments } from './model/limit-state.js';
import type { Trace } from './model/trace.js';
import { at, burst, FEE_BUMP, pay, TWO_OF_THREE } from './pinned-plans.js';
import { MINUTE, type Plan, SECOND, type Step } from './plan.js';

const LIMITED: Omit<Plan, 'steps'> = { ...TWO_OF_THREE, hasLargePayments: false, latency: 40 };

/** Returns the plan's trace, after asserting that it has no violation. */
async function traceOf(plan: Plan): Promise<Trace> {
  const { trace, violations } = await simulate(plan);
  assert.deepEqual(
    violations.map(({ check, text }) => `${check}: ${text}`),
    [],
  );
  return trace;
}

async function assertFinds(t: TestContext, check: Violation['check'], plan: Plan): Promise<void> {
  const checks = (await simulate(plan)).violations.map((each) => each.check);
  assert.ok(checks.includes(check), `found only: ${checks}`);
  t.mock.restoreAll();
}

/** Describes the payments that were signed before the run's final phase. */
const paymentsIn = (trace: Trace): string[] =>
  signedPayments(trace)
    .filter(({ request }) => request.n < trace.all('status')[0]!.n)
    .map(({ message, gates }) => `${message.amount / 10} by ${gates[0]!.quorum}`);

test('of two concurrent payments by quorums that do not meet, one is signed', async (t) => {
  const parties = ['alice', 'bob', 'carol', 'dave'];
  const plan: Plan = { ...LIMITED, shape: '2 of 4', parties, steps: [burst(0, [6, 6], { first: 2 })] };
  const trace = await traceOf(plan);
  assert.deepEqual(
    trace
      .all('called')
      .slice(0, 2)
      .flatMap(({ quorum }) => quorum)
      .sort(),
    parties,
  );
  assert.equal(paymentsIn(trace).length, 1);
  const { used } = ClusterTotals.prototype;
  t.mock.method(
    ClusterTotals.prototype,
    'used',
    function (this: ClusterTotals, ...[policy, key, time, options]: Parameters<typeof used>) {
      return used.call(this, policy, key, time, { ...options, reserved: undefined });
    },
  );
  await assertFinds(t, 'G7 limit of the cluster', plan);
});

test('a monthly limit is free again when the month ends in its zone', async () => {
  const trace = await traceOf({
    ...LIMITED,
    limits: { perMonth: '1', monthZone: 'Asia/Kathmandu' },
    monthEndsAt: 20 * SECOND,
    steps: [burst(0, [5, 5, 5], { spacing: 3 * SECOND }), burst(21, [5, 5, 5], { spacing: 3 * SECOND })],
  });
  assert.equal(paymentsIn(trace).length, 4);
});

test('a denial names the author of a false report, and ignoring that party frees the limit', async (t) => {
  const plan: Plan = {
    ...LIMITED,
    dishonest: ['carol'],
    steps: [
      at(0, 'carol', { action: 'misreport', how: 'too much', millis: MINUTE }),
      burst(2, [5], { first: 2 }),
      at(20, 'alice', { action: 'ignore-totals', pause: 0, interruption: undefined }),
      burst(30, [5], { first: 2 }),
    ],
  };
  const trace = await traceOf(plan);
  assert.match(
    trace.all('denied')[0]!.reason,
    /Over today's limit: 0 ETH left \(of the total, carol reports 4/,
  );
  assert.deepEqual(paymentsIn(trace), ['0.5 by alice,bob']);
  t.mock.method(ClusterLimits.prototype, 'ignore', () => {});
  await assertFinds(t, 'G8 fitting payment', plan);
  const { describe } = ClusterTotals.prototype;
  t.mock.method(
    ClusterTotals.prototype,
    'describe',
    function (this: ClusterTotals, ...asked: Parameters<typeof describe>) {
      return { ...describe.apply(this, asked), quorums: [] };
    },
  );
  await assertFinds(t, 'G8 false report', plan);
});

test('the false report of a party that has left can still be ignored', async () => {
  const trace = await traceOf({
    ...LIMITED,
    dishonest: ['carol'],
    steps: [
      at(0, 'carol', { action: 'misreport', how: 'too much', millis: MINUTE }),
      at(20, 'carol', { action: 'remove-party', pause: 0, interruption: undefined }),
      pay('bob', 55 * SECOND, { amount: 4 }),
      at(60, 'alice', { action: 'ignore-totals', pause: 0, interruption: undefined }),
      pay('bob', 70 * SECOND, { amount: 5 }),
    ],
  });
  assert.ok(trace.last('left')!.n < trace.all('ignores')[0]!.n);
  assert.deepEqual(paymentsIn(trace), ['0.5 by alice,bob']);
});

test('a monthly limit stays used when all machines are replaced in turn, twice', async () => {
  const replacements = [...LIMITED.parties, ...LIMITED.parties].map((party, i) =>
    at(20 + 30 * i, party, { action: 'lose-and-restore', millis: SECOND, hasNewCa: i === 1 }),
  );
  const trace = await traceOf({
    ...LIMITED,
    limits: { perMonth: '1' },
    steps: [burst(0, [6]), ...replacements, burst(220, [6])],
  });
  assert.equal(trace.all('lost').length, 6);
  assert.equal(paymentsIn(trace).length, 1);
});

test('a budget holds across rules and quorums, and counts a payment from before it was added and renamed', async (t) => {
  const rename = { action: 'change-policy', approver: 'ann', approveAfter: 500, isDurable: true } as const;
  const plan: Plan = {
    ...LIMITED,
    hasLargePayments: true,
    budget: { perDay: '3.5', isLate: true },
    steps: [
      burst(0, [30], { approveAfter: 500 }),
      at(5, 'bob', { ...rename, edit: 'add the budget' }),
      at(10, 'bob', { ...rename, edit: 'rename the budget' }),
      burst(20, [4, 4], { first: 1 }),
    ],
  };
  const trace = await traceOf(plan);
  assert.deepEqual(paymentsIn(trace).map(Number.parseFloat), [3, 0.4]);
  assert.match(trace.all('denied')[0]!.reason, /Over today's budget "new ether": 0.1 ETH left/);
  const { used } = ClusterTotals.prototype;
  t.mock.method(
    ClusterTotals.prototype,
    'used',
    function (this: ClusterTotals, ...asked: Parameters<typeof used>) {
      return asked[1].sum === 'budget' ? 0n : used.apply(this, asked);
    },
  );
  await assertFinds(t, 'G7 budget', plan);
});

test('an approved row waits for a used-up budget, and is paid when that is removed', async () => {
  const invoice = (seconds: number, approveAfter: number): Step =>
    at(seconds, 'alice', { action: 'invoice', amount: 30, count: 1, approveAfter, repeats: [] });
  const trace = await traceOf({
    ...TWO_OF_THREE,
    paysInvoices: true,
    budget: { perDay: '4', isLate: false },
    steps: [invoice(0, 10 * SECOND), invoice(2, 500)],
  });
  assert.match(trace.all('still waiting')[0]!.reason, /^waits for a limit: Over today's budget/);
  assert.deepEqual([...new Set(trace.all('closed books').map(({ state }) => state))], ['paid']);
});

test('a fee bump by another quorum adds no amount', async () => {
  assert.deepEqual(paymentsIn(await traceOf(FEE_BUMP)), ['0.6 by alice,bob', '0.6 by alice,carol']);
});

test('a recovered party knows the total, and an old copy is noticed', async (t) => {
  const plan: Plan = {
    ...LIMITED,
    seed: 2,
    limits: { perDay: '1' },
    steps: [
      burst(0, [3, 3]),
      at(5, 'carol', { action: 'lose-and-restore', millis: SECOND, hasNewCa: false }),
    ],
  };
  const trace = await traceOf(plan);
  assert.deepEqual(
    trace.all('figure').map(({ used }) => used),
    [10, 10, 10, 0, 0, 0],
  );
  t.mock.method(ReportKeeper.prototype, 'relayed', () => 'ignored');
  await assertFinds(t, 'G8 old copy', plan);
});
