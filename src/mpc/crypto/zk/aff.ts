/**
 * Π^aff — D_l = C^{x_l} · encrypt(y_l; ρ_l) under the verifier's key for l = 0, 1, with x_l ∈ ±2^ℓ and y_l ∈
 * ±2^{ℓ'}.
 *
 * CGGMP24, "Paillier affine operation", without the group element and without the encryption of y under the
 * prover's key: the checks of docs/security/protocol.md §8.3 bind x to its point. The two results share one
 * set of masks, and each has its own challenge. By the lemma in §3, a cheating prover is bound to x_l ∈
 * ±2^{ℓ+ε+1} and y_l ∈ ±2^{ℓ'+ε+1}.
 *
 * The verifier's key and parameters (N̂, s, t) have the same modulus N̂, and must have passed Π^prm, Π^mod
 * and Π^fac. C must have passed Π^enc, which shows that its plaintext is small. Otherwise D_l may reveal x_l.
 */
import { bytesToBigint, type Random } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import { PRODUCTS } from '../math/params.js';
import { publicPower } from '../math/public-power.js';
import { sampleSigned } from '../math/sample.js';
import { sampleUnit } from '../math/units.js';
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
  /** The prover's results D_0 and D_1. */
  readonly D: readonly bigint[];
}

/** The witness of one D_l. */
export interface Witness {
  readonly x: bigint;
  readonly y: bigint;
  readonly rho: bigint;
}

export type Proof = AffProof;
type FirstMessage = Pick<Proof, 'A' | 'E' | 'S' | 'F' | 'T'>;

/** e_0 and e_1, of 128 bits each. With one challenge for both, two large values could cancel each other. */
function challenges(ctx: ProofContext, statement: Statement, { A, E, S, F, T }: FirstMessage): bigint[] {
  const { key, pedersen, C, D } = statement;
  const { N, s, t } = pedersen;
  const bytes = hash('proof aff', [...contextFields(ctx), key.N, N, s, t, C, D, A, E, S, F, T]);
  return [bytes.subarray(0, 16), bytes.subarray(16)].map(bytesToBigint);
}

/** The masks of a proof, and what follows from them alone. Two proofs with the same masks reveal the x_l. */
export interface Masks extends Pick<FirstMessage, 'E' | 'F'> {
  readonly alpha: bigint;
  readonly beta: bigint;
  readonly r: bigint;
  readonly gamma: bigint;
  readonly delta: bigint;
  /** encrypt(β; r). */
  readonly B: bigint;
}

/** The commitments for one D_l, as far as they do not need x_l. */
export interface Commitments {
  readonly m: bigint;
  readonly mu: bigint;
  /** t^m. */
  readonly M: bigint;
  readonly T: bigint;
}

/** All of this is secret. */
export interface Prepared {
  readonly masks: Masks;
  readonly commitments: readonly Commitments[];
}

/** Computes everything that does not need C and the x_l: all but a few short powers. */
export function prepare(
  { key, pedersen }: Pick<Statement, 'key' | 'pedersen'>,
  ys: readonly bigint[],
  random: Random,
): Prepared {
  invariant(
    ys.length === PRODUCTS && ys.every((y) => isWithin(y, BOUND_PRIME)),
    'Π^aff: witness out of range',
  );

  const alpha = sampleSigned(BOUND * SLACK, random);
  const beta = sampleSigned(BOUND_PRIME * SLACK, random);
  const r = sampleUnit(key.N, random);
  const gamma = sampleSigned(BOUND * SLACK * pedersen.N, random);
  const delta = sampleSigned(BOUND * SLACK * pedersen.N, random);
  const B = encrypt(key, beta, r);
  const E = pedersen.commit(alpha, gamma);
  const F = pedersen.commit(beta, delta);

  const commitments = ys.map((y): Commitments => {
    const m = sampleSigned(BOUND * pedersen.N, random);
    const mu = sampleSigned(BOUND * pedersen.N, random);
    return { m, mu, M: pedersen.commit(0n, m), T: pedersen.commit(y, mu) };
  });
  return { masks: { alpha, beta, r, gamma, delta, B, E, F }, commitments };
}

/**
 * Proves that D_l = C^{x_l} · encrypt(y_l; ρ_l). Throws `BUG` unless |x_l| ≤ 2^ℓ and |y_l| ≤ 2^{ℓ'}: the
 * masks do not hide larger ones.
 */
export function prove(
  ctx: ProofContext,
  statement: Statement,
  witnesses: readonly Witness[],
  random: Random,
): Proof {
  const ys = witnesses.map(({ y }) => y);
  return complete(ctx, statement, witnesses, prepare(statement, ys, random));
}

/** Completes the proof from {@link prepare} for the same keys and y_l. */
export function complete(
  ctx: ProofContext,
  statement: Statement,
  witnesses: readonly Witness[],
  { masks, commitments }: Prepared,
): Proof {
  const { key, pedersen, C } = statement;
  const { alpha, beta, r, gamma, delta, B, E, F } = masks;
  invariant(
    witnesses.every(({ x }) => isWithin(x, BOUND)),
    'Π^aff: witness out of range',
  );
  const first = {
    A: (key.powSquare(C, alpha) * B) % key.NN,
    E,
    S: witnesses.map(({ x }, l) => (pedersen.commit(x, 0n) * commitments[l]!.M) % pedersen.N),
    F,
    T: commitments.map(({ T }) => T),
  };
  const e = challenges(ctx, statement, first);
  /** mask + Σ e_l·secret_l. */
  const response = (mask: bigint, secretOf: (l: number) => bigint): bigint =>
    e.reduce((sum, e_l, l) => sum + e_l * secretOf(l), mask);
  return {
    ...first,
    z1: response(alpha, (l) => witnesses[l]!.x),
    z2: response(beta, (l) => witnesses[l]!.y),
    z3: response(gamma, (l) => commitments[l]!.m),
    z4: response(delta, (l) => commitments[l]!.mu),
    w: e.reduce((product, e_l, l) => (product * key.pow(witnesses[l]!.rho, e_l)) % key.N, r),
  };
}

/**
 * Whether `proof` shows that each D_l encrypts the plaintext of C times a small number, plus a small number.
 */
export function verify(ctx: ProofContext, statement: Statement, proof: Proof): boolean {
  const { key, pedersen, C, D } = statement;
  const { A, E, S, F, T, z1, z2, z3, z4, w } = proof;
  if ([D, S, T].some(({ length }) => length !== PRODUCTS)) return false;
  if (!isWithin(z1, BOUND * SLACK) || !isWithin(z2, BOUND_PRIME * SLACK)) return false;
  if (!isResponse(z3, BOUND * SLACK * pedersen.N)) return false;
  if (!isResponse(z4, BOUND * SLACK * pedersen.N)) return false;
  if (!inGroup(key.N, [w], [A, C, ...D]) || !inGroup(pedersen.N, [E, ...S, F, ...T])) return false;

  const e = challenges(ctx, statement, proof);
  /** first · Π bases_l^{e_l} mod N̂. */
  const expected = (first: bigint, bases: readonly bigint[]): bigint =>
    e.reduce((product, e_l, l) => (product * publicPower(bases[l]!, e_l, pedersen.N)) % pedersen.N, first);
  return (
    pedersen.commit(z1, z3) === expected(E, S) &&
    pedersen.commit(z2, z4) === expected(F, T) &&
    (key.powSquare(C, z1) * encrypt(key, z2, w)) % key.NN ===
      e.reduce((product, e_l, l) => (product * key.powSquare(D[l]!, e_l)) % key.NN, A)
  );
}
