/**
 * A sieve for the search for safe primes (prime.ts): finds candidates without small factors near a given
 * number.
 */
import { bitLength, Secret } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';

/**
 * Distance of candidates. Every safe prime p > 7 is ≡ 11 mod 12, because neither p nor (p − 1)/2 is a
 * multiple of 2 or 3.
 */
export const STEP = 12;

/** The primes below `bound` > 2, by the sieve of Eratosthenes. */
export function primesBelow(bound: number): Uint32Array {
  const composite = new Uint8Array(bound >> 1); // for odd numbers only
  const root = Math.sqrt(bound);
  const primes = [2];
  for (let n = 3; n < bound; n += 2) {
    if (composite[n >> 1] === 1) continue;
    primes.push(n);
    if (n > root) continue;
    for (let m = n * n; m < bound; m += 2 * n) composite[m >> 1] = 1;
  }
  return Uint32Array.from(primes);
}

/** Maximal length of the primes in the sieve. */
const PRIME_BITS = 23;

/** How many bits of a number {@link residues} processes at a time: as many as {@link remainder} allows. */
const LIMB_BITS = 53 - PRIME_BITS;
const LIMB = 2 ** LIMB_BITS;

/** The primes of the sieve, by bound: all below it except 2 and 3. */
const cache = new Map<number, Uint32Array>();

function sievePrimes(bound: number): Uint32Array {
  const primes = cache.get(bound) ?? primesBelow(bound).subarray(2);
  cache.set(bound, primes);
  return primes;
}

/**
 * x mod prime, for an integer x ≥ 0 with x + prime ≤ 2^53, in less than half the time of `%`.
 *
 * This is exact, because rounding never raises the quotient x/prime to the next integer n: the quotient is at
 * most n − 1/prime, and neighbouring doubles below n are at most n/2^52 apart, which is less than 2/prime for
 * an odd prime.
 */
const remainder = (x: number, prime: number): number => x - Math.floor(x / prime) * prime;

/**
 * The residues of `value` ≥ 0 modulo `primes`, each below 2^23. Processes one limb for all primes before the
 * next limb, so that the processor can divide in parallel. Calls `pause` before each limb, which is every one
 * or two milliseconds.
 */
export function residues(value: bigint, primes: Uint32Array, pause: () => void): Float64Array {
  const result = new Float64Array(primes.length);
  const length = bitLength(value);
  for (let shift = length - (length % LIMB_BITS); shift >= 0; shift -= LIMB_BITS) {
    pause();
    append(Number(BigInt.asUintN(LIMB_BITS, value >> BigInt(shift))), result, primes);
  }
  return result;
}

function append(limb: number, residues: Float64Array, primes: Uint32Array): void {
  for (let i = 0; i < primes.length; i += 1) residues[i] = remainder(residues[i]! * LIMB + limb, primes[i]!);
}

/** The residues of a secret number ≡ 11 mod 12. They reveal the number, so they are wiped on disposal. */
export class Sieve implements Disposable {
  readonly #primes: Uint32Array;
  readonly #residues: Secret;

  /** Sieves with the primes below `bound` ≤ 2^23. For `pause`, see {@link residues}. */
  constructor(centre: bigint, bound: number, pause: () => void) {
    invariant(bound <= 2 ** PRIME_BITS, 'Sieve: the bound is too large');
    this.#primes = sievePrimes(bound);
    this.#residues = Secret.own(new Uint8Array(residues(centre, this.#primes, pause).buffer));
  }

  /**
   * All i in 0 … length − 1 for which neither p = centre + 12·(first − i) nor (p − 1)/2 is a multiple of a
   * prime in the sieve; for 0 ≤ first ≤ 2^52.
   */
  survivors(first: number, length: number): number[] {
    const struck = new Uint8Array(length);
    const centre = new Float64Array(this.#residues.bytes.buffer);
    for (let k = 0; k < centre.length; k += 1) {
      const prime = this.#primes[k]!;
      // 1/12 mod prime is (1 + prime·j)/12 with prime·j ≡ −1 mod 12, so j ≡ −prime: units mod 12 are their
      // own inverses.
      const twelfth = (1 + prime * (STEP - (prime % STEP))) / STEP;
      const i = remainder(first + centre[k]! * twelfth, prime);
      strike(struck, i, prime); // p ≡ 0
      strike(struck, i < twelfth ? i - twelfth + prime : i - twelfth, prime); // p ≡ 1
    }
    const survivors: number[] = [];
    struck.forEach((is, i) => {
      if (is === 0) survivors.push(i);
    });
    return survivors;
  }

  [Symbol.dispose](): void {
    this.#residues.dispose();
  }
}

function strike(struck: Uint8Array, from: number, prime: number): void {
  for (let i = from; i < struck.length; i += prime) struck[i] = 1;
}
