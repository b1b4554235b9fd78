// Runs seeds of the product simulation that pay through JSON-RPC, and checks that the simulation finds bugs
// that are deliberately injected into the outbox.
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { NonceTable } from '#src/treasury/ethereum/nonce-table.js';
import { RetryDetector } from '#src/treasury/ethereum/retries.js';
import { NodeRateLimit } from '#src/treasury/nodes/rate-limit.js';
import { either, TORTURE } from '../../../support/torture.js';
import { describeFinding, findingsOf } from '../findings.js';
import { type History, simulate } from '../history.js';
import type { Violation } from '../model/guarantees.js';
import { paymentsMade } from '../model/payment-state.js';
import {
  failedRead,
  NONCE_GAP,
  ORPHANED_BLOCK,
  RETRY_WITHOUT_ACCOUNT,
  TOOLS_NONCES,
} from '../pinned-plans.js';
import { type Plan, planOf, type Step } from '../plan.js';
import { CALLER_DRAWS, NODE_DRAWS } from './draws.js';

/**
 * The seed at which the search for a rare run starts, keyed by action or check. Each of these seeds produces
 * the wanted run, so the search ends immediately. If the generation of plans changes, the search continues
 * from here and takes minutes. In that case, enter the seed that it finds.
 */
const FIRST_SEED: Partial<Record<string, number>> = {
  send: 5,
  'speed-up': 19,
  'cancel-by-nonce': 18,
  withdraw: 17,
  'lag-node': 22,
  forget: 29,
  refuse: 19,
  throttle: 21,
  'break-node': 14,
  reorganise: 33,
  replaced: 60,
  'G6 paid once': 257,
  'G6 displacement': 74,
  'G8 rate limit': 21,
};

/**
 * Returns the first run that satisfies `isWanted`. To save time, only plans with a step that satisfies `fits`
 * are simulated.
 */
async function firstHistory(
  fits: (step: Step, plan: Plan) => boolean,
  isWanted: (history: History) => boolean,
  first = 1,
): Promise<History> {
  for (let seed = first; seed < first + 2_000; seed += 1) {
    const plan = planOf(seed);
    if (!plan.steps.some((step) => fits(step, plan))) continue;
    const history = await simulate(plan);
    if (isWanted(history)) return history;
  }
  return assert.fail('2,000 seeds have no such history');
}

describe('the guarantees hold when a payment overlaps with', () => {
  // Random seeds seldom have a nonce gap, so `close-gap` has a plan of its own.
  const actions = Object.keys({ ...CALLER_DRAWS, ...NODE_DRAWS }).filter((each) => each !== 'close-gap');
  for (const action of either(['speed-up', 'lag-node', 'reorganise'], actions))
    test(action, async (t) => {
      const history = await firstHistory(
        (step) => step.action === action,
        ({ overlaps, trace }) =>
          overlaps.includes([action, 'send'].sort().join(' + ')) && trace.last('mined') !== undefined,
        FIRST_SEED[action],
      );
      t.diagnostic(`found with seed ${history.plan.seed}`);
      assert.deepEqual(findingsOf(history).map(describeFinding), [], `seed ${history.plan.seed}`);
    });
});

test('the guarantees hold when a caller closes a nonce gap', async () => {
  const history = await simulate(NONCE_GAP);
  assert.deepEqual(findingsOf(history).map(describeFinding), []);
  assert.deepEqual([history.trace.all('ordered').length, history.trace.all('mined').length], [3, 2]);
});

test('the records agree with the chain although a node is stuck on an orphaned block', async () => {
  for (const seed of [1, 3]) {
    const history = await simulate({ ...ORPHANED_BLOCK, seed });
    assert.deepEqual(findingsOf(history).map(describeFinding), []);
    assert.equal(new Set(history.trace.all('mined').map(({ hash }) => hash)).size, 2);
  }
});

for (const [name, plan] of Object.entries(TOOLS_NONCES))
  test(`the guarantees hold for ${name}`, async () => {
    // The seed decides the races between the callers. Try seeds until a caller retries.
    for (let seed = 1; seed <= 20; seed += 1) {
      const history = await simulate({ ...plan, seed });
      assert.deepEqual(findingsOf(history).map(describeFinding), []);
      if (history.trace.all('ordered').length === 3)
        return assert.equal(paymentsMade(history.trace).length, 1);
    }
    assert.fail('no caller has retried');
  });

test('a failed journal read does not disconnect a payment from its request', async () => {
  for (let successes = 0; successes < 8; successes += 1) {
    const history = await simulate(failedRead(successes));
    assert.deepEqual(findingsOf(history).map(describeFinding), [], `after ${successes} reads`);
    assert.equal(paymentsMade(history.trace).length, 1, `after ${successes} reads`);
  }
});

test('a retry is not told that its payment has failed because the key has lost its message type', async () => {
  const history = await simulate(RETRY_WITHOUT_ACCOUNT);
  assert.deepEqual(findingsOf(history).map(describeFinding), []);
  assert.match(history.trace.last('returned')!.reason!, /^UNDECIDED.*may not have anything signed/);
  assert.equal(paymentsMade(history.trace).length, 1);
});

if (TORTURE)
  test('the same seed with payments gives the same history', async (t) => {
    const { plan } = await firstHistory(
      ({ action }) => action === 'speed-up',
      ({ trace }) => trace.last('tracked', { state: 'replaced' }) !== undefined,
      FIRST_SEED.replaced,
    );
    t.diagnostic(`found with seed ${plan.seed}`);
    const { log } = await simulate(plan, { told: true });
    assert.deepEqual((await simulate(plan, { told: true })).log, log);
  });

describe('random seeds find an injected bug:', () => {
  const finds = (
    what: string,
    check: Violation['check'],
    fits: (step: Step, plan: Plan) => boolean,
    plant: (mock: TestContext['mock']) => unknown,
  ): void =>
    void test(what, async (t) => {
      plant(t.mock);
      const isViolated = ({ violations }: History): boolean =>
        violations.some((each) => each.check === check);
      const { plan } = await firstHistory(fits, isViolated, FIRST_SEED[check]);
      t.diagnostic(`found with seed ${plan.seed}`);
    });

  if (TORTURE)
    finds(
      'a retry by ethers after a timeout that is treated as a new payment',
      'G6 paid once',
      (step) => step.action === 'send' && step.tool === 'ethers' && (step.approveAfter ?? 0) > step.timeout,
      (mock) => mock.method(RetryDetector.prototype, 'evaluate', async () => ({})),
    );
  finds(
    'a pending nonce that already belongs to a waiting payment',
    'G6 displacement',
    (step) => step.action === 'send' && step.nonce !== 'daemon',
    (mock) =>
      mock.method(
        NonceTable.prototype,
        'nextForTool',
        async (...[, , pending]: Parameters<NonceTable['nextForTool']>) => pending,
      ),
  );
  if (TORTURE)
    finds(
      'a daemon that ignores Retry-After',
      'G8 rate limit',
      (step) => step.action === 'throttle' && step.retryAfter !== undefined,
      (mock) => mock.method(NodeRateLimit.prototype, 'exceeded', () => {}),
    );
});
