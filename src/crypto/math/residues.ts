/**
 * Products modulo n and n² with BigInt, whose time depends on the operands. A division takes nearly twice as
 * long as a product, so all methods here replace most of it by products. Barrett's and Montgomery's
 * reductions would be slower, because BigInt has no half products.
 */
import { bitLength } from '../../core/bytes.js';
import { mod } from './modular.js';

/** The residues modulo one modulus, in some representation. */
export interface Ring<T> {
  of(x: bigint): T;
  /** In 0 … modulus − 1. */
  value(x: T): bigint;
  times(x: T, y: T): T;
  square(x: T): T;
}

/**
 * A place at which a product of two residues is *folded*: its part above 2^bits is replaced by that part
 * times `rest`, where 2^bits = quotient·n + rest.
 */
interface Fold {
  readonly bits: number;
  readonly shift: bigint;
  readonly quotient: bigint;
  readonly rest: bigint;
}

/** Each fold halves what is left to divide. It pays only while that is at least eight words. */
function foldsOf(n: bigint): Fold[] {
  const words = Math.ceil(bitLength(n) / 64);
  return (words < 8 ? [] : words < 24 ? [1.5] : [1.5, 1.25]).map((factor) => {
    const bits = 64 * Math.ceil(factor * words);
    const shift = BigInt(bits);
    return { bits, shift, quotient: (1n << shift) / n, rest: (1n << shift) % n };
  });
}

/** x mod n, for x ≥ 0. */
function reduce(x: bigint, n: bigint, folds: readonly Fold[]): bigint {
  let folded = x;
  for (const { bits, shift, rest } of folds) folded = (folded >> shift) * rest + BigInt.asUintN(bits, folded);
  return folded % n;
}

export function residues(n: bigint): Ring<bigint> {
  const folds = foldsOf(n);
  return {
    of: (x) => mod(x, n),
    value: (x) => x,
    times: (x, y) => reduce(x * y, n, folds),
    square: (x) => reduce(x * x, n, folds),
  };
}

type Digits = readonly [low: bigint, high: bigint];

/** The residues modulo n², as low + high·n. They need no product of high digits, and no division by n². */
export function residuesOfSquare(n: bigint): Ring<Digits> {
  const folds = foldsOf(n);
  function carried(lower: bigint, higher: bigint): Digits {
    let low = lower;
    let high = higher;
    for (const { bits, shift, quotient, rest } of folds) {
      const top = low >> shift;
      low = top * rest + BigInt.asUintN(bits, low);
      high += top * quotient;
    }
    const carry = low / n;
    return [low - carry * n, reduce(high + carry, n, folds)];
  }
  return {
    of: (x) => carried(mod(x, n * n), 0n),
    value: ([low, high]) => low + high * n,
    times: (x, y) => carried(x[0] * y[0], x[0] * y[1] + x[1] * y[0]),
    square: (x) => carried(x[0] * x[0], (x[0] << 1n) * x[1]),
  };
}

/** A factor f of many products modulo one modulus of at most 2w bits. */
export interface Factor {
  /** w, as a number and as a BigInt. */
  readonly bits: number;
  readonly width: bigint;
  /** f, f·2^w and f·2^2w, reduced. */
  readonly low: bigint;
  readonly middle: bigint;
  readonly high: bigint;
}

/** Returns a function that prepares reduced factors for {@link timesFactor}. */
export function factorsModulo(modulus: bigint): (f: bigint) => Factor {
  const bits = Math.ceil(bitLength(modulus) / 2);
  const width = BigInt(bits);
  return (f) => {
    const middle = (f << width) % modulus;
    return { bits, width, low: f, middle, high: (middle << width) % modulus };
  };
}

/**
 * A number ≡ value·f modulo the modulus, for value ≥ 0, without a division. Splits the value into three parts
 * of w bits and multiplies each by its own multiple of f. The result has little more than 3w bits, also after
 * many such products in a row.
 */
export function timesFactor(value: bigint, { bits, width, low, middle, high }: Factor): bigint {
  const rest = value >> width;
  return BigInt.asUintN(bits, value) * low + BigInt.asUintN(bits, rest) * middle + (rest >> width) * high;
}
