/**
 * The `Arithmetic` of arithmetic.ts in TypeScript, with the products of residues.ts.
 *
 * **This is not constant time** (docs/security/side-channels.md). A product takes the same steps for all
 * operands. For a secret exponent, the sequence of products depends only on its length in words of 64 bits.
 * But these leak:
 *
 * - The digits of an exponent choose the table entries that are read.
 * - BigInt converts inputs and results, and divides a constant by the modulus, which may be a secret prime.
 * - Until V8 has optimised the products, their time depends on which words are small integers.
 */
import { bigintToBytes, bitLength } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { mod } from './modular.js';
import { hasRing, type Residue, Ring } from './residues.js';
import { modInverse } from './units.js';

/** The bits of a digit of a secret exponent. */
const WIDTH = 5;
const DIGITS = 2 ** WIDTH;

/** The number of digits for |e|. It does not tell how many zeros the first word of e begins with. */
const digitCount = (e: bigint): number => Math.ceil((64 * Math.ceil(bitLength(e) / 64)) / WIDTH);

/** The `count` lowest digits of e, of at most eight bits each, the lowest first. The caller wipes them. */
export function digitsOf(e: bigint, count: number, width: number): Uint8Array {
  const bits = width * count;
  const bytes = bigintToBytes(BigInt.asUintN(bits, e), (bits >> 3) + 2).reverse();
  const digits = new Uint8Array(count);
  for (let k = 0; k < count; k += 1) {
    const at = width * k;
    digits[k] = ((bytes[at >> 3]! | (bytes[(at >> 3) + 1]! << 8)) >> (at & 7)) & ((1 << width) - 1);
  }
  bytes.fill(0);
  return digits;
}

function inverseOf(x: bigint, modulus: bigint): bigint {
  const inverse = modInverse(x, modulus);
  invariant(inverse !== undefined, 'negative power of a non-unit');
  return inverse;
}

/** Fixed windows: one product for each digit, also for a 0. */
function windowedPower(ring: Ring, base: Residue, exponent: bigint): Residue {
  const table = [ring.one, base, ...ring.zeros(DIGITS - 2)];
  for (let k = 2; k < DIGITS; k += 1) ring.times(table[k]!, table[k >> 1]!, table[(k + 1) >> 1]!);
  const digits = digitsOf(exponent, digitCount(exponent), WIDTH);
  const x = ring.copyOf(table[digits.at(-1) ?? 0]!);
  for (let k = digits.length - 2; k >= 0; k -= 1) ring.times(x, ring.raise(x, WIDTH), table[digits[k]!]!);
  digits.fill(0);
  return x;
}

/** For moduli that are even or very long. No key has one, so this need not be fast or blinded. */
function plainPower(base: bigint, exponent: bigint, modulus: bigint): bigint {
  let x = 1n;
  for (const bit of exponent.toString(2)) x = mod(x * x * (bit === '1' ? base : 1n), modulus);
  return x;
}

export function blindedPower(base: bigint, exponent: bigint, n: bigint, degree: 1 | 2): bigint {
  if (!hasRing(n)) return plainPower(base, exponent, n ** BigInt(degree));
  const ring = new Ring(n, degree);
  return ring.blindedValue(windowedPower(ring, ring.of(ring.blinded(base)), exponent));
}

export function power(base: bigint, exponent: bigint, n: bigint, degree: 1 | 2 = 1): bigint {
  const modulus = degree === 1 ? n : n * n;
  if (exponent < 0n) return power(inverseOf(base, modulus), -exponent, n, degree);
  return blindedPower(base, exponent, n, degree) % modulus;
}

/** A product with 2 costs nothing, so this needs no table. No peer chooses the base, so it is not blinded. */
export function powerOfTwo(exponent: bigint, n: bigint): bigint {
  if (!hasRing(n)) return power(2n, exponent, n);
  const ring = new Ring(n, 1);
  const x = ring.copyOf(ring.one);
  const bits = digitsOf(exponent, bitLength(exponent), 1);
  for (let k = bits.length - 1; k >= 0; k -= 1) ring.squareAndDouble(x, bits[k]!);
  bits.fill(0);
  return ring.value(x);
}

/** Sliding windows, each of which begins and ends with a 1. The steps depend on e ≥ 0, not on the base. */
function slidingPower(ring: Ring, base: bigint, e: bigint): bigint {
  const bits = e.toString(2);
  const width = bits.length > 672 ? 6 : 4;
  const oddPowers = [ring.of(base)];
  const square = ring.raise(ring.copyOf(oddPowers[0]!), 1);
  for (const entry of ring.zeros(2 ** (width - 1) - 1))
    oddPowers.push(ring.times(entry, oddPowers.at(-1)!, square));
  const x = ring.copyOf(ring.one);
  for (let from = 0, to = 0; from < bits.length; from = to) {
    const isZero = bits[from] === '0';
    to = 1 + (isZero ? from : bits.lastIndexOf('1', from + width - 1));
    ring.raise(x, to - from);
    if (!isZero) ring.times(x, x, oddPowers[Number.parseInt(bits.slice(from, to), 2) >> 1]!);
  }
  return ring.value(x);
}

export const publicPower = (base: bigint, exponent: bigint, n: bigint): bigint =>
  hasRing(n) ? slidingPower(new Ring(n, 1), base, exponent) : power(base, exponent, n);

export function nthPowers(n: bigint): (rho: bigint) => bigint {
  return (rho) => (hasRing(n) ? slidingPower(new Ring(n, 2), rho, n) : power(rho, n, n, 2));
}

/**
 * Yao's method (SIAM J. Comput. 5, 1976). A table keeps base^(32^k), and grows with the exponents. Each entry
 * is multiplied into the bucket of its digit, so a power needs no squaring. The result is the product of all
 * buckets, each to the power of its digit.
 */
function tablePowers(ring: Ring, base: bigint): (exponent: bigint) => bigint {
  const table = [ring.of(base)];
  /** Inverses of table entries. A negative e has the digits of e + 32^count, and is divided by that entry. */
  const inverses: Residue[] = [];
  const buckets = ring.zeros(DIGITS);
  return (exponent) => {
    const count = digitCount(exponent);
    for (const entry of ring.zeros(Math.max(0, count + 1 - table.length)))
      table.push(ring.raise(ring.set(entry, table.at(-1)!), WIDTH));
    if (exponent < 0n) inverses[count] ??= ring.of(inverseOf(ring.value(table[count]!), ring.modulus));

    for (const bucket of buckets) ring.set(bucket, ring.one);
    const digits = digitsOf(exponent, count, WIDTH);
    for (let k = 0; k < count; k += 1) ring.times(buckets[digits[k]!]!, buckets[digits[k]!]!, table[k]!);
    digits.fill(0);

    const x = ring.copyOf(exponent < 0n ? inverses[count]! : ring.one);
    const above = ring.set(buckets[0]!, ring.one);
    for (let digit = DIGITS - 1; digit > 0; digit -= 1)
      ring.times(x, x, ring.times(above, above, buckets[digit]!));
    // The buckets are kept for the next power, and would tell about this exponent.
    for (const bucket of buckets) bucket.low.fill(0);
    return ring.blindedValue(x);
  };
}

export function blindedFixedBase(base: bigint, n: bigint): (exponent: bigint) => bigint {
  if (!hasRing(n)) return (exponent) => power(base, exponent, n);
  // Most jobs load parameters whose powers they never need.
  let powers: ((exponent: bigint) => bigint) | undefined;
  return (exponent) => {
    if (exponent === 0n) return 1n;
    powers ??= tablePowers(new Ring(n, 1), base);
    return powers(exponent);
  };
}

export function fixedBase(base: bigint, n: bigint): (exponent: bigint) => bigint {
  const blinded = blindedFixedBase(base, n);
  return (exponent) => blinded(exponent) % n;
}
