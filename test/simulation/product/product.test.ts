// Runs a first sample of seeds of the product simulation, and tests its tools (see test/README.md).
// seeds.test.ts runs more seeds.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Reminders } from '#src/apps/endpoints/notifications/reminders.js';
import { LimitExchange } from '#src/signer/daemon/limits/limit-exchange.js';
import { StoredReports } from '#src/signer/daemon/limits/stored-reports.js';
import { RequestEnds } from '#src/signer/daemon/requests/ends.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { assertNothingNew, explain, findingsOf } from './findings.js';
import { simulate } from './history.js';
import { overlapReport, overlapsOf } from './overlaps.js';
import { at, burst, TWO_OF_THREE } from './pinned-plans.js';
import { ACTIONS, planOf, SHAPES } from './plan.js';

test('3 seeds show only known violations', async () => {
  for (let seed = 1; seed <= 3; seed += 1) await assertNothingNew(seed);
});

test('the same seed gives the same history', async () => {
  for (const hasRealSessions of [false, true]) {
    const plan = { ...planOf(3), hasRealSessions };
    const { log } = await simulate(plan, { told: true });
    assert.ok(log.length > 100);
    assert.deepEqual((await simulate(plan, { told: true })).log, log);
  }
});

test('seeds use every action with every signing policy', () => {
  const plans = Array.from({ length: 1_000 }, (_, i) => planOf(i + 1));
  const pairs = new Set(plans.flatMap(({ shape, steps }) => steps.map(({ action }) => `${shape} ${action}`)));
  // Only the seeds about backups have 2 of 2.
  assert.equal(pairs.size, (Object.keys(SHAPES).length - 1) * ACTIONS.length);
});

test('finds that each party has its own limit, and shrinks the plan to the payments that exceed it', async ({
  mock,
}) => {
  mock.getter(StoredReports.prototype, 'all', () => []);
  mock.getter(LimitExchange.prototype, 'reports', () => []);
  const payments = burst(5, [5, 5, 5], { spacing: 3_000 });
  const plan = { ...TWO_OF_THREE, steps: [at(0, 'bob', { action: 'restart', millis: 200 }), payments] };
  const [finding] = findingsOf(await simulate(plan));
  const { least, report } = await explain(plan, finding!);
  assert.deepEqual(least.steps, [payments]);
  assert.match(report, /the cluster signs 1.5 ETH in a day, under a limit of 1 ETH \[NEW\]$/);
});

test('finds a chat that reports a signed payment as failed', async ({ mock }) => {
  const plan = { ...TWO_OF_THREE, steps: [burst(5, [30], { approveAfter: 4_000, namesQuorums: false })] };
  const found = async (): Promise<string> =>
    findingsOf(await simulate(plan))
      .map(({ text }) => text)
      .join();
  const { recording } = RequestEnds.prototype;
  mock.method(RequestEnds.prototype, 'recording', function (this: RequestEnds, record: AuditEvent) {
    recording.call(
      this,
      record.event === 'done' ? { ...record, event: 'failed', code: 'X', reason: '' } : record,
    );
  });
  assert.match(await found(), /the last word of \w+ on sign \w+ is "failed", although it took effect/);
});

test('finds a chat that reminds of a request that has ended', async ({ mock }) => {
  const plan = { ...TWO_OF_THREE, steps: [burst(5, [30], { approveAfter: 4_000, namesQuorums: false })] };
  const { waits } = Reminders.prototype;
  mock.method(
    Reminders.prototype,
    'waits',
    function (this: Reminders, ...[request]: Parameters<typeof waits>) {
      waits.call(this, request, new AbortController(), true);
    },
  );
  assert.match(
    findingsOf(await simulate(plan))
      .map(({ text }) => text)
      .join(),
    /a reminder of .* which has ended/,
  );
});

test('a daemon that exits while it records a rejection sends no reminder', () => assertNothingNew(5_920_328));

test('a change that has reached a restarted party is not posted as waiting when its request comes again', async () => {
  const change = { action: 'change-policy', approver: 'ann', approveAfter: 1_000, isDurable: true } as const;
  const { violations, trace } = await simulate({
    ...TWO_OF_THREE,
    ...{ seed: 403_336, latency: 40 },
    steps: [
      { ...at(0, 'alice', { action: 'crash', millis: 200, writes: 2, isAfter: false }), afterMessages: 21 },
      at(0.3, 'bob', { ...change, edit: 'halve the limit' }),
    ],
  });
  const posts = trace.all('posted', { party: 'alice', id: trace.all('requested')[0]!.id });
  assert.deepEqual([violations, posts.map(({ event }) => event)], [[], ['waiting', 'done']]);
});

test('the report counts overlapping actions, and names the pairs that never overlap', () => {
  const overlaps = overlapsOf([
    { action: 'pay', from: 0, until: 5 },
    { action: 'kill', from: 4, until: 8 },
    { action: 'refresh', from: 6, until: 7 },
  ]);
  assert.deepEqual(overlaps, ['kill + pay', 'kill + refresh']);
  const report = overlapReport(new Map(overlaps.map((pair) => [pair, 7])));
  assert.match(report.find((line) => / kill {2}/.test(line))!, /kill +7( +\.)+ +7( +\.)+$/);
  assert.match(report.at(-1)!, /^2 of \d+ pairs .* pay \+ repeat, .* the other dots$/);
});

test('the refusal of a request ends no other request of its session', () => assertNothingNew(700_429));

test('a new holder recovers beside one whose backup is from before it joined', () =>
  assertNothingNew(889_154));

test('a record shows no gap once a new transaction has taken the nonce', () => assertNothingNew(820_391));

test('`status` leads two parties that began with old copies to the current shares', () =>
  assertNothingNew(701_978));

test('`status` leads a party that began with an old copy to trust the only other holder', () =>
  assertNothingNew(843_022));

test('a refused small payment lends its rule to no large one with its nonce', () =>
  assertNothingNew(842_173));

test('a party that has missed a policy change denies nothing if it first meets a recovered peer', () =>
  assertNothingNew(871_466));

test("a speed-up under another rule adds only the fee's increase to that rule", () =>
  assertNothingNew(840_463));

test('the chat hears of the end of a durable request that a crash has kept out of the audit log', () =>
  assertNothingNew(874_193));

test('a party that has left all keys may be lost before its next key vouches for its rules', () =>
  assertNothingNew(873_978));
