// Seeds of the simulation of the whole product that pay through JSON-RPC, and bugs that are planted in the
// outbox on purpose.
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { NodeRateLimit } from '#src/endpoints/http/ethereum/rate-limit.js';
import { RetryDetector } from '#src/service/ethereum/retries.js';
import { Transactions } from '#src/service/ethereum/transactions.js';
import { describeFinding, findingsOf } from '../findings.js';
import { type History, simulate } from '../history.js';
import type { Violation } from '../model/guarantees.js';
import { paymentsMade } from '../model/payment-state.js';
import { failedRead, TOOLS_NONCES } from '../pinned-plans.js';
import { type Plan, planOf, type Step } from '../plan.js';
import { CALLER_DRAWS, NODE_DRAWS } from './draws.js';

/**
 * Where the search for a rare history begins, by action or check. These seeds have one, so the search ends at
 * once. If plans change, it goes on from there and takes minutes: then put the seed that it finds here.
 */
const FIRST_SEED: Partial<Record<string, number>> = {
  'close-gap': 1036,
  'G6 paid once': 126,
  'G6 displacement': 40,
};

/** The first history that `isWanted`. To save time, only seeds with a fitting step are tried. */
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

describe('a payment is under way, and the guarantees hold, during', () => {
  for (const action of Object.keys({ ...CALLER_DRAWS, ...NODE_DRAWS }))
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

for (const [name, plan] of Object.entries(TOOLS_NONCES))
  test(`the guarantees hold for ${name}`, async () => {
    // The seed decides the races between the callers. The wanted history has a retry.
    for (let seed = 1; seed <= 20; seed += 1) {
      const history = await simulate({ ...plan, seed });
      assert.deepEqual(findingsOf(history).map(describeFinding), []);
      if (history.trace.all('ordered').length === 3)
        return assert.equal(paymentsMade(history.trace).length, 1);
    }
    assert.fail('no caller has retried');
  });

test('a failed read of the journal does not part a payment from its request', async () => {
  for (let successes = 0; successes < 8; successes += 1) {
    const history = await simulate(failedRead(successes));
    assert.deepEqual(findingsOf(history).map(describeFinding), [], `after ${successes} reads`);
    assert.equal(paymentsMade(history.trace).length, 1, `after ${successes} reads`);
  }
});

test('a seed with payments has one history', async () => {
  const { plan } = await firstHistory(
    ({ action }) => action === 'speed-up',
    ({ trace }) => trace.last('tracked', { state: 'replaced' }) !== undefined,
  );
  const { log } = await simulate(plan, { told: true });
  assert.deepEqual((await simulate(plan, { told: true })).log, log);
});

describe('random seeds find', () => {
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

  finds(
    'a retry after a timeout of ethers that is taken for a new payment',
    'G6 paid once',
    (step) => step.action === 'send' && step.tool === 'ethers' && (step.approveAfter ?? 0) > step.timeout,
    (mock) => mock.method(RetryDetector.prototype, 'evaluate', async () => ({})),
  );
  finds(
    'a pending nonce that a waiting payment has',
    'G6 displacement',
    (step) => step.action === 'send' && step.nonce !== 'daemon',
    (mock) =>
      mock.method(
        Transactions.prototype,
        'nextNonce',
        async (...[, , pending]: Parameters<Transactions['nextNonce']>) => pending,
      ),
  );
  finds(
    'a daemon that ignores Retry-After',
    'G8 rate limit',
    (step) => step.action === 'throttle' && step.retryAfter !== undefined,
    (mock) => mock.method(NodeRateLimit.prototype, 'exceeded', () => {}),
  );
});
