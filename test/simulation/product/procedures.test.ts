// Runs the manual's procedures in hand-written plans. The tests check that each procedure has its effect, and
// cover situations that random seeds seldom produce.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Wires } from '../world.js';
import { simulate } from './history.js';
import { holdersOf, sharingOf } from './model/state.js';
import type { Trace } from './model/trace.js';
import { at } from './pinned-plans.js';
import { DAY, type Plan, SECOND, type Step } from './plan.js';

const AT_ONCE = { pause: 0, interruption: undefined };
const APPROVED = { approver: 'ann', approveAfter: 500, isDurable: true };

/**
 * Runs the steps in a 2-of-3 cluster that dave may join, and returns the trace. Asserts that no guarantee is
 * violated and no procedure fails.
 */
async function traceOf(...steps: Step[]): Promise<Trace> {
  const plan: Plan = {
    ...{ seed: 1, shape: '2 of 3', parties: ['alice', 'bob', 'carol', 'dave'], newcomer: 'dave' },
    ...{ dishonest: [], approval: 'policy', hasLargePayments: true, refreshesAllKeys: true },
    ...{ presignatures: 0, hasRealSessions: false, latency: 5, steps },
  };
  const { trace, violations } = await simulate(plan);
  const failures = trace.all('followed').flatMap(({ failure }) => failure ?? []);
  assert.deepEqual([...violations.map(({ check, text }) => `${check}: ${text}`), ...failures], []);
  return trace;
}

const holdersIn = (trace: Trace): string[] => holdersOf(sharingOf(trace, 'treasury')!.policy);

test('a new party learns of the suspensions issued by a removed party, and of their liftings', async () => {
  const trace = await traceOf(
    at(0, 'carol', { action: 'suspend', approver: 'bea', by: undefined }),
    at(2, 'carol', { action: 'reinstate', choice: 0, isHere: true }),
    at(4, 'carol', { action: 'suspend', approver: 'ann', by: undefined }),
    at(6, 'carol', { action: 'remove-party', ...AT_ONCE }),
    at(60, 'alice', { action: 'add-party', ...AT_ONCE }),
  );
  assert.deepEqual(holdersIn(trace), ['alice', 'bob', 'dave']);
  assert.deepEqual(trace.last('status', { party: 'dave' })!.unrestricted.toSorted(), [
    'bea',
    'cleo',
    'releases',
    'treasury',
  ]);
  assert.deepEqual(trace.last('reinstated', { party: 'alice', approver: 'bea' })!.uncounted, []);
});

test('a party can be added while one of three is down', async () => {
  const trace = await traceOf(
    at(0, 'carol', { action: 'kill', millis: 40 * SECOND }),
    at(2, 'alice', { action: 'add-party', ...AT_ONCE, pause: 2 * SECOND }),
  );
  const changed = trace.all('policy', { party: 'dave' }).find(({ file }) => 'dave' in file.consoles);
  assert.ok(
    changed!.n < trace.last('started', { party: 'carol' })!.n,
    'the console is added before carol is back',
  );
  assert.deepEqual(holdersIn(trace), ['alice', 'bob', 'carol', 'dave']);
});

test('a key with a holder that has left the cluster file does not block the refresh of other keys', async () => {
  const trace = await traceOf(
    at(0, 'carol', { action: 'remove-party', pause: 0, interruption: { after: 2, millis: 70 * SECOND } }),
    at(20, 'alice', { action: 'keygen', ...APPROVED, curve: 'Ed25519' }),
    at(120, 'alice', { action: 'refresh-all', ...APPROVED }),
  );
  const created = trace.all('key', { party: 'alice', epoch: 0 }).at(-1)!;
  assert.deepEqual(holdersOf(created.policy), ['alice', 'bob', 'carol']);
  assert.deepEqual([holdersIn(trace), sharingOf(trace, 'treasury')!.epoch], [['alice', 'bob'], 2]);
});

for (const [hasNewKey, what, missing] of [
  [false, 'a renewal of its certificate', [[]]],
  [true, 'a change of its key', [['alice'], ['bob'], []]],
] as const)
  test(`a party signs after each step of ${what}, with two days between the steps`, async () => {
    const days = [1, 3, 5, 7].slice(0, missing.length + 1);
    const trace = await traceOf(
      at(0, 'carol', { action: 'renew-certificate', hasNewKey, pause: 2 * DAY, interruption: undefined }),
      ...days.map((day) =>
        at((day * DAY) / SECOND, 'carol', { action: 'sign-text', ...APPROVED, key: 'releases' }),
      ),
    );
    assert.deepEqual(
      trace.all('renewing').map((step) => step.missing),
      missing,
    );
    assert.deepEqual(
      trace
        .all('answered')
        .slice(0, days.length)
        .map(({ end }) => end),
      days.map(() => 'done'),
    );
  });

const LOCKED = { action: 'lock-key', millis: 100 * SECOND, by: undefined } as const;

test('a locked key stays out after a restart and a renewal, while the others sign', async (t) => {
  const steps = [
    at(0, 'carol', LOCKED),
    at(2, 'alice', { action: 'kill', millis: SECOND }),
    at(10, 'carol', { action: 'renew-certificate', hasNewKey: false, ...AT_ONCE }),
    at(20, 'alice', { action: 'sign-text', ...APPROVED, key: 'releases' }),
  ];
  const trace = await traceOf(...steps);
  const { n } = trace.all('key-lock', { isLocked: false })[0]!;
  assert.deepEqual(trace.last('signing', { party: 'alice' }, n)!.quorum, ['alice', 'bob']);
  assert.ok(trace.all('admitted', { party: 'alice', peer: 'carol' })[0]!.n > n);
  t.mock.method(Wires.prototype, 'enforce', () => {});
  await assert.rejects(traceOf(...steps), /G5 locked key/);
});

test('a replacement with a new key connects while the lost key is locked', async () => {
  const trace = await traceOf(
    at(0, 'carol', LOCKED),
    at(2, 'carol', { action: 'lose-and-restore', millis: SECOND, hasNewCa: false }),
  );
  const { n } = trace.all('key-lock', { isLocked: false })[0]!;
  for (const party of ['alice', 'bob'])
    assert.equal(trace.last('link', { party, peer: 'carol' }, n)!.isUp, true);
});

test("an operator's freeze and suspension are restored after losing both the machine and the CA key", async () => {
  const trace = await traceOf(
    at(0, 'alice', { action: 'freeze', key: 'treasury', by: undefined }),
    at(0, 'alice', { action: 'suspend', approver: 'ann', by: undefined }),
    at(5, 'alice', { action: 'lose-and-restore', millis: SECOND, hasNewCa: true }),
  );
  assert.deepEqual(trace.last('status', { party: 'alice' })!.unrestricted, ['bea', 'cleo', 'releases']);
});

test('a party that is recovered with stale settings refuses to refresh and to back up', async () => {
  const trace = await traceOf(
    at(0, 'alice', { action: 'replace-recovery-key', ...AT_ONCE }),
    at(30, 'alice', { action: 'lose-and-restore-stale', millis: SECOND, ...AT_ONCE, stale: ['settings'] }),
    at(60, 'bob', { action: 'refresh', ...APPROVED, isDurable: false, key: 'treasury' }),
  );
  assert.equal(trace.all('answered', { party: 'bob' })[0]!.end, 'failed');
  assert.ok(trace.last('backed-up', { party: 'alice' })!.n < trace.last('lost')!.n);
});

test('recovering from the newest backups stops the use of a replaced recovery key from stale copies', async () => {
  const trace = await traceOf(
    at(0, 'alice', { action: 'replace-recovery-key', ...AT_ONCE }),
    at(30, 'alice', {
      action: 'lose-and-restore-stale',
      millis: SECOND,
      ...AT_ONCE,
      stale: ['settings', 'backups'],
    }),
  );
  const [stale, newest] = trace.all('recovered');
  assert.deepEqual([stale!.recoveryKey, newest!.recoveryKey], [0, 1]);
  assert.ok(trace.last('backed-up', { party: 'alice', recoveryKey: 0 })!.n < newest!.n);
});

test('backups are pruned only while the copies are current, and what is left recovers all machines', async () => {
  const refresh = { action: 'refresh', ...APPROVED, key: 'treasury' } as const;
  const trace = await traceOf(
    at(0, 'bob', refresh),
    // The copies are made at once. Alice prunes before the next refresh, and the others after it.
    at(20, 'alice', { action: 'prune-backups', pause: 0, interruption: { after: 5, millis: 30 * SECOND } }),
    at(30, 'bob', refresh),
    at(60, 'bob', { action: 'prune-backups', ...AT_ONCE }),
    at(70, 'alice', { action: 'lose-all', millis: SECOND, onlyQuorum: true }),
  );
  assert.deepEqual(
    trace.all('pruned').map(({ party, epoch }) => `${party} ${epoch}`),
    ['alice 0', 'bob 0', 'bob 1', 'carol 0', 'carol 1', 'alice 1'],
  );
  assert.equal(trace.all('pruned', {}, trace.last('step', { action: 'prune-backups' })!.n).length, 1);
});

test('the backup folders alone bring back the newest rules, the freezes and the suspensions', async () => {
  const trace = await traceOf(
    at(0, 'alice', { action: 'readd-approver', ...AT_ONCE, approver: 'cleo' }),
    at(40, 'alice', { action: 'freeze', key: 'treasury', by: undefined }),
    at(40, 'bob', { action: 'freeze', key: 'releases', by: 'bea' }),
    at(40, 'carol', { action: 'suspend', approver: 'ann', by: undefined }),
    at(50, 'alice', { action: 'lose-all', millis: SECOND, onlyQuorum: true }),
  );
  const { hash } = trace.last('policy', {}, trace.all('lost')[0]!.n)!;
  assert.notEqual(hash, trace.all('policy')[0]!.hash);
  assert.deepEqual(
    trace.all('configured').map(({ policy }) => policy),
    [hash, hash],
  );
  assert.deepEqual(trace.last('status', { party: 'alice' })!.unrestricted, ['bea', 'cleo']);
});

const OUTAGES: Readonly<Record<string, (seconds: number) => Step[]>> = {
  'no outage': () => [],
  'the proposer is away when the other change takes effect': () => [
    at(1, 'bob', { action: 'kill', millis: 30 * SECOND }),
  ],
  'the proposer is killed as its proposal ends': (seconds) => [
    at(seconds, 'bob', { action: 'kill', millis: 5 * SECOND }),
  ],
  'the peers are killed as the proposal ends': (seconds) => [
    at(seconds, 'alice', { action: 'kill', millis: 40 * SECOND }),
    at(seconds, 'carol', { action: 'kill', millis: 40 * SECOND }),
  ],
};

for (const [outage, stepsAt] of Object.entries(OUTAGES))
  test(`an overtaken edit is proposed again, once: ${outage}`, async () => {
    for (const seconds of stepsAt(0)[0]?.at === 0 ? [3.02, 3.05, 3.08, 3.11, 3.2] : [0]) {
      const trace = await traceOf(
        at(0, 'bob', {
          action: 'change-policy',
          edit: 'add a supplier',
          ...APPROVED,
          approveAfter: undefined,
        }),
        at(0.5, 'alice', { action: 'change-policy', edit: 'list a token', ...APPROVED, approveAfter: 2_500 }),
        ...stepsAt(seconds),
      );
      const [first, last] = [trace.all('policy')[0]!.file, trace.last('policy', { party: 'bob' })!.file];
      assert.equal(last.lists.payees.length, first.lists.payees.length + 1, `at ${seconds} s`);
      assert.ok(trace.all('requested', { party: 'bob', operation: 'approvals' }).length <= 2);
    }
  });

test('an edit that was rejected before it was overtaken is not proposed again', async () => {
  const trace = await traceOf(
    at(0, 'bob', { action: 'change-policy', edit: 'add a supplier', ...APPROVED, approveAfter: undefined }),
    at(1, 'bob', { action: 'kill', millis: 30 * SECOND }),
    at(2, 'alice', { action: 'reject', approver: 'ann', choice: 0 }),
    at(4, 'alice', { action: 'change-policy', edit: 'list a token', ...APPROVED }),
  );
  const [first, last] = [trace.all('policy')[0]!.file, trace.last('policy', { party: 'bob' })!.file];
  assert.notDeepEqual(last, first);
  assert.deepEqual(last.lists, first.lists);
});
