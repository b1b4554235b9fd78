/**
 * The modular powers that Paillier keys and their proofs need, in TypeScript (powers.ts) and in OpenSSL
 * (modpow.ts). Points have the same two implementations, of `Group` in src/mpc/crypto/curve.
 *
 * This folder has the arithmetic on large integers.
 */
import { arithmeticName, type Implementations } from '../../../core/arithmetic-choice.js';
import { blindedModPow, FixedBase, FixedExponent, modPow } from './modpow.js';
import * as powers from './powers.js';
import { EighthRoots } from './roots.js';
import { rsaPower } from './rsa-power.js';

/**
 * Every n is greater than 1. A base may be any integer, but a negative exponent needs a unit. Results are
 * reduced, unless they are called blinded.
 */
export interface Arithmetic {
  /** base^exponent mod n^degree. All three may be secret. */
  power(base: bigint, exponent: bigint, n: bigint, degree?: 1 | 2): bigint;
  /**
   * A random number ≡ base^exponent mod n^degree, for exponent ≥ 0, a secret n, and a base that a peer may
   * have chosen. Neither base nor power is ever reduced by n^degree. A number just above it would leave a
   * short remainder, and the time would then reveal n by a binary search.
   */
  blindedPower(base: bigint, exponent: bigint, n: bigint, degree: 1 | 2): bigint;
  /** base^exponent mod n for exponent ≥ 0, in time that depends on all three. */
  publicPower(base: bigint, exponent: bigint, n: bigint): bigint;
  /** 2^exponent mod n for exponent ≥ 0, in the search for primes. Both may be secret. */
  powerOfTwo(exponent: bigint, n: bigint): bigint;
  /** The powers of one public unit modulo a public n, for secret exponents. */
  fixedBase(base: bigint, n: bigint): (exponent: bigint) => bigint;
  /** Blinded powers of one unit modulo a secret n. The unit itself is reduced, so no peer may choose it. */
  blindedFixedBase(base: bigint, n: bigint): (exponent: bigint) => bigint;
  /** ρ^n mod n² for a public n and secret ρ. */
  nthPowers(n: bigint): (rho: bigint) => bigint;
  /** The roots of Π^mod, if there is a faster way to them than by {@link power}. */
  eighthRoots?(p1: bigint, p2: bigint): EighthRoots;
}

const OPENSSL: Arithmetic = {
  power: (base, exponent, n, degree = 1) => modPow(base, exponent, degree === 1 ? n : n * n),
  blindedPower: (base, exponent, n, degree) => blindedModPow(base, exponent, degree === 1 ? n : n * n),
  publicPower: (base, exponent, n) => rsaPower(base, exponent, n) ?? modPow(base, exponent, n),
  powerOfTwo: (exponent, n) => modPow(2n, exponent, n),
  fixedBase(base, n) {
    const kept = new FixedBase(base, n);
    return (exponent) => kept.power(exponent);
  },
  // A group that is kept would leave a copy of its modulus in OpenSSL's memory.
  blindedFixedBase: (base, n) => (exponent) => blindedModPow(base, exponent, n),
  nthPowers(n) {
    const kept = new FixedExponent(n, n * n);
    return (rho) => kept.power(rho);
  },
  eighthRoots: (p1, p2) => new EighthRoots(p1, p2),
};

const IMPLEMENTATIONS: Implementations<Arithmetic> = { typescript: powers, openssl: OPENSSL };

/** The implementation that is chosen in this thread. */
export const arithmetic = (): Arithmetic => IMPLEMENTATIONS[arithmeticName()];
