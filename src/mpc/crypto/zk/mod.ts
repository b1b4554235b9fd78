/**
 * Π^mod — N is a Paillier–Blum modulus: N = p₁p₂ with primes p₁ ≡ p₂ ≡ 3 mod 4, and gcd(N, φ(N)) = 1.
 *
 * CGGMP24, "Paillier–Blum modulus", with eight N-th roots as in GRSB19, and with 64 fourth roots as in ePrint
 * 2024/1950; docs/security/protocol.md §3. Nothing must be verified about N before.
 *
 * Why a false claim passes with probability at most 2^−128, for a composite N ≡ 1 mod 4 without prime factors
 * below 2^16:
 * - If a prime p divides N and φ(N), at most one in p > 2^16 units has an N-th root. So the eight N-th roots
 *   show that gcd(N, φ(N)) = 1, and N has no square factor.
 * - The fourth powers in Z*_N have an index that is the product of 2 for each prime factor ≡ 3 mod 4 and 4
 *   for each other one. The number of the former is even, so the index is 4 for a Paillier–Blum modulus, and
 *   at least 16 otherwise.
 * - At most 4/index of all units y have a fourth power among ±y, ±wy. So the 64 fourth roots rule out an
 *   index of 16 or more.
 *
 * A y_i that is not a unit is refused together with its x_i, because it can have more roots than a unit. The
 * Jacobi symbol of w is checked as in the paper, although it follows from the rest except with probability
 * 2^−128.
 */
import { bitLength, bytesToBigint, type Random } from '../../../core/bytes.js';
import { hashStream } from '../../../core/transcript.js';
import { arithmetic } from '../math/arithmetic.js';
import { jacobi, mod } from '../math/modular.js';
import { FOURTH_ROOTS, ROOTS, type SecurityLevel } from '../math/params.js';
import { hasSmallFactor } from '../math/prime.js';
import { publicPower } from '../math/public-power.js';
import { rootExponent } from '../math/roots.js';
import { modInverse, sampleUnit } from '../math/units.js';
import type { PaillierKey } from '../paillier/keys.js';
import { contextFields, type ProofContext } from './context.js';
import { inGroup } from './ranges.js';
import type { ModProof } from './schemas.js';

export interface Statement {
  readonly level: SecurityLevel;
  /** The prover's key: the private one to prove, the public one to verify. */
  readonly key: PaillierKey;
}

export interface Witness {
  readonly p1: bigint;
  readonly p2: bigint;
}

export type Proof = ModProof;
type Bit = 0 | 1;

/** y_1 … y_64. Each is |N| + 128 bits of a stream, reduced mod N, so that the bias is below 2^−128. */
function challenges(ctx: ProofContext, N: bigint, w: bigint): readonly bigint[] {
  const width = Math.ceil(bitLength(N) / 8) + 16;
  const stream = hashStream('proof mod', [...contextFields(ctx), N, w], FOURTH_ROOTS * width);
  return Array.from(
    { length: FOURTH_ROOTS },
    (_, i) => bytesToBigint(stream.subarray(i * width, (i + 1) * width)) % N,
  );
}

/** (−1)^a w^b y mod N. */
const shifted = (N: bigint, w: bigint, a: Bit, b: Bit, y: bigint): bigint =>
  mod((a === 1 ? -1n : 1n) * (b === 1 ? w : 1n) * y, N);

const fourthPower = (x: bigint, N: bigint): bigint => {
  const square = (x * x) % N;
  return (square * square) % N;
};

/** w ← Z*_N with Jacobi symbol −1: half of all units. */
function sampleNonResidue(N: bigint, random: Random): bigint {
  for (;;) {
    const w = sampleUnit(N, random);
    if (jacobi(w, N) === -1) return w;
  }
}

/** Proves that N = p₁p₂ is a Paillier–Blum modulus. */
export function prove(ctx: ProofContext, statement: Statement, witness: Witness, random: Random): Proof {
  const { key } = statement;
  const { N } = key;
  const phi = (witness.p1 - 1n) * (witness.p2 - 1n);
  const w = sampleNonResidue(N, random);
  const y = challenges(ctx, N, w);

  const roots = arithmetic().eighthRoots?.(witness.p1, witness.p2);
  const exponent = rootExponent(witness.p1, witness.p2);
  const rootOf = (unit: bigint): bigint => roots?.ofSquare(unit) ?? key.pow(unit, exponent);
  const rootOfW = rootOf(w);
  const a: Bit[] = [];
  const b: Bit[] = [];
  const x: bigint[] = [];
  for (const yi of y) {
    // The fourth power of `root` is y times one of the four square roots of 1. If that is ±1, `root` is a
    // fourth root of ±y. If not, the same holds for w, and the two square roots multiply to ±1. So the
    // product of both roots is a fourth root of ±wy.
    const root = rootOf(yi);
    const power = fourthPower(root, N);
    const bi: Bit = power === yi || power === N - yi ? 0 : 1;
    const xi = bi === 0 ? root : (root * rootOfW) % N;
    const ai: Bit = fourthPower(xi, N) === shifted(N, w, 0, bi, yi) ? 0 : 1;
    a.push(ai);
    b.push(bi);
    x.push(xi);
  }
  const nthRoot = modInverse(N, phi)!;
  return { w, a, b, x, z: y.slice(0, ROOTS).map((yi) => key.pow(yi, nthRoot)) };
}

/**
 * Fermat's primality test. No prime passes it as composite, so one base is enough against a cheat. An honest
 * N passes, because p₁ − 1 and p₂ − 1 have only the factor 2 in common: modulo p₁, 2^(N − 1) = 1 would mean
 * 2² = 1.
 */
const isComposite = (N: bigint): boolean => publicPower(2n, N - 1n, N) !== 1n;

/** Whether N ≡ 1 mod 4, has exactly the level's length, has no prime factor below 2^16, and is composite. */
const isCandidate = (N: bigint, level: SecurityLevel): boolean =>
  N % 4n === 1n && bitLength(N) === level.modulusBits && !hasSmallFactor(N) && isComposite(N);

/** Whether `proof` shows that N is a Paillier–Blum modulus of the level's exact length. */
export function verify(ctx: ProofContext, statement: Statement, proof: Proof): boolean {
  const { N } = statement.key;
  const { w, a, b, x, z } = proof;
  if (!isCandidate(N, statement.level)) return false;
  if (a.length !== FOURTH_ROOTS || b.length !== FOURTH_ROOTS) return false;
  if (x.length !== FOURTH_ROOTS || z.length !== ROOTS) return false;
  if (!inGroup(N, [w, ...x, ...z]) || jacobi(w, N) !== -1) return false;

  const y = challenges(ctx, N, w);
  return (
    y.every((yi, i) => fourthPower(x[i]!, N) === shifted(N, w, a[i]!, b[i]!, yi)) &&
    // Compute z^N as z^(N − 1)·z, because the fast method needs an exponent below the modulus.
    z.every((zi, i) => (publicPower(zi, N - 1n, N) * zi) % N === y[i])
  );
}
