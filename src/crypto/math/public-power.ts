/**
 * Modular powers where base, exponent and modulus are public, for the verification of proofs. Use modpow.ts
 * for secrets.
 *
 * A single power is an RSA encryption if possible (rsa-power.ts), otherwise `modPow`. Many powers of one base
 * share products.
 */
import { bitLength } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { modPow } from './modpow.js';
import { mod } from './modular.js';
import { rsaPower } from './rsa-power.js';

/**
 * base^exponent mod modulus in 0 … modulus − 1, for modulus > 0, exponent ≥ 0 and any base. The time depends
 * on all three, so none may be secret. Faster than `modPow` for odd moduli of 512 to 3072 bits and exponents
 * below them.
 */
export function publicPower(base: bigint, exponent: bigint, modulus: bigint): bigint {
  invariant(exponent >= 0n, 'publicPower: a negative exponent');
  return rsaPower(base, exponent, modulus) ?? modPow(base, exponent, modulus);
}

/** How many exponents are processed together. Seven take little longer, nine take 10 % longer. */
const GROUP = 8;

/**
 * base^e mod modulus for each e of `exponents`. Like {@link publicPower}, but faster for many long exponents.
 *
 * This is Yao's method (SIAM J. Comput. 5, 1976) for eight exponents at a time. Bit k of the eight exponents
 * forms a number below 256, and the factor base^(2^k) is multiplied into the bucket with that number. The
 * powers are then products of buckets. 128 exponents of 2048 bits need 335 products each instead of 2400, and
 * four out of five products need no division. This outweighs that BigInt takes three to five times as long as
 * OpenSSL for a product.
 */
export function publicPowers(base: bigint, exponents: readonly bigint[], modulus: bigint): bigint[] {
  invariant(modulus > 0n, 'publicPowers: the modulus must be positive');
  invariant(
    exponents.every((exponent) => exponent >= 0n),
    'publicPowers: a negative exponent',
  );
  const places = Math.max(0, ...exponents.map(bitLength));
  const factors: Factor[] = [];
  for (let power = mod(base, modulus); factors.length < places; ) {
    const factor = factorOf(power, modulus);
    factors.push(factor);
    power = times(power, factor) % modulus;
  }
  const groups = Array.from({ length: Math.ceil(exponents.length / GROUP) }, (_, k) =>
    exponents.slice(k * GROUP, (k + 1) * GROUP),
  );
  return groups.flatMap((group) => productsOf(factors, group, modulus));
}

/** A factor f of many products modulo one modulus of at most 2w bits. */
interface Factor {
  /** w, as a number and as a BigInt. */
  readonly bits: number;
  readonly width: bigint;
  /** f, f·2^w and f·2^2w, reduced. */
  readonly low: bigint;
  readonly middle: bigint;
  readonly high: bigint;
}

function factorOf(f: bigint, modulus: bigint): Factor {
  const bits = Math.ceil(bitLength(modulus) / 2);
  const width = BigInt(bits);
  const middle = (f << width) % modulus;
  return { bits, width, low: f, middle, high: (middle << width) % modulus };
}

/**
 * A number ≡ value·f modulo the modulus, for value ≥ 0, without a division, which would take longer. Splits
 * the value into three parts of w bits and multiplies each by its own multiple of f. The result has little
 * more than 3w bits, also after many such products in a row.
 */
function times(value: bigint, { bits, width, low, middle, high }: Factor): bigint {
  const rest = value >> width;
  return BigInt.asUintN(bits, value) * low + BigInt.asUintN(bits, rest) * middle + (rest >> width) * high;
}

/**
 * For each exponent, the product of the factors at whose bit position the exponent has a 1. Factors and bit
 * positions start at the lowest bit.
 */
function productsOf(factors: readonly Factor[], exponents: readonly bigint[], modulus: bigint): bigint[] {
  const rows = exponents.map((exponent) => exponent.toString(2).padStart(factors.length, '0'));
  const buckets = new Array<bigint>(2 ** exponents.length).fill(1n);
  factors.forEach((factor, place) => {
    let column = 0;
    for (const row of rows) column = 2 * column + (row[row.length - 1 - place] === '1' ? 1 : 0);
    buckets[column] = times(buckets[column]!, factor);
  });
  // The upper half of the buckets belongs to the first exponent. For the others, both halves are merged.
  let products = buckets.map((bucket) => bucket % modulus);
  return exponents.map(() => {
    const upper = products.splice(products.length / 2);
    products = products.map((product, k) => (product * upper[k]!) % modulus);
    return upper.reduce((product, factor) => (product * factor) % modulus);
  });
}
