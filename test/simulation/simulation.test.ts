// Simulates daemons while machines crash, peer connections break and one party lies (see test/README.md). The
// first tests check that deliberately injected bugs are found, because passing seeds would otherwise prove
// nothing.
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import type { Secret } from '#src/core/bytes.js';
import { Presignature } from '#src/mpc/protocol/presign.js';
import { SignedDecisions } from '#src/signer/daemon/decisions/signed-decisions.js';
import { PresignaturePool } from '#src/signer/daemon/presignatures/pool.js';
import { Recorder } from '#src/signer/daemon/recorder.js';
import { DormantRequests } from '#src/signer/daemon/requests/dormant-requests.js';
import { DurableRequests } from '#src/signer/daemon/requests/durable/durable-requests.js';
import { KeyLock } from '#src/signer/daemon/requests/key-lock.js';
import { PeerAnswers } from '#src/signer/daemon/requests/peer-answers.js';
import { StoredPartials } from '#src/signer/daemon/requests/stored-partials.js';
import {
  MAX_CANCELLATIONS,
  UnloggedCancellations,
} from '#src/signer/daemon/requests/unlogged-cancellations.js';
import { BegunRequests } from '#src/signer/storage/audit/begun-requests.js';
import { either } from '../support/torture.js';
import { Approvers } from './approvers.js';
import { planOf } from './plan.js';
import { disksOf, Run } from './scenario.js';
import { Session } from './sessions.js';
import { BRISK, reportOf, simulate } from './simulate.js';
import { CURVES, type SimulatedCurve } from './stand-ins.js';
import { STORIES } from './stories.js';

const SEEDS = either(10, 200);

/** The maximum number of seeds that may be needed to find an injected bug. */
const MOST = 500;
/**
 * The maximum number of seeds for a story, which is a hand-written plan. There, the seed decides only the
 * timing.
 */
const STORY_SEEDS = 10;

async function assertFound(fault: RegExp, story: keyof typeof STORIES): Promise<void> {
  for (let seed = 1; seed <= STORY_SEEDS; seed += 1) {
    const { faults } = await simulate({ ...STORIES[story], seed });
    if (faults.some((each) => fault.test(each))) return;
  }
  assert.fail(`${STORY_SEEDS} seeds have not found it`);
}

describe('the simulation finds an injected bug:', () => {
  /**
   * Declares a test that injects a bug with `putIn`, and expects some seed to report `fault`. The search
   * starts at `first`, a seed that has found the bug before. That saves time as long as the seed still
   * produces the same run.
   */
  const finds = (what: string, fault: RegExp, first: number, putIn: (context: TestContext) => void): void => {
    test(what, async (context) => {
      putIn(context);
      for (let seed = first; seed < first + MOST; seed += 1) {
        const { faults } = await simulate({
          ...planOf(seed, 'P-256'),
          presignatures: 1,
          hasRealSessions: false,
        });
        if (faults.some((each) => fault.test(each))) return context.diagnostic(`found by seed ${seed}`);
      }
      assert.fail(`${MOST} seeds have not found it`);
    });
  };

  finds('a rejection that is treated as an approval', /without approval/, 130, ({ mock }) => {
    const { decide } = Approvers.prototype;
    mock.method(
      Approvers.prototype,
      'decide',
      function (this: Approvers, ...request: Parameters<typeof decide>) {
        return { ...decide.apply(this, request), decision: 'approved' };
      },
    );
  });

  finds('a presignature that is used twice', /presignature \w+ a second time/, 15, ({ mock }) => {
    // Put each taken presignature back into its pool, and keep its secrets readable.
    const { take, takeHeld } = PresignaturePool.prototype;
    mock.method(
      PresignaturePool.prototype,
      'take',
      function (this: PresignaturePool, ...wanted: Parameters<typeof take>) {
        const taken = take.apply(this, wanted);
        this.add(wanted[0], taken);
        return taken;
      },
    );
    mock.method(
      PresignaturePool.prototype,
      'takeHeld',
      function (this: PresignaturePool, ...named: Parameters<typeof takeHeld>) {
        const taken = takeHeld.apply(this, named);
        if (taken !== undefined) this.hold(named[0], [taken]);
        return taken;
      },
    );
    const { reserve } = Presignature.prototype;
    const secrets = new Map<Presignature, Secret>();
    mock.method(Presignature.prototype, 'reserve', function (this: Presignature) {
      const secret = secrets.get(this) ?? reserve.call(this);
      secrets.set(this, secret);
      return secret.clone();
    });
  });

  test('a partial signature that is sent before its audit record is on disk', async ({ mock }) => {
    mock.method(Recorder.prototype, 'synced', async () => {});
    await assertFound(
      /ended before \w+ signed|log of \w+ lacks/,
      'a signer is killed when its partial signature has arrived',
    );
  });
});

describe('a hand-written plan finds an injected bug:', () => {
  /** Declares a test that disables the `methods` of `owner`, and expects the story to report `fault`. */
  const finds = <T extends object>(
    what: string,
    fault: RegExp,
    story: keyof typeof STORIES,
    owner: T,
    ...methods: readonly (keyof T)[]
  ): void => {
    test(what, async ({ mock }) => {
      for (const method of methods)
        mock.method(owner as Record<keyof T, () => void>, method as never, () => {});
      await assertFound(fault, story);
    });
  };
  const unresumed = 'a rejection arrives before the request is resumed, and its sender goes offline';
  const given = 'a rejection reaches a signer that has sent its partial signature, but not the initiator';
  const unasked = 'a holder that was never asked learns of a cancellation that an old disk image lacks';
  const forgotten = 'an old disk image lacks the signature, and all holders are running';
  const leaving = 'the initiator is killed when a partial signature is sent';
  const signed = 'the initiator is killed when it has the signature';
  const away = 'a cancellation arrives while a signer is offline';

  for (const [what, fault, story] of [
    ['a partial signature that is sent after a rejection', /signs \w+ after its rejection/, unresumed],
    ['a stored partial signature that is sent again after a rejection', /sends a share/, given],
  ] as const)
    test(what, async ({ mock }) => {
      const { add } = SignedDecisions.prototype;
      mock.method(
        SignedDecisions.prototype,
        'add',
        function (this: SignedDecisions, ...[decision, sender]: Parameters<typeof add>) {
          if (decision.type !== 'rejection' || sender === undefined) add.call(this, decision, sender);
        },
      );
      await assertFound(fault, story);
    });
  finds(
    'a partial signature that is sent after a cancellation',
    /after its cancellation/,
    unasked,
    UnloggedCancellations.prototype,
    'add',
  );
  finds(
    'a second partial signature on one disk',
    /gives two shares/,
    forgotten,
    BegunRequests.prototype,
    'add',
  );
  finds('a second signature', /has two signatures/, forgotten, PeerAnswers.prototype, 'recall');
  finds(
    'a successful signing that is reported as failed',
    /has its signature/,
    'a peer connection breaks when one of two receivers has the signature',
    Session.prototype,
    'onFailure',
  );
  finds(
    'a key that stays reserved',
    /cannot be used at the end|never ends|key reserved/,
    'a refresh is interrupted',
    KeyLock.prototype,
    'release',
  );
  finds('a final state that is not stored', /has no stored end/, leaving, DurableRequests.prototype, 'ended');
  finds(
    'a stored final state that the audit log contradicts',
    /in the journal of alice/,
    signed,
    DurableRequests.prototype,
    'ended',
  );
  finds(
    'a durable signing that fails because of a kill',
    /lasting request \w+ of alice is failed/,
    leaving,
    StoredPartials.prototype,
    'signingOf',
  );
  finds(
    'a request that stays open in an audit log',
    /does not tell the end/,
    away,
    DormantRequests.prototype,
    'fail',
  );
  finds(
    'a stored partial signature that is never erased',
    /still has a stored share/,
    leaving,
    StoredPartials.prototype,
    'recorded',
  );
});

describe('no invariant is violated when', () => {
  for (const [name, plan] of Object.entries(STORIES))
    test(name, async () => {
      for (let seed = 1; seed <= either(2, 20); seed += 1)
        for (const curve of either<readonly SimulatedCurve[]>(['P-256', CURVES[seed]!], CURVES))
          assert.deepEqual((await simulate({ ...plan, seed, curve })).faults, [], `seed ${seed} on ${curve}`);
    });
});

test('a party keeps the latest cancellations of each peer, also across a restart', async () => {
  const plan = STORIES['a refresh is interrupted'];
  const { machines, world } = new Run(plan, await disksOf(plan));
  const bob = machines.get('bob')!;
  const cancellations = async (): Promise<UnloggedCancellations> => {
    await world.run(world.time + 1_000);
    bob.kill();
    bob.start();
    return new UnloggedCancellations(bob.life!.context);
  };
  const first = await cancellations();
  first.add('carol', '0');
  for (let n = 0; n < MAX_CANCELLATIONS; n += 1) first.add('alice', `${n}`);
  const second = await cancellations();
  second.add('alice', 'last');
  const kept = ['0', '1', 'last'].map((id) => second.has('alice', id));
  assert.deepEqual(
    [...kept, second.has('carol', '0'), second.has('carol', '1')],
    [false, true, true, true, false],
  );
  bob.kill();
});

test(`${SEEDS} seeds violate no invariant`, async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { faults } = await simulate(planOf(seed));
    assert.equal(faults.length, 0, reportOf(seed, faults));
  }
});

test('the same seed gives the same history', async () => {
  for (const hasRealSessions of [true, false])
    for (const curve of either<readonly SimulatedCurve[]>(['P-256'], ['P-256', 'BIP-340'])) {
      const plan = { ...planOf(7, curve), hasRealSessions };
      const once = await simulate(plan, { told: true });
      assert.deepEqual(await simulate(plan, { told: true }), once);
    }
});

test('runs with head starts and bursts of requests violate no invariant', async () => {
  for (let seed = 1; seed <= SEEDS / 5; seed += 1) {
    const { faults } = await simulate(BRISK.planOf(seed));
    assert.equal(faults.length, 0, reportOf(seed, faults, BRISK));
  }
});
