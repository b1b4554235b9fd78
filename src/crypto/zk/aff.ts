/**
 * Π^aff — D = C^x · encrypt(y; ρ) under the verifier's key, with x ∈ ±2^ℓ and y ∈ ±2^{ℓ'}.
 *
 * CGGMP24, "Paillier affine operation", without the group element and without the encryption of y under the
 * prover's key: the checks of docs/security/protocol.md §8.3 bind x to its point. A cheating prover is bound
 * to x ∈ ±2^{ℓ+ε+1} and y ∈ ±2^{ℓ'+ε+1}.
 *
 * The verifier's key and parameters (N̂, s, t) have the same modulus N̂, and must have passed Π^prm, Π^mod
 * and Π^fac. C must have passed Π^enc, which shows that its plaintext is small. Otherwise D may reveal x.
 */
import type { Random } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { challenge } from '../../core/transcript.js';
import { publicPower } from '../math/public-power.js';
import { sampleSigned, sampleUnit } from '../math/sample.js';
import { encrypt } from '../paillier/cipher.js';
import type { VerifiedPublicKey } from '../paillier/keys.js';
import type { VerifiedRingPedersen } from '../paillier/ring-pedersen.js';
import { contextFields, type ProofContext } from './context.js';
import { BOUND, BOUND_PRIME, inGroup, isResponse, isWithin, SLACK } from './ranges.js';
import type { AffProof } from './schemas.js';

export interface Statement {
  /** The verifier's key, of modulus N̂. */
  readonly key: VerifiedPublicKey;
  /** The verifier's parameters (N̂, s, t). */
  readonly pedersen: VerifiedRingPedersen;
  /** The verifier's ciphertext. */
  readonly C: bigint;
  /** The prover's result. */
  readonly D: bigint;
}

export interface Witness {
  readonly x: bigint;
  readonly y: bigint;
  readonly rho: bigint;
}

export type Proof = AffProof;
type FirstMessage = Pick<Proof, 'A' | 'E' | 'S' | 'F' | 'T'>;

function challengeOf(ctx: ProofContext, statement: Statement, { A, E, S, F, T }: FirstMessage): bigint {
  const { key, pedersen, C, D } = statement;
  const { N, s, t } = pedersen;
  return challenge('proof aff', [...contextFields(ctx), key.N, N, s, t, C, D, A, E, S, F, T]);
}

/**
 * The masks of a proof, and the values that can be computed from them without C and x. All of this is secret.
 * Two proofs with the same masks reveal x.
 */
export interface Prepared extends Pick<FirstMessage, 'E' | 'F' | 'T'> {
  readonly alpha: bigint;
  readonly beta: bigint;
  readonly r: bigint;
  readonly gamma: bigint;
  readonly delta: bigint;
  readonly m: bigint;
  readonly mu: bigint;
  /** encrypt(β; r). */
  readonly B: bigint;
  /** t^m. */
  readonly M: bigint;
}

/** Computes everything that does not need C and x: all but three short powers. */
export function prepare(
  { key, pedersen }: Pick<Statement, 'key' | 'pedersen'>,
  y: bigint,
  random: Random,
): Prepared {
  invariant(isWithin(y, BOUND_PRIME), 'Π^aff: witness out of range');

  const alpha = sampleSigned(BOUND * SLACK, random);
  const beta = sampleSigned(BOUND_PRIME * SLACK, random);
  const r = sampleUnit(key.N, random);
  const gamma = sampleSigned(BOUND * SLACK * pedersen.N, random);
  const delta = sampleSigned(BOUND * SLACK * pedersen.N, random);
  const m = sampleSigned(BOUND * pedersen.N, random);
  const mu = sampleSigned(BOUND * pedersen.N, random);

  return {
    alpha,
    beta,
    r,
    gamma,
    delta,
    m,
    mu,
    B: encrypt(key, beta, r),
    E: pedersen.commit(alpha, gamma),
    M: pedersen.commit(0n, m),
    F: pedersen.commit(beta, delta),
    T: pedersen.commit(y, mu),
  };
}

/**
 * Proves that D = C^x · encrypt(y; ρ). Throws `BUG` unless |x| ≤ 2^ℓ and |y| ≤ 2^{ℓ'}: the masks do not hide
 * larger ones.
 */
export const prove = (ctx: ProofContext, statement: Statement, witness: Witness, random: Random): Proof =>
  complete(ctx, statement, witness, prepare(statement, witness.y, random));

/** Completes the proof from {@link prepare} for the same keys and y. */
export function complete(
  ctx: ProofContext,
  statement: Statement,
  { x, y, rho }: Witness,
  { alpha, beta, r, gamma, delta, m, mu, B, E, M, F, T }: Prepared,
): Proof {
  const { key, pedersen, C } = statement;
  invariant(isWithin(x, BOUND), 'Π^aff: witness out of range');
  const first = {
    A: (key.powSquare(C, alpha) * B) % key.NN,
    E,
    S: (pedersen.commit(x, 0n) * M) % pedersen.N,
    F,
    T,
  };
  const e = challengeOf(ctx, statement, first);
  return {
    ...first,
    z1: alpha + e * x,
    z2: beta + e * y,
    z3: gamma + e * m,
    z4: delta + e * mu,
    w: (r * key.pow(rho, e)) % key.N,
  };
}

/** Whether `proof` shows that D encrypts the plaintext of C times a small number, plus a small number. */
export function verify(ctx: ProofContext, statement: Statement, proof: Proof): boolean {
  const { key, pedersen, C, D } = statement;
  const { A, E, S, F, T, z1, z2, z3, z4, w } = proof;
  if (!isWithin(z1, BOUND * SLACK) || !isWithin(z2, BOUND_PRIME * SLACK)) return false;
  if (!isResponse(z3, BOUND * SLACK * pedersen.N)) return false;
  if (!isResponse(z4, BOUND * SLACK * pedersen.N)) return false;
  if (!inGroup(key.N, [w], [A, C, D]) || !inGroup(pedersen.N, [E, S, F, T])) return false;

  const e = challengeOf(ctx, statement, proof);
  return (
    pedersen.commit(z1, z3) === (E * publicPower(S, e, pedersen.N)) % pedersen.N &&
    pedersen.commit(z2, z4) === (F * publicPower(T, e, pedersen.N)) % pedersen.N &&
    (key.powSquare(C, z1) * encrypt(key, z2, w)) % key.NN === (A * key.powSquare(D, e)) % key.NN
  );
}
