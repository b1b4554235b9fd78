/**
 * Private RSA keys in the form that OpenSSL imports, and the generation of such keys from random probable
 * primes (FIPS 186-5, A.1.3).
 */
import { createPrivateKey, type JsonWebKey, type KeyObject } from 'node:crypto';
import { bigintToBytes, type Random } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import { modPow } from './modpow.js';
import { modInverse } from './modular.js';
import { sampleBelow, sampleBits } from './sample.js';
import { primesBelow } from './sieve.js';

function base64url(value: bigint): string {
  const bytes = bigintToBytes(value);
  const text = Buffer.from(bytes.buffer).toString('base64url');
  bytes.fill(0);
  return text;
}

/** The private key with modulus p₁p₂, public exponent `e` and private exponent `d` (RFC 7518 §6.3). */
export const rsaJwk = (p1: bigint, p2: bigint, e: bigint, d: bigint): JsonWebKey => ({
  kty: 'RSA',
  n: base64url(p1 * p2),
  e: base64url(e),
  d: base64url(d),
  p: base64url(p1),
  q: base64url(p2),
  dp: base64url(d % (p1 - 1n)),
  dq: base64url(d % (p2 - 1n)),
  // The inverse of p₂ by Fermat's little theorem, because `modInverse` takes time that depends on the primes.
  qi: base64url(modPow(p2, p1 - 2n, p1)),
});

/** The public exponent of generated keys, a prime. */
const E = 65_537n;

/**
 * Rounds of the Miller–Rabin test. For random candidates of 1024 bits or more, the result of the search is
 * then composite with probability below 2^−150 (Damgård, Landrock, Pomerance, Math. Comp. 61, 1993). The
 * bound does not hold for numbers that somebody has chosen.
 */
const ROUNDS = 8;

/** Candidates are first divided by the primes below this bound. */
const TRIAL_BOUND = 2 ** 13;

/** The Miller–Rabin test for p ≡ 3 mod 4, where each round is a single power in constant time. */
function isProbablePrime(p: bigint, random: Random): boolean {
  for (let round = 0; round < ROUNDS; round += 1) {
    const power = modPow(2n + sampleBelow(p - 3n, random), p >> 1n, p);
    if (power !== 1n && power !== p - 1n) return false;
  }
  return true;
}

/** A prime p ≡ 3 mod 4 with p ≢ 1 mod e, uniform among those of `bits` bits whose first two bits are 1. */
function rsaPrime(bits: number, random: Random, aborted: () => boolean): bigint {
  const divisors = Array.from(primesBelow(TRIAL_BOUND), BigInt);
  for (;;) {
    if (aborted()) throw new MpcError('INTERRUPTED', 'the search for RSA primes was interrupted');
    const p = (3n << BigInt(bits - 2)) | sampleBits(bits - 2, random) | 3n;
    if (p % E !== 1n && divisors.every((divisor) => p % divisor !== 0n) && isProbablePrime(p, random))
      return p;
  }
}

/**
 * A new RSA key with a modulus of `bits` ≥ 2048 bits and the exponent 65537. Calls `aborted` before each
 * candidate, and throws `INTERRUPTED` when it returns true.
 *
 * OpenSSL 3.0 takes half as long again, because it also searches for auxiliary primes. And it cannot be
 * interrupted, so it needs a process of its own.
 */
export function generateRsaKey(bits: number, random: Random, aborted: () => boolean): KeyObject {
  invariant(bits >= 2048, 'generateRsaKey: too short for the test of primes');
  const p1 = rsaPrime(bits / 2, random, aborted);
  const p2 = rsaPrime(bits / 2, random, aborted);
  // Fermat's method would factor the product of close primes.
  invariant((p1 - p2) ** 2n > 1n << BigInt(bits - 200), 'the random generator is broken');
  // After its first division, Euclid's algorithm sees only numbers below e.
  const d = modInverse(E, (p1 - 1n) * (p2 - 1n))!;
  return createPrivateKey({ key: rsaJwk(p1, p2, E, d), format: 'jwk' });
}
