// Runs a first sample of seeds of the product simulation, and tests its tools (see test/README.md).
// seeds.test.ts runs more seeds.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterTotals } from '#src/daemon/limits/cluster-totals.js';
import { assertNothingNew, explain, findingsOf } from './findings.js';
import { simulate } from './history.js';
import { overlapReport, overlapsOf } from './overlaps.js';
import { ACTIONS, planOf, SHAPES } from './plan.js';

test('30 seeds show only known violations', async () => {
  for (let seed = 1; seed <= 30; seed += 1) await assertNothingNew(seed);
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
  assert.equal(pairs.size, Object.keys(SHAPES).length * ACTIONS.length);
});

test('finds an injected bug, and shrinks the plan to the payments that exceed the limit', async ({
  mock,
}) => {
  mock.method(ClusterTotals.prototype, 'used', () => 0n);
  for (let seed = 1; seed <= 100; seed += 1) {
    const finding = findingsOf(await simulate(planOf(seed))).find(
      ({ check, known }) => check === 'G7 daily limit' && !known,
    );
    if (finding === undefined) continue;
    const { least, report } = await explain(planOf(seed), finding);
    assert.match(least.steps.map(({ action }) => action).join(), /^pay(,pay){0,2}$/);
    return assert.match(report, /signs [\d.]+ ETH in a day, under a limit of 1 \[NEW\]$/);
  }
  assert.fail('100 seeds have not found it');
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
