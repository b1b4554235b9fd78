/**
 * Tests for small factors and for primality, and the search for the primes of Paillier keys.
 *
 * Those are *tough* primes (Adjedj, Blokh, Couteau, Galansky, Joux and Makriyannis, ePrint 2024/1950):
 * (p − 1)/2 is a product of random primes of 256 bits. As with safe primes, the order of the squares has no
 * small factor, which is what ring-Pedersen commitments need. But a search tests a twentieth as many numbers.
 */
import type { Random } from '../../../core/bytes.js';
import { invariant, MpcError } from '../../../core/errors.js';
import { type Arithmetic, arithmetic } from './arithmetic.js';
import { sampleBelow } from './sample.js';
import { gcd } from './units.js';

/** The primes below `bound`, by the sieve of Eratosthenes. */
function primesBelow(bound: number): number[] {
  const composite = new Uint8Array(bound);
  const primes: number[] = [];
  for (let n = 2; n < bound; n += 1) {
    if (composite[n] === 1) continue;
    primes.push(n);
    for (let m = n * n; m < bound; m += n) composite[m] = 1;
  }
  return primes;
}

const productOf = (factors: readonly bigint[]): bigint => factors.reduce((all, each) => all * each, 1n);

let smallPrimorial: bigint | undefined;

/** Whether n has a prime factor below 2^16, for n > 2^16. */
export function hasSmallFactor(n: bigint): boolean {
  smallPrimorial ??= productOf(primesBelow(2 ** 16).map(BigInt));
  return gcd(smallPrimorial % n, n) !== 1n;
}

/** The primes below 2^13 in groups of four, whose products fit into a double. */
const DIVISORS = primesBelow(2 ** 13)
  .flatMap((_, k, all) => (k % 4 === 0 ? [all.slice(k, k + 4)] : []))
  .map((primes) => ({ primes, product: productOf(primes.map(BigInt)) }));

/** Whether a prime below 2^13 divides n. This removes most candidates of a search after one division. */
export const failsTrialDivision = (n: bigint): boolean =>
  DIVISORS.some(({ primes, product }) => {
    const residue = Number(n % product);
    return primes.some((prime) => residue % prime === 0);
  });

/**
 * The Miller–Rabin test for n ≡ 3 mod 4, where each round is a single power. Callers choose `rounds` for
 * random candidates (Damgård, Landrock, Pomerance, Math. Comp. 61, 1993); a chosen number would need more.
 */
export function isProbablePrime(
  n: bigint,
  rounds: number,
  random: Random,
  power: Arithmetic['power'] = arithmetic().power,
): boolean {
  for (let round = 0; round < rounds; round += 1) {
    const x = power(2n + sampleBelow(n - 3n, random), n >> 1n, n);
    if (x !== 1n && x !== n - 1n) return false;
  }
  return true;
}

const FACTOR_BITS = 256;

/** A random candidate of 256 bits that passes so many rounds is composite with probability below 2^−128. */
const FACTOR_ROUNDS = 32;

/**
 * Whether p = 2·Π factors + 1 is prime, given that the factors are. By Pocklington's theorem it is if 2^(p −
 * 1) ≡ 1, and 2^((p − 1)/f) − 1 is a unit for each factor f. The test for units is a power too, because the
 * time of a gcd would depend on p.
 */
export function isProvedPrime(p: bigint, factors: readonly bigint[]): boolean {
  const { power, powerOfTwo } = arithmetic();
  if (powerOfTwo(p - 1n, p) !== 1n) return false;
  return power(productOf(factors.map((f) => powerOfTwo((p - 1n) / f, p) - 1n)), p - 1n, p) === 1n;
}

/** All ways to choose `count` of the first `length` members of `pool`. */
function* choices(pool: readonly bigint[], count: number, length = pool.length): Generator<bigint[]> {
  if (count === 0) yield [];
  else
    for (let k = count - 1; k < length; k += 1)
      for (const earlier of choices(pool, count - 1, k)) yield [...earlier, pool[k]!];
}

/** The k-th root of n, rounded down, if it has at most {@link FACTOR_BITS} bits. */
function rootOf(n: bigint, k: number): bigint {
  let root = 0n;
  for (let bit = 1n << BigInt(FACTOR_BITS - 1); bit > 0n; bit >>= 1n)
    if ((root | bit) ** BigInt(k) <= n) root |= bit;
  return root;
}

export interface ToughPrime {
  readonly p: bigint;
  /** The primes whose product is (p − 1)/2. They are as secret as p. */
  readonly factors: readonly bigint[];
}

/**
 * A random tough prime of exactly `bits` bits, the first two of which are 1. `bits` is a multiple of 256, and
 * at least 1024. Calls `aborted` before each candidate, and throws `INTERRUPTED` when it returns true.
 *
 * Each new factor is tried with all choices of the earlier ones. A search has its own factors and returns one
 * prime, because a factor that the two primes of a key had in common would also divide N − 1.
 */
export function toughPrime(bits: number, random: Random, aborted: () => boolean): ToughPrime {
  const count = bits / FACTOR_BITS;
  invariant(Number.isInteger(count) && count >= 4, 'toughPrime: a wrong length');
  const isCandidate = (n: bigint): boolean => {
    if (aborted()) throw new MpcError('INTERRUPTED', 'the search for primes was interrupted');
    return !failsTrialDivision(n);
  };
  // Any `count` numbers between these bounds give a p of the right length.
  const low = rootOf(3n << BigInt(bits - 3), count) + 1n;
  const high = rootOf(1n << BigInt(bits - 1), count) - 3n;
  for (const pool: bigint[] = []; ;) {
    const newest = (low + sampleBelow(high - low, random)) | 3n;
    // Most of the pool is never used, so its members get only Fermat's test until they are.
    if (!isCandidate(newest) || arithmetic().powerOfTwo(newest - 1n, newest) !== 1n) continue;
    for (const earlier of choices(pool, count - 1)) {
      const factors = [...earlier, newest];
      const p = 2n * productOf(factors) + 1n;
      if (!isCandidate(p) || !isProvedPrime(p, factors)) continue;
      if (factors.every((f) => isProbablePrime(f, FACTOR_ROUNDS, random))) return { p, factors };
    }
    pool.push(newest);
  }
}
