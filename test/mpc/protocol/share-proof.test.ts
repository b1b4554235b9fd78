// Proofs of shares, confirmations, and the completion of a pending key.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { equalBytes, Secret } from '#src/core/bytes.js';
import { UndecodableError } from '#src/core/codec.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { dkg, dkgRounds } from '#src/mpc/protocol/dkg.js';
import { isProven, makeKeyShare, type Sharing } from '#src/mpc/protocol/key-share.js';
import { completePending, pendingRounds } from '#src/mpc/protocol/pending.js';
import { confirmShare, shareProofRound, verifyConfirmation } from '#src/mpc/protocol/share-proof.js';
import { recordOf, sharingOfRecord } from '#src/mpc/protocol/stored-sharing.js';
import { assertNamed, CHEAT } from '../../support/cheats/cheating.js';
import { Recording } from '../../support/cheats/recording.js';
import { errorAt, runParties, valueAt, valuesOf } from '../../support/protocol/memory-network.js';
import { copyOf, keygenAt } from '../../support/protocol/protocols.js';

const parties = ['alice', 'bob', CHEAT];
const curve = curveByName('P-256');
const policy = parsePolicy({ threshold: 2, of: parties }, parties);
const shares = await runParties(parties, (party) => keygenAt(party, curve, policy));
const { sharing, confirmation } = valueAt(shares, 'alice');
const round = shareProofRound(curve, 'test');

/** The honest parties expect proofs of `provers`. Mallory proves with `x`, if she has one. */
const confirm = (x: Secret | undefined, provers: readonly PartyName[] = parties) =>
  runParties(parties, ({ self, session }) =>
    session({ rounds: [round] }, (run) =>
      self === CHEAT
        ? confirmShare(run, round, 'holding', x === undefined ? { sharing } : { sharing, x })
        : confirmShare(run, round, 'holding', valueAt(shares, self), provers),
    ),
  );

test('a party is named that confirms with another share than its own, or with none', async () => {
  for (const x of [valueAt(shares, 'bob').x, undefined])
    assertNamed(await confirm(x), /the check of proof of the share fails/);
});

// Nobody verifies that proof, and it would stand in the confirmation.
test('a party who is not asked for a proof is named if it sends one', async () => {
  assertNamed(
    await confirm(valueAt(shares, CHEAT).x, ['alice', 'bob']),
    /the check of proof of the share fails/,
  );
});

test('a confirmation needs a good proof of every party, in their order, and nothing more', () => {
  const { sid, proofs } = confirmation!;
  assert.equal(verifyConfirmation(sharing, { sid, proofs }), true);
  const wrong = [
    ...proofs.map((_, at) => proofs.with(at, proofs.at(at - 1)!)),
    proofs.with(1, new Uint8Array(65)),
    proofs.slice(0, -1),
    [...proofs, proofs[0]!],
  ];
  for (const each of wrong) assert.equal(verifyConfirmation(sharing, { sid, proofs: each }), false);
});

test('a party that cannot store its share confirms nothing', async () => {
  const recording = new Recording();
  const outcomes = await runParties(
    parties,
    ({ self, session }) =>
      session({ rounds: dkgRounds({ curve, policy }) }, (run) =>
        dkg(run, { curve, policy }, async () => {
          if (self === 'bob') throw new MpcError('FILE', 'the disk is full');
        }),
      ),
    { intercept: recording.intercept },
  );
  assert.deepEqual(
    parties.map((self) => errorAt(outcomes, self).code),
    ['PEER_ABORTED', 'FILE', 'PEER_ABORTED'],
  );
  assert.equal(recording.find({ step: 'keygen', round: 'confirm' }, 'bob', 'alice'), undefined);
});

test('a share that does not fit its public share is refused', () => {
  using x = Secret.fromBigint(valueAt(shares, 'alice').x.toBigint() + 1n, 32);
  assert.throws(() => makeKeyShare(sharing, 'alice', x), { message: 'share and public share differ' });
});

test('a pending key is completed only if all parties hold it', async () => {
  const completed = async (holders: readonly PartyName[]) => {
    const outcomes = await runParties(parties, ({ self, session }) =>
      session({ rounds: pendingRounds(curve) }, (run) =>
        completePending(run, curve, {
          pending: self === 'alice' ? [sharing.shid] : [],
          holds: (shid) => holders.includes(self) && equalBytes(shid, sharing.shid),
          loadShare: () => copyOf(valueAt(shares, self)),
        }),
      ),
    );
    return valuesOf(outcomes).map((done) => done !== undefined);
  };
  assert.deepEqual(await completed(parties), [true, true, true]);
  assert.deepEqual(await completed(['alice', 'bob']), [false, false, false]);
});

test('a forged epoch keeps its confirmation only in an unproven sharing, which the compiler keeps apart', () => {
  assert.ok(isProven(sharingOfRecord(recordOf(sharing))));
  assert.throws(() => sharingOfRecord(recordOf({ ...sharing, epoch: 9 })), UndecodableError);

  const forged = sharingOfRecord(recordOf({ ...sharing, epoch: 9, history: undefined }));
  assert.ok(verifyConfirmation(forged, confirmation!));
  // @ts-expect-error A claimed sharing may be unproven, so it is no `Sharing`.
  const unchecked: Sharing = forged;
  assert.ok(!isProven(unchecked));
});
