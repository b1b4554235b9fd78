// The seeds of a pairwise setup, and its confirmation.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { concatBytes } from '#src/core/bytes.js';
import { allOf } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { OtSetup, otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { confirmedSetup, confirmedSetupRounds } from '#src/mpc/protocol/setup.js';
import { verifyConfirmation } from '#src/mpc/protocol/share-proof.js';
import { assertNamed, CHEAT } from '../../support/cheats/cheating.js';
import { Recording } from '../../support/cheats/recording.js';
import { garbled, type Intercept, runParties, valueAt } from '../../support/protocol/memory-network.js';
import { keygenAt, UNRECORDED } from '../../support/protocol/protocols.js';

const parties = ['alice', CHEAT];
const curve = curveByName('P-256');
const shares = await runParties(parties, (party) => keygenAt(party, curve, allOf(parties)));
/** Without base transfers. */
const multiplication = {
  ...otMultiplication(curve),
  setupRounds: [],
  setup: async () => new OtSetup(curve, new Map()),
};

const setUp = (intercept: Intercept) =>
  runParties(
    parties,
    ({ self, session }) =>
      session({ rounds: confirmedSetupRounds(multiplication) }, (run) =>
        confirmedSetup(run, multiplication, valueAt(shares, self), UNRECORDED),
      ),
    { intercept },
  );

test('a party is named that opens another seed than committed to', async () => {
  const outcomes = await setUp((from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return from === CHEAT && frame.kind === 'round' && frame.round === 'seed open'
      ? [garbled(frame)]
      : undefined;
  });
  assertNamed(outcomes, /the check of zero seed commitment fails/);
});

test('the proofs that confirm a pairwise setup do not confirm the sharing', async () => {
  const recording = new Recording();
  const { sid } = valueAt(await setUp(recording.intercept), 'alice');
  const proofs = parties.map((from, at) => {
    const sent = recording.part({ step: 'setup', round: 'confirm' }, 'direct', from, parties[1 - at]!);
    const { A, z } = (sent as { proof: Record<'A' | 'z', Uint8Array> }).proof;
    return concatBytes(A, z);
  });
  assert.equal(verifyConfirmation(valueAt(shares, 'alice').sharing, { sid, proofs }), false);
});
