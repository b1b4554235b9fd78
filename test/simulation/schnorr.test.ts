// Tests that the simulation covers keys for Schnorr signatures (see test/README.md). Both types of dishonest
// party must reach every round, and deliberately injected bugs must be found. Otherwise, passing seeds with
// such keys would prove nothing.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { suiteOf } from '#src/mpc/crypto/schnorr/suites.js';
import { placeOf } from '#src/mpc/protocol/session/round-messages.js';
import { SessionRun } from '#src/mpc/protocol/session/session-run.js';
import { schnorrRounds } from '#src/mpc/protocol/sign-schnorr.js';
import { StoredPartials } from '#src/signer/daemon/requests/stored-partials.js';
import { count, either } from '../support/torture.js';
import type { Step } from './forging/plan.js';
import type { Plan } from './plan.js';
import { FORGING, type Result, simulate } from './simulate.js';
import type { SimulatedCurve } from './stand-ins.js';
import { AMONG_THREE_SIGNERS, STORIES } from './stories.js';

/** The maximum number of seeds that may be needed to reach a round, or to find an injected bug. */
const MOST = 40;

for (const curve of either<readonly SimulatedCurve[]>(['Ed25519'], ['Ed25519', 'BIP-340'])) {
  const ROUNDS = schnorrRounds(curveByName(curve), 1).map(placeOf);

  /**
   * Tries seeds until the dishonest party has lied in all `wanted` rounds or steps, and asserts that no run
   * violates an invariant. Returns the number of lies.
   */
  const liesIn = async (wanted: readonly string[], run: (seed: number) => Promise<Result>) => {
    const allLies: string[] = [];
    const missing = () => wanted.filter((place) => !allLies.some((each) => each.startsWith(place)));
    for (let seed = 1; seed <= MOST && missing().length > 0; seed += 1) {
      const { faults, lies } = await run(seed);
      assert.deepEqual(faults, [], `seed ${seed}`);
      allLies.push(...lies);
    }
    assert.deepEqual(missing(), []);
    return allLies.length;
  };

  describe(`on ${curve}`, () => {
    test('the dishonest party lies in each signing round without violating an invariant', async (context) => {
      const lies = await liesIn(ROUNDS, (seed) => simulate({ ...AMONG_THREE_SIGNERS, curve, seed }));
      count(context, 'lies about Schnorr keys', lies);
    });

    test('the forger lies in each signing round, and in key generation, refresh and resharing', async (context) => {
      const steps = (['sign', 'sign', 'keygen', 'refresh', 'reshare'] as const).flatMap((operation) =>
        ['alice', 'bob'].map((party) => ({ operation, party })),
      );
      const lies = await liesIn([...ROUNDS, 'keygen ', 'refresh ', 'reshare '], (seed) =>
        FORGING.simulate({
          ...FORGING.planOf(1, curve),
          ...{ seed, liar: 'bob' },
          steps: steps.map(
            (step, at): Step => ({
              ...{ ...step, kind: 'ask', seed: 100 * seed + at, times: 1, most: 0 },
              conduct: { lies: true, cuts: false, meddles: false, afterwards: 'stays' },
              ...{ isForged: false, overlaps: false },
            }),
          ),
        }),
      );
      count(context, 'lies about Schnorr keys', lies);
    });
  });
}

describe('the simulation finds an injected bug:', () => {
  async function assertFound(fault: RegExp, plan: Plan): Promise<void> {
    for (let seed = 1; seed <= MOST; seed += 1) {
      const { faults } = await simulate({ ...plan, curve: 'Ed25519', seed });
      if (faults.some((each) => fault.test(each))) return;
    }
    assert.fail(`${MOST} seeds have not found it`);
  }

  test('a nonce that is generated twice', async ({ mock }) => {
    const suite = suiteOf(curveByName('Ed25519'));
    const { toScalar } = suite;
    // Drop the random part of the nonce's input, so that the nonce depends only on the key share.
    mock.method(suite, 'toScalar', (...[tag, bytes]: Parameters<typeof toScalar>) =>
      toScalar(tag, tag === 'nonce' ? bytes.subarray(32) : bytes),
    );
    await assertFound(/uses a nonce a second time/, AMONG_THREE_SIGNERS);
  });

  test('a different partial signature for nonces that were already used', async ({ mock }) => {
    const { signingOf } = StoredPartials.prototype;
    mock.method(StoredPartials.prototype, 'signingOf', function (this: StoredPartials, id: string) {
      const stored = signingOf.call(this, id);
      return stored && { ...stored, partials: stored.partials.map((partial) => ({ ...partial, z: 1n })) };
    });
    await assertFound(
      /two shares with the same nonces/,
      STORIES['the initiator is killed when a partial signature is sent'],
    );
  });

  test('an honest signer that is blamed after being shown different nonces', async ({ mock }) => {
    mock.method(SessionRun.prototype, 'compare', () => {});
    await assertFound(/blames an honest party/, AMONG_THREE_SIGNERS);
  });
});
