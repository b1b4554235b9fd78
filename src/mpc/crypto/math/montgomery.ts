/**
 * Montgomery's product (Math. Comp. 44, 1985) in floating point. It takes two thirds of the time of BigInt,
 * allocates nothing, and no branch or index depends on the value of a number.
 *
 * A number is a row of signed words of 24 bits, the lowest first. Their count is one of 8, 12, 16 …, and R is
 * 2^24 to the power of that count. The modulus m is ≡ −1 modulo 2^24. So a sum that ends in the word w
 * becomes divisible by 2^24 when w·m is added.
 *
 * Why nothing is rounded: doubles hold all integers up to 2^53 = 128·2^46. A word is at most 2^23 + 2^7 in
 * magnitude, so a product of two words is little more than 2^46. Only the highest word may be larger, by 1 %,
 * and it enters each column once. A column collects at most 121 such products before its carry is taken:
 * see {@link rowsBetweenCarries}.
 */

export type Words = Float64Array;

export const WORD_BITS = 24;

/** Enough for the square of a modulus of 3072 bits. */
export const MAX_WORDS = 260;

/** Doubles near 3·2^75 are 2^24 apart. So adding and subtracting that number rounds to a multiple of 2^24. */
const ROUND = 3 * 2 ** 75;
const DOWN = 2 ** -WORD_BITS;

// The operands are copied into fixed arrays, because V8 compiles faster code for arrays that it knows.

/** A product has four more columns than words. Arrays of equal length share the checks of an index. */
const LENGTH = MAX_WORDS + 4;
/** The second factor. */
const Y = new Float64Array(LENGTH);
/** The modulus. */
const M = new Float64Array(LENGTH);
/** −k, where the last product has added k·m. */
const QUOTIENT = new Float64Array(LENGTH);
const COLUMNS = new Float64Array(4 + LENGTH);
/** The columns that are not finished. */
const SUM = COLUMNS.subarray(4);
/** LOWER[j] is SUM[j − 4]. */
const LOWER = COLUMNS.subarray(0, LENGTH);

let modulus: Words | undefined;

/** Chooses the modulus of the following products. */
export function useModulus(next: Words): void {
  if (next === modulus) return;
  modulus = next;
  M.set(next);
}

/** Overwrites what the products have left behind, and their modulus. */
export function wipe(): void {
  modulus = undefined;
  for (const words of [Y, M, QUOTIENT, COLUMNS]) words.fill(0);
}

/**
 * Four rows of the product: adds factor·Y times the words i … i + 3 of x to SUM, then adds a multiple of the
 * modulus that clears the four lowest words, and drops them. All loops are unrolled, so that the operands
 * stay in registers.
 */
function addRows(x: Words, i: number, count: number, factor: number, isSquare: boolean): void {
  const a = x[i]!;
  const b = x[i + 1]!;
  const c = x[i + 2]!;
  const d = x[i + 3]!;
  const x0 = factor * a;
  const x1 = factor * b;
  const x2 = factor * c;
  const x3 = factor * d;

  // The first columns. In a square, four words multiply themselves, twice all higher words, and no lower one.
  let y0 = 0;
  let y1 = 0;
  let y2 = 0;
  let y3 = 0;
  let j = 4;
  if (isSquare) {
    j += i;
    SUM[i]! += a * a;
    SUM[i + 1]! += x0 * b;
    SUM[i + 2]! += x0 * c + b * b;
    SUM[i + 3]! += x0 * d + x1 * c;
    SUM[j]! += x1 * d + c * c;
    SUM[j + 1]! += x2 * d;
    SUM[j + 2]! += d * d;
  } else {
    y0 = Y[0]!;
    y1 = Y[1]!;
    y2 = Y[2]!;
    y3 = Y[3]!;
    SUM[0]! += x0 * y0;
    SUM[1]! += x0 * y1 + x1 * y0;
    SUM[2]! += x0 * y2 + x1 * y1 + x2 * y0;
    SUM[3]! += x0 * y3 + x1 * y2 + x2 * y1 + x3 * y0;
  }

  // The multiple k of the modulus. Each step waits for the one before, so they come ahead of the next loop,
  // which the processor can run meanwhile.
  let m1 = M[1]!;
  let m2 = M[2]!;
  let m3 = M[3]!;
  const column0 = SUM[0]!;
  const carry0 = column0 + ROUND - ROUND;
  const k0 = column0 - carry0;
  const column1 = SUM[1]! + carry0 * DOWN + k0 * m1;
  const carry1 = column1 + ROUND - ROUND;
  const k1 = column1 - carry1;
  const column2 = SUM[2]! + k0 * m2 + carry1 * DOWN + k1 * m1;
  const carry2 = column2 + ROUND - ROUND;
  const k2 = column2 - carry2;
  const column3 = SUM[3]! + k0 * m3 + k1 * m2 + carry2 * DOWN + k2 * m1;
  const carry3 = column3 + ROUND - ROUND;
  const k3 = column3 - carry3;
  QUOTIENT[i] = -k0;
  QUOTIENT[i + 1] = -k1;
  QUOTIENT[i + 2] = -k2;
  QUOTIENT[i + 3] = -k3;

  // The other columns of x·Y.
  for (; j < count; j += 4) {
    y0 = Y[j]!;
    SUM[j]! += x0 * y0 + x1 * y3 + x2 * y2 + x3 * y1;
    y1 = Y[j + 1]!;
    SUM[j + 1]! += x0 * y1 + x1 * y0 + x2 * y3 + x3 * y2;
    y2 = Y[j + 2]!;
    SUM[j + 2]! += x0 * y2 + x1 * y1 + x2 * y0 + x3 * y3;
    y3 = Y[j + 3]!;
    SUM[j + 3]! += x0 * y3 + x1 * y2 + x2 * y1 + x3 * y0;
  }
  const top0 = SUM[count]! + x1 * y3 + x2 * y2 + x3 * y1;
  const top1 = SUM[count + 1]! + x2 * y3 + x3 * y2;
  const top2 = SUM[count + 2]! + x3 * y3;

  // The other columns of k·m. All move down by four words.
  SUM[4]! += carry3 * DOWN;
  for (j = 4; j < count; j += 4) {
    const m0 = M[j]!;
    LOWER[j] = SUM[j]! + k0 * m0 + (k1 * m3 + k2 * m2 + k3 * m1);
    m1 = M[j + 1]!;
    LOWER[j + 1] = SUM[j + 1]! + k0 * m1 + (k1 * m0 + k2 * m3 + k3 * m2);
    m2 = M[j + 2]!;
    LOWER[j + 2] = SUM[j + 2]! + k0 * m2 + (k1 * m1 + k2 * m0 + k3 * m3);
    m3 = M[j + 3]!;
    LOWER[j + 3] = SUM[j + 3]! + k0 * m3 + (k1 * m2 + k2 * m1 + k3 * m0);
  }
  LOWER[count] = top0 + k1 * m3 + k2 * m2 + k3 * m1;
  LOWER[count + 1] = top1 + k2 * m3 + k3 * m2;
  LOWER[count + 2] = top2 + k3 * m3;
  LOWER[count + 3] = 0;
}

/**
 * Writes scale·SUM as words, for a scale of 1 or 2. Takes carries twice, each from the next lower word only,
 * so that no step waits for all earlier ones. The highest word keeps its own carry.
 */
function carry(to: Words, count: number, scale: number): void {
  let first = 0;
  let second = 0;
  for (let j = 0; j < count - 1; j += 1) {
    const column = scale * SUM[j]!;
    const high = column + ROUND - ROUND;
    const word = column - high + first;
    const higher = word + ROUND - ROUND;
    to[j] = word - higher + second;
    first = high * DOWN;
    second = higher * DOWN;
  }
  to[count - 1] = scale * SUM[count - 1]! + first + second;
}

/**
 * A row adds one product of x·Y and one of k·m to a column, so 60 rows fit. If x is doubled, it adds three,
 * and 40 fit. A square doubles, too, but over all its rows a column gets only one product of x·x for each
 * word.
 */
const rowsBetweenCarries = (count: number, factor: 1 | 2): number => (count <= 60 && factor === 1 ? 60 : 40);

/** Replaces SUM by (SUM + factor·x·y + k·m)/R. */
function accumulate(x: Words, y: Words, factor: 1 | 2): void {
  const count = x.length;
  const isSquare = x === y && factor === 1;
  const rows = rowsBetweenCarries(count, factor);
  Y.set(y);
  SUM[count] = 0;
  SUM[count + 1] = 0;
  SUM[count + 2] = 0;
  for (let i = 0, next = rows; i < count; i += 4) {
    if (i === next) {
      carry(SUM, count, 1);
      next += rows;
    }
    addRows(x, i, count, isSquare ? 2 : factor, isSquare);
  }
}

/**
 * Writes scale·(x·y + k·m)/R, for a scale of 1 or 2 and some k with |k| < 0.51·R. So the result is
 * ≡ scale·x·y/R modulo m. `to` may be x or y.
 */
export function multiply(to: Words, x: Words, y: Words, scale = 1): void {
  const count = x.length;
  for (let j = 0; j < count; j += 1) SUM[j] = 0;
  accumulate(x, y, 1);
  carry(to, count, scale);
}

/**
 * Writes a number ≡ (factor·x·y − k)/R modulo m, with the k of the last {@link multiply}. A product modulo m²
 * needs this for its high digit. `to` may be x or y.
 */
export function multiplyHigh(to: Words, x: Words, y: Words, factor: 1 | 2): void {
  const count = x.length;
  for (let j = 0; j < count; j += 1) SUM[j] = QUOTIENT[j]!;
  accumulate(x, y, factor);
  carry(to, count, 1);
}

/** Writes x + y. `to` may be x or y. */
export function add(to: Words, x: Words, y: Words): void {
  const count = x.length;
  for (let j = 0; j < count; j += 1) SUM[j] = x[j]! + y[j]!;
  carry(to, count, 1);
}
