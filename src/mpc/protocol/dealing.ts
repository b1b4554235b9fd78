/**
 * Joint Feldman verifiable secret sharing: the part that key generation, import, refresh and resharing have
 * in common (docs/security/protocol.md §5, §9). Every participant shares a secret a_i along the policy: it
 * commits to its Feldman commitments F_i, then opens them and sends each party of the policy its share, which
 * that party checks. Feldman, FOCS 1987; Benaloh–Leichter, CRYPTO 1988.
 *
 * In a key generation a_i is random, and proved. In the other protocols everybody knows a_i·G beforehand. So
 * F_i is sent without it, the constant of the root, and nobody can share anything else.
 */
import { z } from 'zod';
import { equalBytes } from '../../core/bytes.js';
import { bytesField, listField } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import type { HashField } from '../../core/transcript.js';
import { hash } from '../../core/transcript.js';
import type { Policy } from '../crypto/access/policy.js';
import { coefficientCount } from '../crypto/access/polynomials.js';
import { publicShares, share } from '../crypto/access/sharing.js';
import type { Curve, Point } from '../crypto/curve/curve.js';
import { pointField, scalarField } from '../crypto/curve/fields.js';
import { proofContext } from '../crypto/zk/context.js';
import * as dlog from '../crypto/zk/dlog.js';
import type { MessageOf, Run } from './session/run.js';
import { broadcastRound, mixedRound, ofPeer, peerMap } from './session/run.js';

export interface DealingParams {
  readonly step: 'keygen' | 'import' | 'refresh' | 'reshare';
  readonly curve: Curve;
  readonly policy: Policy;
  /**
   * a_i·G for each participant that shares a value other than 0. A key generation does not use this field.
   */
  readonly constants?: ReadonlyMap<PartyName, Point> | undefined;
}

/** The sum of all parties' dealings. */
export interface Dealt {
  /**
   * Σ_j (this party's share of a_j) mod q, or 0 if this party is not in the policy. It is secret, so keep it
   * as bytes that can be wiped.
   */
  readonly share: bigint;
  /** Σ_j a_j·G. */
  readonly constant: Point;
  /** For each party of the policy, the sum of its shares, times G. */
  readonly publicShares: ReadonlyMap<PartyName, Point>;
  /** XOR of every party's rid_j, 32 bytes. */
  readonly rid: Uint8Array;
}

const isRandom = ({ step }: Pick<DealingParams, 'step'>): boolean => step === 'keygen';

/** All commitments of the dealing of `dealer`, given those in its message. */
const withConstant = (params: DealingParams, dealer: PartyName, F: readonly Point[]): readonly Point[] =>
  isRandom(params) ? F : [params.constants?.get(dealer) ?? params.curve.identity, ...F];

export const dealingRounds = (params: DealingParams) =>
  roundsOf(params.curve, params.step, coefficientCount(params.policy));

const roundsOf = memoized((curve: Curve, step: DealingParams['step'], commitments: number) => {
  const proofs = isRandom({ step }) ? 1 : 0;
  const count = commitments - 1 + proofs;
  return {
    commit: broadcastRound({
      step,
      name: 'commit',
      broadcast: z.strictObject({ V: bytesField(32) }),
      maxBytes: 64,
      echo: 'rides',
    }),
    open: mixedRound({
      step,
      name: 'open',
      broadcast: z.strictObject({
        F: listField(pointField(curve), count),
        proof: listField(dlog.proofSchema(curve), proofs),
        rid: bytesField(32),
        blind: bytesField(32),
      }),
      /** The share is null for a participant that is not in the policy. */
      direct: z.strictObject({ share: scalarField(curve).nullable() }),
      maxBytes: 1024 + 40 * count,
      echo: 'rides',
    }),
  };
});

type Opening = MessageOf<ReturnType<typeof dealingRounds>['open']>['broadcast'];

/** V_i = H("dkg commit"; sid, i, F_i, proof, rid_i, blind_i). */
function commitment(run: Run, params: DealingParams, dealer: PartyName, opening: Opening): Uint8Array {
  const proof: HashField[] = opening.proof.flatMap(({ A, z }) => [A.toBytes(), z]);
  const F = opening.F.map((point) => point.toBytes());
  return hash('dkg commit', [run.sid, params.step, dealer, F, proof, opening.rid, opening.blind]);
}

/**
 * Runs the dealing among all parties of `run`. `secret` is this party's a_i where `constants` names it.
 * Aborts naming the dealers whose commitment, proof or share is invalid.
 *
 * The echo of the openings rides on the caller's next round. The caller may store the result before that: the
 * openings fit commitments on which all agree, so all parties that get a result get the same sharing.
 */
export async function deal(run: Run, params: DealingParams, secret = 0n): Promise<Dealt> {
  const { curve, policy } = params;
  const random = isRandom(params);
  const rounds = dealingRounds(params);

  // Round 1
  const a = random ? curve.randomScalar(run.random) : secret;
  const { shares, commitments } = share(curve, policy, a, run.random);
  const opening: Opening = {
    F: commitments.slice(random ? 0 : 1),
    proof: random
      ? [dlog.prove(proofContext(run, params, run.self, '*'), { X: commitments[0]! }, { x: a }, run.random)]
      : [],
    rid: run.random(32),
    blind: run.random(32),
  };
  const committed = await run.broadcast(rounds.commit, { V: commitment(run, params, run.self, opening) });

  // Round 2, with the echo of round 1. A dealer that has shown two commitments sees the openings before the
  // echo exposes it. But they do not depend on the commitments, and no honest party gets past this round.
  const direct = peerMap(run.peers, (peer) => ({ share: shares.get(peer) ?? null }));
  const opened = await run.broadcastAndExchange(rounds.open, opening, direct);

  // Checks
  const openingOf = (peer: PartyName): Opening => ofPeer(opened, peer).broadcast;
  await run.check('dealing commitment', (peer) =>
    equalBytes(ofPeer(committed, peer).V, commitment(run, params, peer, openingOf(peer))),
  );
  await run.check('proof of knowledge of a', (peer) =>
    openingOf(peer).proof.every((proof) =>
      dlog.verify(proofContext(run, params, peer, '*'), { X: openingOf(peer).F[0]! }, proof),
    ),
  );
  const dealtBy = (peer: PartyName): bigint | null => ofPeer(opened, peer).direct.share;
  await run.check('share against its commitments', (peer) => {
    const dealt = dealtBy(peer);
    const F = withConstant(params, peer, openingOf(peer).F);
    const expected = publicShares(curve, policy, F, [run.self]).get(run.self);
    if (dealt === null || expected === undefined) return dealt === null && expected === undefined;
    return curve.multiplyBase(dealt).equals(expected);
  });

  // Sums
  const dealtToSelf = run.peers.reduce(
    (sum, peer) => sum + (dealtBy(peer) ?? 0n),
    shares.get(run.self) ?? 0n,
  );
  const openings = [opening, ...run.peers.map(openingOf)];
  const all = [run.self, ...run.peers].map((dealer, at) => withConstant(params, dealer, openings[at]!.F));
  // The sums of the commitments commit to the sum of the polynomials.
  const F = commitments.map((_, index) => curve.sum(all.map((each) => each[index]!)));
  const X = publicShares(curve, policy, F);
  // The record encodes all these points, so they share one division.
  const [constant, ...normalized] = curve.normalized([F[0]!, ...X.values()]);
  return {
    share: curve.mod(dealtToSelf),
    constant: constant!,
    publicShares: new Map(Array.from(X.keys(), (party, k) => [party, normalized[k]!])),
    rid: openings.reduce((sum, { rid }) => sum.map((byte, k) => byte ^ rid[k]!), new Uint8Array(32)),
  };
}
