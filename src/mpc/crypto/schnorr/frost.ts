/**
 * The arithmetic of FROST (RFC 9591 §4, §5), with the symbols of docs/security/protocol.md §8, Schnorr
 * signatures.
 *
 * This folder has the computations for Schnorr signatures, on Ed25519 and BIP-340. The rounds of the protocol
 * are in src/mpc/protocol/sign-schnorr.ts.
 */
import { concatBytes, type Secret } from '../../../core/bytes.js';
import type { Curve, Point } from '../curve/curve.js';
import { short, suiteOf } from './suites.js';

/** A signer's public commitment to its two nonces. */
export interface Commitment {
  /** The position of the signer among the leaves of the policy, counted from 1. */
  readonly id: number;
  readonly D: Point;
  readonly E: Point;
}

/** nonce_generate (§4.1), for 32 fresh bytes and the share x. */
export function nonceOf(curve: Curve, fresh: Uint8Array, x: Secret): bigint {
  const suite = suiteOf(curve);
  const share = suite.scalar(x.bytes);
  const input = concatBytes(fresh, share);
  try {
    return curve.mod(suite.toScalar('nonce', input));
  } finally {
    for (const bytes of [share, input]) bytes.fill(0);
  }
}

/** The ρ_j (§4.4), for commitments in the order of their ids. */
export function bindingFactors(K: Point, M: Uint8Array, commitments: readonly Commitment[]): bigint[] {
  const { curve } = K;
  const { scalar, element, toBytes, toScalar } = suiteOf(curve);
  const ids = commitments.map(({ id }) => scalar(curve.scalarBytes(BigInt(id))));
  const L = concatBytes(...commitments.flatMap(({ D, E }, j) => [ids[j]!, element(D), element(E)]));
  const prefix = concatBytes(element(K), toBytes('msg', M), toBytes('com', L));
  return ids.map((id) => curve.mod(toScalar('rho', concatBytes(prefix, id))));
}

/** R = Σ D_j + ρ_j·E_j (§4.5), which may be the identity. */
export const noncePoint = (
  curve: Curve,
  commitments: readonly Commitment[],
  rhos: readonly bigint[],
): Point =>
  curve.publicSum({
    multiples: commitments.map(({ E }, j) => [E, rhos[j]!]),
    points: commitments.map(({ D }) => D),
  });

/** c (§4.6). */
export const challengeOf = (R: Point, K: Point, M: Uint8Array): bigint =>
  K.curve.mod(suiteOf(K.curve).challenge(concatBytes(short(R), short(K), M)));

/** The public factors of one signer's partial signature: z_j = σ(R)·(d_j + ρ_j·e_j) + weight·x_j. */
export interface Factors {
  readonly rho: bigint;
  /** c·g·λ_j. */
  readonly weight: bigint;
}

/**
 * z_i (§5.2), with the two summands of x_i. The nonces hide the first summand before the second joins it: the
 * plain sum of the two products is a multiple of x_i again, and the time to reduce that would reveal its
 * size.
 */
export function frostPartial(
  R: Point,
  { rho, weight }: Factors,
  [d, e]: readonly [bigint, bigint],
  [first, second]: readonly [bigint, bigint],
): bigint {
  const { curve } = R;
  const hidden = curve.mod(suiteOf(curve).sign(R) * (d + rho * e) + weight * first);
  return curve.mod(hidden + weight * second);
}

/** All values that the partial signature of a signer is checked against. X is the signer's public share. */
export interface PartialStatement extends Factors, Pick<Commitment, 'D' | 'E'> {
  readonly X: Point;
}

/** Whether z·G = σ(R)·(D + ρ·E) + weight·X (§5.4). */
export function isFrostPartial(z: bigint, R: Point, { D, E, X, rho, weight }: PartialStatement): boolean {
  const { curve } = R;
  const nonce = curve
    .publicSum({ multiples: [[E, rho]], points: [D] })
    .multiplyPublic(suiteOf(curve).sign(R));
  return curve.publicSum({ ofBase: z, multiples: [[X, -weight]] }).equals(nonce);
}

/** short(R) ‖ sc(z), 64 bytes (§5.3). */
export const signatureBytes = (R: Point, z: bigint): Uint8Array =>
  concatBytes(short(R), suiteOf(R.curve).scalar(R.curve.scalarBytes(z)));
