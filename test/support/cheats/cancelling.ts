/** Rigs the randomness of several parties, to produce a case that no single party could cause. */
import type { PartyName } from '#src/core/errors.js';
import type { Curve } from '#src/mpc/crypto/curve/curve.js';
import type { TestParty } from '../protocol/memory-network.js';
import { withRun } from './cheating.js';

/** Wraps a party so that the first scalars that `parties` draw in a session, after the hello, add up to 0. */
export const cancelling =
  (curve: Curve, parties: readonly PartyName[]) =>
  (party: TestParty): TestParty =>
    withRun(party, (run) => {
      const first = [curve.scalarBytes(party.self === parties[0] ? BigInt(1 - parties.length) : 1n)];
      return { random: (length) => first.pop() ?? run.random(length) };
    });
