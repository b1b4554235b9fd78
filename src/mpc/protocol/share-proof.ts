/**
 * Proofs of shares (docs/security/protocol.md §9): a party confirms a sharing by a proof that it knows its
 * own share of it. A hash would not be enough. An attacker who has stolen a party's TLS key, but not its
 * share, could send the hash too, and make the other parties erase data that still works.
 *
 * The proofs of all parties are the confirmation of a sharing. Anybody can verify a confirmation, so any
 * party that has it can pass it on.
 */
import { z } from 'zod';
import { bytesToBigint, concatBytes, disposeOnFailure } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { hash } from '../../core/transcript.js';
import { MAX_PARTIES } from '../crypto/access/policy.js';
import { type Curve, POINT_BYTES, SCALAR_BYTES } from '../crypto/curve/curve.js';
import { proofContext } from '../crypto/zk/context.js';
import * as dlog from '../crypto/zk/dlog.js';
import type { ClaimedSharing, Confirmation, KeyShare } from './key-share.js';
import type { Run } from './session/run.js';
import { DIGEST_BYTES, directRound, ofPeer, toEach } from './session/run.js';

/**
 * The claim that a party confirms with its proof: that it holds the sharing, or that it holds a new pairwise
 * setup for the sharing.
 */
export type Confirmed = 'holding' | 'setup';

export const confirmationSchema = z.strictObject({
  sid: bytesField(32),
  proofs: z.array(bytesField(POINT_BYTES + SCALAR_BYTES)).max(MAX_PARTIES),
}) satisfies z.ZodType<Confirmation>;

/**
 * The round `confirm` of a step, for {@link confirmShare}: H("holding"; shid), and Π^dlog for the sender's
 * public share X_i. The proof is null if the sender has no share to prove.
 */
export const shareProofRound = memoized((curve: Curve, step: string) =>
  directRound({
    step,
    name: 'confirm',
    direct: z.strictObject({ digest: bytesField(DIGEST_BYTES), proof: dlog.proofSchema(curve).nullable() }),
    maxBytes: 256,
  }),
);

const contextOf = (
  { sid }: Pick<Run, 'sid'>,
  confirmed: Confirmed,
  { curve, shid }: ClaimedSharing,
  prover: PartyName,
) => proofContext({ sid }, { step: confirmed, curve }, prover, '*', shid);

/**
 * Exchanges proofs of the shares of `provers`, by default all participants. This party's `share` must be
 * stored already. Returns the confirmation, which is complete if all parties of the sharing have proved.
 * Throws `EQUIVOCATION`, naming nobody, if a peer confirms another sharing, and `PROTOCOL` naming the peers
 * that do not prove their share.
 */
export async function confirmShare(
  run: Run,
  round: ReturnType<typeof shareProofRound>,
  confirmed: Confirmed,
  { sharing, x }: Pick<KeyShare, 'sharing'> & Partial<KeyShare>,
  provers: readonly PartyName[] = run.parties,
): Promise<Confirmation> {
  const { shid, publicShares, parties, curve } = sharing;
  const statementOf = (party: PartyName) => ({ X: ofPeer(publicShares, party) });
  const digest = hash('holding', [shid]);
  const own =
    x === undefined || !provers.includes(run.self)
      ? null
      : dlog.prove(
          contextOf(run, confirmed, sharing, run.self),
          statementOf(run.self),
          { x: x.toBigint() },
          run.random,
        );
  const received = await run.exchange(round, toEach(run.peers, { digest, proof: own }));
  run.compare('the sharing', digest, (peer) => ofPeer(received, peer).digest);
  await run.check('proof of the share', (peer) => {
    const { proof } = ofPeer(received, peer);
    if (!provers.includes(peer)) return proof === null;
    return proof !== null && dlog.verify(contextOf(run, confirmed, sharing, peer), statementOf(peer), proof);
  });
  const proofs = parties.flatMap((party) => {
    const proof = party === run.self ? own : received.get(party)?.proof;
    return proof ? [concatBytes(proof.A.toBytes(), curve.scalarBytes(proof.z))] : [];
  });
  return { sid: run.sid, proofs };
}

/**
 * Whether all parties of the sharing have proved their shares. The proofs cover its `shid`, and so its other
 * fields only if it is proven.
 */
export function verifyConfirmation(sharing: ClaimedSharing, { sid, proofs }: Confirmation): boolean {
  const { curve, parties, publicShares } = sharing;
  return (
    proofs.length === parties.length &&
    parties.every((party, at) => {
      const A = curve.point(proofs[at]!.subarray(0, POINT_BYTES));
      const z = bytesToBigint(proofs[at]!.subarray(POINT_BYTES));
      const context = contextOf({ sid }, 'holding', sharing, party);
      return A !== undefined && dlog.verify(context, { X: publicShares.get(party)! }, { A, z });
    })
  );
}

/**
 * Stores `made`, which belongs to `share`, and then confirms it. The order matters, because peers may erase
 * the data that `made` replaces as soon as they have all proofs. `store` must resolve only when everything is
 * on disk and has been read back. Without `store`, nothing is stored. Disposes `made` on failure.
 */
export async function storeAndConfirm<T extends Disposable>(
  run: Run,
  round: ReturnType<typeof shareProofRound>,
  confirmed: Confirmed,
  share: KeyShare,
  made: T,
  store: ((made: T) => Promise<void>) | undefined,
): Promise<Confirmation> {
  return await disposeOnFailure(made, async () => {
    await store?.(made);
    return await confirmShare(run, round, confirmed, share);
  });
}
