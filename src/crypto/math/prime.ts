/** Primality tests, also for numbers that a peer chose, and the search for safe primes. */
import { checkPrimeSync } from 'node:crypto';
import type { Random } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import { gcd } from './modular.js';
import { rsaPower } from './rsa-power.js';
import { sampleBelow, sampleBits } from './sample.js';
import { primesBelow, Sieve, STEP } from './sieve.js';

/**
 * Whether n is prime, by OpenSSL's Miller–Rabin test with at least 64 random bases. Even a composite that an
 * adversary constructed passes with probability at most 2^−128.
 */
export const isPrime = (n: bigint): boolean => n > 1n && checkPrimeSync(n);

/** Whether p = 2p' + 1 with p and p' prime. */
export const isSafePrime = (p: bigint): boolean => p % 2n === 1n && isPrime((p - 1n) / 2n) && isPrime(p);

let smallPrimorial: bigint | undefined;

/** Whether n has a prime factor below 2^16, for n > 2^16. */
export function hasSmallFactor(n: bigint): boolean {
  smallPrimorial ??= primesBelow(2 ** 16).reduce((product, prime) => product * BigInt(prime), 1n);
  return gcd(smallPrimorial % n, n) !== 1n;
}

/**
 * How many candidates are sieved together, in a window at a random position: bits²/64. At any length, a
 * window contains 1/4 safe prime on average.
 *
 * A search that walked on from one random start until it met a prime would prefer primes after large gaps.
 * The limited window limits this bias: with λ = 1/4, no prime is more than λ/(1 − e^−λ) = 1.13 times as
 * likely as the average, which costs less than 0.2 bits of min-entropy.
 */
const windowLength = (bits: number): number => Math.ceil(bits ** 2 / 64);

/**
 * The sieve removes every p for which p or (p − 1)/2 has a prime factor below this bound: 2^21 at 1024 bits.
 * Half or twice the bound makes no difference: what the sieve loses, the primality tests gain.
 */
const sieveBound = (bits: number): number => 2 * bits ** 2;

/**
 * All windows of a search start within 12·2^48 of one random number. So only this number has to be divided by
 * all primes of the sieve. About 2^32 safe primes of 1024 bits are in this range, or 2^31 of 1536 bits, with
 * a deviation of one in 2^15. So the result is distributed as with windows anywhere. Each search returns only
 * one prime, because the product of two primes that are so close could be factored.
 */
const REACH_BITS = 48;

/**
 * A random safe prime of exactly `bits` bits, the first two of which are 1; for 128 to 2048 bits.
 *
 * Tests about 770 candidates at 1024 bits and 1550 at 1536 bits. Calls `aborted` at least every two
 * milliseconds, and throws `INTERRUPTED` when it returns true.
 */
export function safePrime(bits: number, random: Random, aborted: () => boolean): bigint {
  invariant(bits >= 128, 'safePrime: too short for the sieve');
  const pause = (): void => {
    if (aborted()) throw new MpcError('INTERRUPTED', 'the search for safe primes was interrupted');
  };
  const centre = randomCentre(bits, random);
  using sieve = new Sieve(centre, sieveBound(bits), pause);
  for (;;) {
    const first = Number(sampleBits(REACH_BITS, random));
    for (const i of sieve.survivors(first, windowLength(bits))) {
      pause();
      const p = centre + BigInt(STEP * (first - i));
      if (isSafeCandidate(p)) return p;
    }
  }
}

/**
 * A random number ≡ 11 mod 12, far enough from the ends of 3·2^(bits − 2) … 2^bits that all windows stay
 * inside.
 */
function randomCentre(bits: number, random: Random): bigint {
  const top = 1n << BigInt(bits - 2);
  const reach = 1n << BigInt(REACH_BITS);
  const steps = reach + sampleBelow(top / BigInt(STEP) - 2n * reach, random);
  return 3n * top + BigInt(STEP) * steps - 1n;
}

/**
 * {@link isSafePrime} for p ≡ 11 mod 12, faster. Let p' = (p − 1)/2.
 *
 * First it computes 3^p' mod p. This is 1 for a prime p ≡ 11 mod 12, where 3 is a square, and for hardly any
 * composite. So it saves the 64 rounds of OpenSSL's test for p' in the 27 of 28 cases where p' is prime but p
 * is not. And if p' is prime, the result 1 proves that p is prime, too (Pocklington's theorem: p' > √p
 * divides p − 1, 3^(p − 1) ≡ 1, and 3² − 1 has no common factor with p).
 *
 * The time of this power depends on its exponent p', which is secret if p is chosen. That is acceptable,
 * because each round of OpenSSL's test has the same property: it uses the same routine (BN_mod_exp_mont),
 * with the odd part of p' − 1 as exponent. One power more adds nothing to these 64.
 */
function isSafeCandidate(p: bigint): boolean {
  const half = (p - 1n) / 2n;
  const power = rsaPower(3n, half, p);
  return power === undefined ? isSafePrime(p) : power === 1n && isPrime(half);
}
