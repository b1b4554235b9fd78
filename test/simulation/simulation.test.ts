// Histories of daemons among which machines end, links break and one party lies: docs/testing.md. Before that,
// faults that are put in on purpose must be found, or the rest would prove nothing.
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import type { Secret } from '#src/core/bytes.js';
import { PresignaturePool } from '#src/daemon/presignatures/pool.js';
import { Recorder } from '#src/daemon/recorder.js';
import { KeyLock } from '#src/daemon/requests/key-lock.js';
import { Presignature } from '#src/protocol/presign.js';
import { either } from '../support/torture.js';
import { Approvers } from './approvers.js';
import { planOf } from './plan.js';
import { Session } from './sessions.js';
import { reportOf, simulate } from './simulate.js';

const SEEDS = either(30, 200);

/** Most seeds that it may take to find a fault that was put in. */
const MOST = 500;

describe('the simulation finds', () => {
  /** The search begins at `first`, a seed that has found the fault: that saves time as long as its history stays. */
  const finds = (what: string, fault: RegExp, first: number, putIn: (context: TestContext) => void): void => {
    test(what, async (context) => {
      putIn(context);
      for (let seed = first; seed < first + MOST; seed += 1) {
        const { faults } = await simulate({ ...planOf(seed), presignatures: 1, hasRealSessions: false });
        if (faults.some((each) => fault.test(each))) return context.diagnostic(`found by seed ${seed}`);
      }
      assert.fail(`${MOST} seeds have not found it`);
    });
  };

  finds('a rejection that is taken for an approval', /without approval/, 19, ({ mock }) => {
    const { decide } = Approvers.prototype;
    mock.method(
      Approvers.prototype,
      'decide',
      function (this: Approvers, ...request: Parameters<typeof decide>) {
        return { ...decide.apply(this, request), decision: 'approved' };
      },
    );
  });

  finds('a presignature that is used twice', /presignature \w+ a second time/, 4, ({ mock }) => {
    // It stays in the pools, and its secrets stay readable.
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

  finds('a signature that was given out and is told to have failed', /has its signature/, 21, ({ mock }) => {
    mock.method(Session.prototype, 'onFailure', () => {});
  });

  finds('a share that leaves before its record is on the disk', /ended before \w+ signed/, 42, ({ mock }) => {
    mock.method(Recorder.prototype, 'synced', async () => {});
  });

  finds('a key that stays reserved', /cannot be used at the end|never ends/, 8, ({ mock }) => {
    mock.method(KeyLock.prototype, 'release', () => {});
  });
});

test(`${SEEDS} seeds find nothing`, async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { faults } = await simulate(planOf(seed));
    assert.equal(faults.length, 0, reportOf(seed, faults));
  }
});

test('a seed has one history', async () => {
  for (const hasRealSessions of [true, false]) {
    const plan = { ...planOf(7), hasRealSessions };
    const once = await simulate(plan, { told: true });
    assert.deepEqual(await simulate(plan, { told: true }), once);
  }
});
