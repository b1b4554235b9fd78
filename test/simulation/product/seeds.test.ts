// Runs further seeds of the product simulation and the seeds of the known violations, and checks that the
// simulation finds deliberately injected bugs.

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import type { SignedDecision } from '#src/signer/daemon/decisions/decision-messages.js';
import { Prohibitions } from '#src/signer/daemon/decisions/prohibitions.js';
import { SignedDecisions } from '#src/signer/daemon/decisions/signed-decisions.js';
import { DiskWatch } from '#src/signer/daemon/disk-watch.js';
import { Recovery } from '#src/signer/daemon/keys/recovery.js';
import { DurableRequests } from '#src/signer/daemon/requests/durable/durable-requests.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { TORTURE } from '../../support/torture.js';
import { assertNothingNew, findingsOf } from './findings.js';
import { simulate } from './history.js';
import { KNOWN_VIOLATIONS } from './known-violations.js';
import type { Violation } from './model/guarantees.js';
import { HANGING_DISKS, SLOW_DISK } from './pinned-plans.js';
import { type Action, planOf } from './plan.js';

/** A file runs in one process and has a time limit, so longer searches belong to `make simulate-product`. */
const LAST = 300;

if (TORTURE)
  test(`the seeds up to ${LAST} show only known violations`, async () => {
    for (let seed = 4; seed <= LAST; seed += 1) await assertNothingNew(seed);
  });

test('durable requests survive a hanging disk at a peer or at their initiator', async () => {
  for (const plan of HANGING_DISKS) assert.deepEqual(findingsOf(await simulate(plan)), []);
});

test('a peer with a slow disk is passed over, and signs again when its disk is quick', async (t) => {
  const cosigners = async (): Promise<string[]> => {
    const history = await simulate(SLOW_DISK);
    assert.deepEqual(findingsOf(history), []);
    return history.trace
      .all('signing', { party: 'alice' })
      .slice(0, 4)
      .map(({ quorum }) => quorum[1]!);
  };
  assert.deepEqual(await cosigners(), ['bob', 'carol', 'carol', 'bob']);
  t.mock.method(DiskWatch.prototype, 'receiveReport', () => {});
  assert.deepEqual(await cosigners(), ['bob', 'bob', 'bob', 'bob']);
});

describe('the recorded seed still reproduces the known violation', () => {
  for (const [name, { seed }] of Object.entries(KNOWN_VIOLATIONS))
    if (seed !== undefined)
      test(name, async () => {
        const isShown = findingsOf(await simulate(planOf(seed))).some(({ known }) => known === name);
        assert.ok(
          isShown,
          'if the bug is fixed, delete its entry; otherwise take a new seed from `make simulate-product`',
        );
      });
});

/**
 * The seed at which the search for a rare run starts, keyed by check. Each of these seeds produces the wanted
 * run, so the search ends immediately. If the generation of plans changes, the search continues from here and
 * takes minutes. In that case, enter the seed that it finds.
 */
const FIRST_SEED: Partial<Record<Violation['check'], number>> = {
  'G1 attributes': 819,
  'G2 recovery': 2,
  'G3 rules': 7,
  'G3 voided approval': 115,
  'G5 prohibition': 16,
  'G5 permanence': 11,
  'G6 once': 21,
  'G8 progress': 3,
};

describe('random seeds find an injected bug:', () => {
  /**
   * Declares a test that injects a bug with `plant`, and expects some seed to violate `check`. To save time,
   * only seeds that contain `action` are tried.
   */
  const finds = (
    what: string,
    check: Violation['check'],
    action: Action,
    plant: (mock: TestContext['mock']) => unknown,
  ): void =>
    void test(what, async (t) => {
      plant(t.mock);
      const first = FIRST_SEED[check] ?? 1;
      for (let seed = first; seed < first + 1_000; seed += 1) {
        const plan = planOf(seed);
        if (!plan.steps.some((step) => step.action === action)) continue;
        if (findingsOf(await simulate(plan)).some((each) => each.check === check && !each.known))
          return t.diagnostic(`found with seed ${seed}`);
      }
      assert.fail('1,000 seeds have not found it');
    });
  const nothing = (): undefined => undefined;

  if (TORTURE)
    finds('key attributes that are accepted from a single peer', 'G1 attributes', 'lie', (mock) => {
      const { reportsReceived: told } = Recovery.prototype;
      mock.method(
        Recovery.prototype,
        'reportsReceived',
        function (this: Recovery, ...[, message]: Parameters<typeof told>) {
          for (const peer of ['alice', 'bob', 'carol', 'dave']) told.call(this, peer, message);
        },
      );
    });
  finds('a recovery that stores no share', 'G2 recovery', 'lose-and-restore', (mock) => {
    const { addSharing } = Keystore.prototype;
    mock.method(
      Keystore.prototype,
      'addSharing',
      function (this: Keystore, ...added: Parameters<typeof addSharing>) {
        if (added[1] !== 'backup') addSharing.apply(this, added);
      },
    );
  });
  finds('approvals of suspended approvers that count', 'G3 rules', 'suspend', (mock) => {
    mock.getter(SignedDecisions.prototype, 'suspended', () => new Set());
    mock.method(Prohibitions.prototype, 'whyApprovalInvalid', nothing);
  });
  if (TORTURE)
    finds('approvals that count again after a lifting', 'G3 voided approval', 'suspend', (mock) =>
      mock.method(Prohibitions.prototype, 'whyApprovalInvalid', nothing),
    );
  /**
   * Returns an injected bug that drops the decisions of one type that arrive from peers. With `alsoOwn`, it
   * also drops the party's own decisions of that type.
   */
  const dropping =
    (type: SignedDecision['type'], alsoOwn = false) =>
    (mock: TestContext['mock']): void => {
      const { add } = SignedDecisions.prototype;
      mock.method(
        SignedDecisions.prototype,
        'add',
        function (this: SignedDecisions, decision: SignedDecision, sender?: string) {
          if (decision.type !== type || !(alsoOwn || sender)) add.call(this, decision, sender);
        },
      );
    };
  finds(
    'a rejection that is accepted and then dropped',
    'G5 prohibition',
    'reject',
    dropping('rejection', true),
  );
  if (TORTURE) finds('a freeze that does not reach the peers', 'G5 permanence', 'freeze', dropping('freeze'));
  if (TORTURE)
    finds('an idempotency key that is forgotten', 'G6 once', 'repeat', (mock) =>
      mock.method(DurableRequests.prototype, 'repeated', nothing),
    );
  finds('approvals that do not reach the peers', 'G8 progress', 'reshare', dropping('approval'));
});
