/**
 * Modular powers with secrets in OpenSSL, for the arithmetic `openssl` of arithmetic.ts.
 *
 * BigInt exponentiation is slow, and its time depends on the secrets. OpenSSL has a constant-time routine
 * that is 7 to 10 times faster. Node.js offers it through the Diffie–Hellman class, for any odd modulus: with
 * the modulus as "prime" and the exponent as private key, `computeSecret(base)` returns base^exponent.
 *
 * That class refuses to return 0, 1 and modulus − 1. A slower way for these results would reveal them by its
 * time: a peer could send elements of small order k and learn whether k divides a secret exponent. So a power
 * modulo m is computed modulo 3km for a random k, with a base that is a multiple of 3. The power is then a
 * multiple of 3 as well, as is the modulus. Hence it is neither 1 nor −1; and a power of a unit is never 0.
 * The factor 3k has three more advantages:
 *
 * - It blinds a secret m. Base and power are random modulo k, so their lengths do not depend on their
 *   remainders modulo m.
 * - OpenSSL tests a new modulus for primality, which takes as long as many powers. With a small factor, this
 *   test ends at once. So every call can make a new object, and no secret modulus stays in memory.
 * - 3k has 512 bits. OpenSSL is fastest for moduli whose length is a multiple of 512 bits. Compared with the
 *   modulus m, a power modulo 3km takes a sixth longer at 6144 bits and half as long again at 2048 bits;
 *   modulo 3m it would take twice as long.
 */
import { createDiffieHellman, type DiffieHellman } from 'node:crypto';
import { bigintToBytes, bitLength, bytesToBigint, randomBytes } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import bigintUtils from './bigint-crypto-utils.cjs';
import { mod } from './modular.js';
import { blindedPower } from './powers.js';
import { sampleBits } from './sample.js';
import { modInverse } from './units.js';

/** A random odd k for which 3k has 512 bits. */
const randomFactor = (): bigint => (1n << 510n) | sampleBits(508, randomBytes) | 1n;

/** OpenSSL refuses Diffie–Hellman moduli longer than 10,000 bits. */
const MAX_BITS = 10_000 - 512;

const ONE = Uint8Array.of(1);

/** A short exponent, which each {@link KeptGroup} uses once to check that OpenSSL computes correctly. */
const SAMPLE_EXPONENT = (1n << 64n) / 3n;

/** OpenSSL's arithmetic modulo `modulus`. The generator 2 is never used. */
const openSslGroup = (modulus: Uint8Array): DiffieHellman => createDiffieHellman(modulus, 2);

/**
 * `base` to the power of the exponent that was set. Throws when OpenSSL refuses or fails. Some versions of
 * Node.js, such as 20.20 and 22.23, then return no bytes or zeros instead of throwing; this throws there,
 * too.
 */
function powerOf(group: DiffieHellman, base: bigint): bigint {
  const bytes = bigintToBytes(base);
  try {
    const power = group.computeSecret(bytes);
    const value = bytesToBigint(power);
    power.fill(0);
    if (value === 0n) throw new RangeError('OpenSSL did not compute the power');
    return value;
  } finally {
    bytes.fill(0);
  }
}

/** base^exponent mod modulus. */
type Power = (base: bigint, exponent: bigint, modulus: bigint) => bigint;

const SAMPLE_MODULUS = (1n << 521n) - 1n;

/** Whether `power` and BigInt compute the same powers modulo {@link SAMPLE_MODULUS}. */
export function computesPowers(power: Power, exponents: readonly bigint[]): boolean {
  const base = SAMPLE_MODULUS / 7n;
  const modulus = SAMPLE_MODULUS;
  try {
    return exponents.every((e) => power(base, e, modulus) === bigintUtils.modPow(base, e, modulus));
  } catch {
    return false;
  }
}

/** Exponentiation with OpenSSL, or with BigInt where OpenSSL is not usable. There is one for each thread. */
export class Engine {
  #selfTestPassed: boolean | undefined;

  constructor(readonly makeGroup = openSslGroup) {}

  /**
   * The name of the implementation that computes the powers. The first call runs the self-test, which takes a
   * few milliseconds.
   */
  get name(): 'openssl' | 'bigint' {
    this.#selfTestPassed ??= this.selfTest();
    return this.#selfTestPassed ? 'openssl' : 'bigint';
  }

  /** See {@link modPow}. */
  power(base: bigint, exponent: bigint, modulus: bigint): bigint {
    invariant(modulus > 0n, 'modPow: the modulus must be positive');
    if (modulus === 1n) return 0n;
    let b = mod(base, modulus);
    if (exponent < 0n) {
      // Inverts the base rather than the result. Inversion is not constant time, and the base is public more
      // often.
      const inverse = modInverse(b, modulus);
      invariant(inverse !== undefined, 'modPow: negative power of a non-unit');
      b = inverse;
    }
    const e = exponent < 0n ? -exponent : exponent;
    if (e === 0n) return 1n;
    if (b === 0n) return 0n;
    return this.blindedPower(b, e, modulus) % modulus;
  }

  /** See {@link blindedModPow}. */
  blindedPower(base: bigint, exponent: bigint, modulus: bigint): bigint {
    if (exponent === 0n) return 1n;
    return this.#throughOpenSsl(base, exponent, modulus) ?? blindedPower(base, exponent, modulus, 1);
  }

  /** Whether OpenSSL and BigInt compute the same powers, also for an exponent longer than the modulus. */
  selfTest(): boolean {
    const compute: Power = (base, exponent, modulus) => this.#compute(base, exponent, modulus) % modulus;
    return computesPowers(compute, [3n, SAMPLE_MODULUS / 5n, (SAMPLE_MODULUS << 64n) / 11n]);
  }

  /** The blinded power, or `undefined` when OpenSSL cannot compute it. */
  #throughOpenSsl(base: bigint, exponent: bigint, modulus: bigint): bigint | undefined {
    const fits = modulus % 2n !== 0n && modulus % 3n !== 0n && bitLength(modulus) <= MAX_BITS;
    if (!fits || this.name === 'bigint') return undefined;
    try {
      return this.#compute(base, exponent, modulus);
    } catch {
      // OpenSSL failed after it had passed the self-test.
      return undefined;
    }
  }

  #compute(base: bigint, exponent: bigint, modulus: bigint): bigint {
    const multiple = randomFactor() * modulus;
    const blinded = mod(base + sampleBits(640, randomBytes) * modulus, multiple);
    const group = this.#groupOf(3n * multiple);
    const key = bigintToBytes(exponent);
    try {
      group.setPrivateKey(key);
      return powerOf(group, multipleOf3(blinded, modulus));
    } finally {
      // The object lives until it is garbage-collected. A new private key makes OpenSSL wipe the secret one.
      key.fill(0);
      group.setPrivateKey(ONE);
    }
  }

  #groupOf(modulus: bigint): DiffieHellman {
    const bytes = bigintToBytes(modulus);
    try {
      return this.makeGroup(bytes);
    } finally {
      bytes.fill(0);
    }
  }
}

/** The multiple of 3 among base + m, base + 2m and base + 3m, for base ≥ 0. */
function multipleOf3(base: bigint, m: bigint): bigint {
  // m ≡ ±1 mod 3, so m is its own inverse modulo 3. The factor is never 0, which would be faster.
  return base + m * (3n - ((base * m) % 3n));
}

const engine = new Engine();

/**
 * base^exponent mod modulus in 0 … modulus − 1, for modulus > 0 and any base. For a negative exponent, check
 * first that the base is a unit; otherwise this throws `BUG`.
 *
 * The time of the power depends only on the lengths of exponent and modulus, in words of 64 bits. This holds
 * for units, for moduli of at most 9,488 bits that are not multiples of 2 or 3, and where {@link engineName}
 * is `openssl`. The reductions and conversions before and after it use BigInt, which is not constant time.
 * So use {@link blindedModPow} for a peer's base and a secret modulus.
 */
export const modPow = (base: bigint, exponent: bigint, modulus: bigint): bigint =>
  engine.power(base, exponent, modulus);

/**
 * Like {@link modPow} for exponent ≥ 0 and modulus > 1, but reduces neither base nor power by the modulus.
 * The result is a random number that is congruent to the power.
 */
export const blindedModPow = (base: bigint, exponent: bigint, modulus: bigint): bigint =>
  engine.blindedPower(base, exponent, modulus);

/**
 * A group for one public modulus m, kept for many powers. They take less time than with {@link modPow},
 * because the modulus has no factor 3k. But OpenSSL tests m for primality when the group is used first,
 * which takes as long as one or two powers.
 */
class KeptGroup {
  #group: DiffieHellman | 'unusable' | undefined;

  /** `make` throws where OpenSSL does not compute the powers. */
  constructor(readonly make: () => DiffieHellman) {}

  /**
   * Returns the result of `compute`. Returns undefined if that fails, and then `modPow` must compute the
   * power.
   */
  power(compute: (group: DiffieHellman) => bigint): bigint | undefined {
    try {
      if (this.#group === undefined) {
        this.#group = 'unusable'; // This value remains if `make` throws.
        if (engineName() === 'openssl') this.#group = this.make();
      }
      return this.#group === 'unusable' ? undefined : compute(this.#group);
    } catch {
      return undefined;
    }
  }
}

/** Throws unless `power` is `base` to the power of the sample exponent. */
function checkSample(power: bigint, base: bigint, modulus: bigint): void {
  invariant(power === modPow(base, SAMPLE_EXPONENT, modulus), 'OpenSSL has computed a wrong power');
}

/** OpenSSL's arithmetic modulo `modulus`. Its public keys are powers of `generator`. */
const fixedBaseGroup = (modulus: Uint8Array, generator: Uint8Array): DiffieHellman =>
  createDiffieHellman(modulus, generator);

/**
 * Powers of one public unit modulo one public modulus, with secret exponents. As constant in time as
 * {@link modPow}, but faster after the first few.
 *
 * The base is the generator of a group, so the power is the public key that belongs to the exponent. OpenSSL
 * returns every public key. The group keeps no exponent.
 */
export class FixedBase {
  readonly #group: KeptGroup;
  /** The powers of the inverse of the base, for negative exponents. */
  #inverse: FixedBase | undefined;

  constructor(
    readonly base: bigint,
    readonly modulus: bigint,
    readonly makeGroup = fixedBaseGroup,
  ) {
    this.#group = new KeptGroup(() => {
      const group = makeGroup(bigintToBytes(modulus), bigintToBytes(base));
      checkSample(this.#compute(group, SAMPLE_EXPONENT), base, modulus);
      return group;
    });
  }

  /** base^exponent mod modulus. */
  power(exponent: bigint): bigint {
    const { base, modulus } = this;
    if (exponent < 0n) {
      this.#inverse ??= new FixedBase(modPow(base, -1n, modulus), modulus, this.makeGroup);
      return this.#inverse.power(-exponent);
    }
    if (exponent === 0n) return mod(1n, modulus);
    return this.#group.power((group) => this.#compute(group, exponent)) ?? modPow(base, exponent, modulus);
  }

  #compute(group: DiffieHellman, exponent: bigint): bigint {
    const key = bigintToBytes(exponent);
    try {
      group.setPrivateKey(key);
      const power = group.generateKeys();
      const value = bytesToBigint(power);
      power.fill(0);
      return value;
    } finally {
      key.fill(0);
      group.setPrivateKey(ONE);
      group.setPublicKey(ONE);
    }
  }
}

/**
 * How many powers {@link FixedExponent} leaves to {@link modPow} before it makes a group. For m of 4096 and
 * 6144 bits, the primality test of m takes as long as the group saves in 8 to 15 powers.
 */
const POWERS_BEFORE_GROUP = 10;

/**
 * Powers with one public exponent modulo one public modulus, of bases that may be secret. After the first
 * ten, a power takes 10 to 20 % less time than {@link modPow}.
 *
 * Time is as constant as with {@link modPow}, except for the results 0, 1 and modulus − 1. OpenSSL refuses to
 * return them, so they are computed a second time. This reveals nothing about the base that the power does
 * not reveal. But it would reveal something about a secret exponent, if a peer chose a base of small order.
 * Use {@link modPow} for secret exponents.
 */
export class FixedExponent {
  readonly #group: KeptGroup;
  #powers = 0;

  constructor(
    readonly exponent: bigint,
    readonly modulus: bigint,
    makeGroup = openSslGroup,
  ) {
    invariant(exponent > 0n, 'FixedExponent: the exponent must be positive');
    this.#group = new KeptGroup(() => {
      const group = makeGroup(bigintToBytes(modulus));
      group.setPrivateKey(bigintToBytes(SAMPLE_EXPONENT));
      checkSample(powerOf(group, 2n), 2n, modulus);
      group.setPrivateKey(bigintToBytes(exponent));
      return group;
    });
  }

  /** base^exponent mod modulus. */
  power(base: bigint): bigint {
    this.#powers += 1;
    const power =
      this.#powers > POWERS_BEFORE_GROUP
        ? this.#group.power((group) => powerOf(group, mod(base, this.modulus)))
        : undefined;
    return power ?? modPow(base, this.exponent, this.modulus);
  }
}

/**
 * The name of the implementation that computes powers in this thread. `bigint` is slow and not constant time,
 * so the user should be warned.
 */
export const engineName = (): 'openssl' | 'bigint' => engine.name;
