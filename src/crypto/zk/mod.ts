/**
 * Π^mod — N is a Paillier–Blum modulus: N = p₁p₂ with primes p₁ ≡ p₂ ≡ 3 mod 4 and gcd(N, φ(N)) = 1.
 *
 * CGGMP24, "Paillier–Blum modulus", with only eight N-th roots as in GRSB19; docs/security/protocol.md §3.
 * Nothing must be verified about N before.
 *
 * Why it is sound, for an odd N without prime factors below 2^16:
 * - Suppose that a prime p divides N and φ(N). Then at most one in p > 2^16 units has an N-th root, and eight
 *   random units all have one with probability below 2^−128. So gcd(N, φ(N)) = 1, and N is square-free.
 * - The group of fourth powers in Z*_N has an index that is the product of 2 for each prime factor ≡ 3 mod 4
 *   and 4 for each other one. If the index is 8 or more, at most half of all units y have a fourth power
 *   among ±y, ±wy. With 128 random units, only the index 4 remains: two prime factors, both ≡ 3 mod 4. (A
 *   single prime fails the primality test.)
 *
 * A y_i that is not a unit is refused together with its x_i, because it can have more roots than a unit. The
 * Jacobi symbol of w is checked as in the paper, although it follows from the rest except with probability
 * 2^−128.
 */
import { bitLength, bytesToBigint, type Random } from '../../core/bytes.js';
import { hashStream } from '../../core/transcript.js';
import { jacobi, mod, modInverse } from '../math/modular.js';
import { REPETITIONS, ROOTS, type SecurityLevel } from '../math/params.js';
import { hasSmallFactor, isPrime } from '../math/prime.js';
import { publicPower } from '../math/public-power.js';
import { EighthRoots } from '../math/roots.js';
import { sampleUnit } from '../math/sample.js';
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

/** y_1 … y_128. Each is |N| + 128 bits of a stream, reduced mod N, so that the bias is below 2^−128. */
function challenges(ctx: ProofContext, N: bigint, w: bigint): readonly bigint[] {
  const width = Math.ceil(bitLength(N) / 8) + 16;
  const stream = hashStream('proof mod', [...contextFields(ctx), N, w], REPETITIONS * width);
  return Array.from(
    { length: REPETITIONS },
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

/** Proves that N = p₁p₂ is a Paillier–Blum modulus made of safe primes. */
export function prove(ctx: ProofContext, statement: Statement, witness: Witness, random: Random): Proof {
  const { key } = statement;
  const { N } = key;
  const phi = (witness.p1 - 1n) * (witness.p2 - 1n);
  const w = sampleNonResidue(N, random);
  const y = challenges(ctx, N, w);

  const roots = new EighthRoots(witness.p1, witness.p2);
  const rootOf = (unit: bigint): bigint => roots.ofSquare(unit) ?? key.pow(unit, roots.exponent);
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

/** Whether N is odd, has exactly the level's length, is composite and has no prime factor below 2^16. */
const isCandidate = (N: bigint, level: SecurityLevel): boolean =>
  N % 2n === 1n && bitLength(N) === level.modulusBits && !hasSmallFactor(N) && !isPrime(N);

/** Whether `proof` shows that N is a Paillier–Blum modulus of the level's exact length. */
export function verify(ctx: ProofContext, statement: Statement, proof: Proof): boolean {
  const { N } = statement.key;
  const { w, a, b, x, z } = proof;
  if (!isCandidate(N, statement.level)) return false;
  if (a.length !== REPETITIONS || b.length !== REPETITIONS) return false;
  if (x.length !== REPETITIONS || z.length !== ROOTS) return false;
  if (!inGroup(N, [w, ...x, ...z]) || jacobi(w, N) !== -1) return false;

  const y = challenges(ctx, N, w);
  return (
    y.every((yi, i) => fourthPower(x[i]!, N) === shifted(N, w, a[i]!, b[i]!, yi)) &&
    // Compute z^N as z^(N − 1)·z, because the fast method needs an exponent below the modulus.
    z.every((zi, i) => (publicPower(zi, N - 1n, N) * zi) % N === y[i])
  );
}
