/**
 * Generates RSA keys from random probable primes (FIPS 186-5, A.1.3). OpenSSL computes with these keys
 * whichever arithmetic is chosen, so it also tests their primes.
 */

import { createPrivateKey, type KeyObject } from 'node:crypto';
import type { Random } from '../../../core/bytes.js';
import { invariant, MpcError } from '../../../core/errors.js';
import { modPow } from './modpow.js';
import { failsTrialDivision, isProbablePrime } from './prime.js';
import { rsaJwk } from './rsa-jwk.js';
import { sampleBits } from './sample.js';
import { modInverse } from './units.js';

/** The public exponent of generated keys, a prime. */
const E = 65_537n;

/**
 * Rounds of the Miller–Rabin test. For random candidates of 1024 bits or more, the result of the search is
 * then composite with probability below 2^−150 (Damgård, Landrock, Pomerance, Math. Comp. 61, 1993). The
 * bound does not hold for numbers that somebody has chosen.
 */
const ROUNDS = 8;

/** A prime p ≡ 3 mod 4 with p ≢ 1 mod e, uniform among those of `bits` bits whose first two bits are 1. */
function rsaPrime(bits: number, random: Random, aborted: () => boolean): bigint {
  for (;;) {
    if (aborted()) throw new MpcError('INTERRUPTED', 'the search for RSA primes was interrupted');
    const p = (3n << BigInt(bits - 2)) | sampleBits(bits - 2, random) | 3n;
    if (p % E !== 1n && !failsTrialDivision(p) && isProbablePrime(p, ROUNDS, random, modPow)) return p;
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
