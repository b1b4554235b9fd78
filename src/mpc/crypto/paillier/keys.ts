/**
 * Paillier keys, with arithmetic modulo N and N² (docs/security/protocol.md §2).
 *
 * Public and private keys have the same interface, {@link PaillierKey}. The private key is faster: it knows
 * the prime factors, so it computes modulo each of them (Chinese remainder theorem) and reduces exponents by
 * the group order.
 *
 * A peer chooses bases and exponents in its proofs, and through them also powers and plaintexts. None of
 * these may be reduced by a secret modulus: a number just above it would leave a short remainder, and the
 * time would reveal the modulus by a binary search. So exponents are reduced by random multiples of the
 * order, and all residues stay blinded until they are combined modulo the public N or N².
 *
 * This folder has these keys, Paillier encryption, and ring-Pedersen commitments with the same modulus.
 */
import { bitLength, randomBytes } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { arithmetic } from '../math/arithmetic.js';
import { mod } from '../math/modular.js';
import type { SecurityLevel } from '../math/params.js';
import { hasSmallFactor } from '../math/prime.js';
import { sampleBits } from '../math/sample.js';
import { modInverse } from '../math/units.js';

/** Arithmetic modulo N and N². Negative exponents need a unit as base. */
export interface PaillierKey {
  readonly N: bigint;
  /** N². */
  readonly NN: bigint;
  /** base^exponent mod N. */
  pow(base: bigint, exponent: bigint): bigint;
  /** base^exponent mod N². */
  powSquare(base: bigint, exponent: bigint): bigint;
  /** ρ^N mod N², the factor that hides the plaintext in a ciphertext. */
  nthPower(rho: bigint): bigint;
}

/** base^−1 mod N for a unit. */
function inverseOf({ N }: PaillierKey, base: bigint): bigint {
  const inverse = modInverse(base, N);
  invariant(inverse !== undefined, 'negative power of a non-unit');
  return inverse;
}

/**
 * base^−1 mod N² for a unit. Faster than a direct inversion: inverts modulo N, then lifts by one step of
 * Newton's method.
 */
function inverseSquare(key: PaillierKey, base: bigint): bigint {
  const inverse = inverseOf(key, base);
  return mod(inverse * (2n - base * inverse), key.NN);
}

/** A peer's modulus of the right size. Its proofs have not been checked yet. */
export class PublicKey implements PaillierKey {
  readonly NN: bigint;
  // N-th powers take most of the time that is spent with a key.
  readonly #nthPowers: (rho: bigint) => bigint;

  private constructor(readonly N: bigint) {
    this.NN = N * N;
    this.#nthPowers = arithmetic().nthPowers(N);
  }

  /**
   * The key with modulus N, or `undefined` unless N has exactly the level's length and no prime factor below
   * 2^16. Π^mod and Π^fac must show that N has exactly two prime factors and that both are large.
   */
  static parse(N: bigint, level: SecurityLevel): PublicKey | undefined {
    if (N <= 0n || bitLength(N) !== level.modulusBits || hasSmallFactor(N)) return undefined;
    return new PublicKey(N);
  }

  pow(base: bigint, exponent: bigint): bigint {
    return arithmetic().power(base, exponent, this.N);
  }

  powSquare(base: bigint, exponent: bigint): bigint {
    if (exponent < 0n) return this.powSquare(inverseSquare(this, base), -exponent);
    return arithmetic().power(base, exponent, this.N, 2);
  }

  nthPower(rho: bigint): bigint {
    return this.#nthPowers(rho);
  }
}

/** A peer's key whose proofs have been checked, or the party's own key. */
export interface VerifiedPublicKey extends PaillierKey {
  readonly verified: true;
}

/**
 * Marks `key` as verified. Before that, the caller must check its owner's Π^mod (N is a Paillier–Blum
 * modulus) and Π^fac (both factors exceed 2^ℓ) in the session in which the key arrived, or load a key that
 * was stored after these checks.
 */
export const verifiedPublicKey = (key: PublicKey): VerifiedPublicKey =>
  Object.assign(key, { verified: true } as const);

/** A multiple of the secret m that is new each time, and one word longer than m. */
const randomMultiple = (m: bigint): bigint => m * ((1n << 62n) | sampleBits(62, randomBytes));

/**
 * Arithmetic modulo one prime factor p of N and modulo p². All results are blinded: they are congruent to the
 * value, and not reduced.
 */
class Factor {
  /** p². */
  readonly pp: bigint;

  /** `other` is the other factor of N, `inverse` is other^−1 mod p. */
  constructor(
    readonly p: bigint,
    readonly other: bigint,
    readonly inverse: bigint,
  ) {
    this.pp = p * p;
  }

  /** base^exponent mod p, for exponent ≥ 0. */
  pow(base: bigint, exponent: bigint): bigint {
    return this.#power(base, exponent, 1);
  }

  /** The powers of a unit modulo p. */
  powersOf(base: bigint): (exponent: bigint) => bigint {
    const powers = arithmetic().blindedFixedBase(base, this.p);
    return (exponent) => powers(mod(exponent, randomMultiple(this.p - 1n)));
  }

  /** base^exponent mod p², for exponent ≥ 0. */
  powSquare(base: bigint, exponent: bigint): bigint {
    return this.#power(base, exponent, 2);
  }

  #power(base: bigint, exponent: bigint, degree: 1 | 2): bigint {
    const multiple = randomMultiple(degree === 1 ? this.p - 1n : this.pp - this.p);
    // A long exponent stays above 1, so the power of a non-unit stays 0. A test for units would divide by p.
    const reduced = exponent < multiple ? exponent : multiple + (exponent % multiple);
    return arithmetic().blindedPower(base, reduced, this.p, degree);
  }

  /**
   * ρ^N mod p². Computes ρ^other modulo p first, because a p-th power modulo p² depends only on its base
   * modulo p.
   */
  nthPower(rho: bigint): bigint {
    return arithmetic().blindedPower(this.pow(rho, this.other), this.p, this.p, 2);
  }

  /**
   * x mod p, for c ≡ (1 + xN)·ρ^N mod N². Modulo p², ρ^(N(p−1)) = 1, hence c^(p−1) = 1 + (p−1)·x·N, and
   * (c^(p−1) − 1)/p ≡ −x·other mod p.
   */
  plaintext(c: bigint): bigint {
    const quotient = (this.powSquare(c, this.p - 1n) - 1n) / this.p;
    return -quotient * this.inverse;
  }
}

/**
 * Chinese remainder theorem: the residue modulo n that is ≡ a where `selector` is 1, and ≡ b where it is 0.
 * Garner's shorter formula would divide by a secret factor of n.
 */
const crt = (a: bigint, b: bigint, selector: bigint, n: bigint): bigint => mod(b + (a - b) * selector, n);

/** A party's own key: N = p₁·p₂ for distinct tough primes (math/prime.ts) or safe primes of equal length. */
export class PrivateKey implements VerifiedPublicKey {
  readonly verified = true;
  readonly N: bigint;
  readonly NN: bigint;
  // Secrets are in private fields, which neither inspection nor JSON shows.
  readonly #first: Factor;
  readonly #second: Factor;
  /** The number that is 1 modulo p₁ and 0 modulo p₂, and the same for their squares. */
  readonly #selector: bigint;
  readonly #squareSelector: bigint;

  private constructor(p1: bigint, p2: bigint) {
    this.N = p1 * p2;
    this.NN = this.N * this.N;
    // Invert by Fermat's little theorem, because `modInverse` takes time that depends on the secret primes.
    const inverse = arithmetic().power(p2, p1 - 2n, p1);
    this.#first = new Factor(p1, p2, inverse);
    // p₂·(p₂^−1 mod p₁) + p₁·(p₁^−1 mod p₂) = N + 1.
    this.#second = new Factor(p2, p1, (this.N + 1n - p2 * inverse) / p1);
    this.#selector = p2 * inverse;
    // p₂^−2 mod p₁, lifted to p₁² by one step of Newton's method.
    const square = mod(this.#first.inverse ** 2n, p1);
    this.#squareSelector = this.#second.pp * mod(square * (2n - this.#second.pp * square), this.#first.pp);
  }

  /**
   * The key with these primes. Their primality is not checked here. Throws `BUG` unless they are
   * distinct, ≡ 3 mod 4, of the same length, and N is twice as long.
   */
  static fromPrimes(p1: bigint, p2: bigint): PrivateKey {
    const bits = bitLength(p1);
    invariant(p1 % 4n === 3n && p2 % 4n === 3n && p1 !== p2, 'not the primes of a Paillier key');
    invariant(bitLength(p2) === bits && bitLength(p1 * p2) === 2 * bits, 'primes of the wrong length');
    return new PrivateKey(p1, p2);
  }

  get p1(): bigint {
    return this.#first.p;
  }

  get p2(): bigint {
    return this.#second.p;
  }

  /** φ(N) = (p₁ − 1)(p₂ − 1). */
  get phi(): bigint {
    return (this.p1 - 1n) * (this.p2 - 1n);
  }

  pow(base: bigint, exponent: bigint): bigint {
    if (exponent < 0n) return this.pow(inverseOf(this, base), -exponent);
    return this.#combine((factor) => factor.pow(base, exponent));
  }

  /** The powers of one unit modulo N. The function holds the primes, so keep it no longer than the key. */
  powersOf(base: bigint): (exponent: bigint) => bigint {
    const first = this.#first.powersOf(base);
    const second = this.#second.powersOf(base);
    return (exponent) => crt(first(exponent), second(exponent), this.#selector, this.N);
  }

  powSquare(base: bigint, exponent: bigint): bigint {
    if (exponent < 0n) return this.powSquare(inverseSquare(this, base), -exponent);
    return this.#combineSquare((factor) => factor.powSquare(base, exponent));
  }

  nthPower(rho: bigint): bigint {
    return this.#combineSquare((factor) => factor.nthPower(rho));
  }

  /** For a unit c, the x in 0 … N − 1 with c ≡ (1 + xN)·ρ^N mod N² for some ρ. */
  plaintext(c: bigint): bigint {
    return this.#combine((factor) => factor.plaintext(c));
  }

  /** Combines residues mod p₁ and p₂ to one mod N. */
  #combine(residue: (factor: Factor) => bigint): bigint {
    return crt(residue(this.#first), residue(this.#second), this.#selector, this.N);
  }

  /** Combines residues mod p₁² and p₂² to one mod N². */
  #combineSquare(residue: (factor: Factor) => bigint): bigint {
    return crt(residue(this.#first), residue(this.#second), this.#squareSelector, this.NN);
  }
}
