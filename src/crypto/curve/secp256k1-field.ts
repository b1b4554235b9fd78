/**
 * Numbers modulo the prime p of secp256k1, in floating point: eleven words of 24 bits and either sign, the
 * least significant first. Sums and products of integers are exact in floating point up to 2^53. No branch
 * and no index depends on a value.
 *
 * Bounds. An element has *size* n if no word exceeds n·(2^23 + 2^12) in magnitude. Sizes add up in sums, and
 * multiply in products. {@link reduce} takes products whose sizes add up to at most 10, and gives size 1. A
 * column of such products is at most 11·10·(2^23 + 2^12)² < 0.87·2^53, and what is folded onto it is below
 * 2^48. The comments below give each step's bound. test/crypto/curve/secp256k1-bounds.test.ts follows the
 * bounds through this code and through the formulas for points. For that test, words only ever meet in sums
 * and products: signs come from {@link lowOf}, {@link carryOf} and the factors n alone.
 *
 * All values are integers or multiples of 2^−24, so no processor takes its slow path for subnormal numbers.
 */
import type { Random } from '../../core/bytes.js';
import { mod } from '../math/modular.js';

export type Element = Float64Array;

const p = 2n ** 256n - 2n ** 32n - 977n;

const WORDS = 11;
/** 2^264 = LOW + HIGH·2^24 modulo p. */
const LOW = 977 * 2 ** 8;
const HIGH = 2 ** 16;

// Doubles near 3·2^75 are 2^24 apart. So adding and subtracting that number rounds a word to a multiple of
// 2^24.
/** word/2^24, rounded. At most 2^29 in magnitude. */
const carryOf = (word: number): number => (word + 3 * 2 ** 75 - 3 * 2 ** 75) * 2 ** -24;
/** The part of a word that remains without its carry. At most 2^23 in magnitude. */
const lowOf = (word: number): number => word - (word + 3 * 2 ** 75 - 3 * 2 ** 75);

export const element = (): Element => new Float64Array(WORDS);

/** Sets `to` to a number with 0 ≤ value < 2^256, in the time of BigInt. Size 1. */
export function setBigint(to: Element, value: bigint): Element {
  for (let k = 0; k < WORDS; k += 1) to[k] = Number((value >> BigInt(24 * k)) & 0xffffffn);
  scale(to, 1, to);
  return to;
}

/** Sets `to` to a number that is made of 33 random bytes. It is 0 with probability 2^−256. Size 1. */
export function setRandom(to: Element, random: Random): void {
  const bytes = random(3 * WORDS);
  for (let k = 0; k < WORDS; k += 1)
    to[k] = ((bytes[3 * k]! << 24) | (bytes[3 * k + 1]! << 16) | (bytes[3 * k + 2]! << 8)) >> 8;
  bytes.fill(0);
}

/** The number in [0, p), in the time of BigInt. */
export const bigintOf = (a: Element): bigint =>
  mod(
    a.reduceRight((sum, word) => (sum << 24n) + BigInt(word), 0n),
    p,
  );

/** n·a. Size |n| times that of a. */
export function times(to: Element, n: number, a: Element): void {
  for (let k = 0; k < WORDS; k += 1) to[k] = n * a[k]!;
}

/** a + n·b. Size that of a, plus |n| times that of b. */
export function addTimes(to: Element, a: Element, n: number, b: Element): void {
  for (let k = 0; k < WORDS; k += 1) to[k] = a[k]! + n * b[k]!;
}

/** n·a, where |n| times the size of a is at most 100. Size 1: each word takes a carry below 64. */
export function scale(to: Element, n: number, a: Element): void {
  const top = carryOf(n * a[10]!);
  const first = n * a[0]! + LOW * top;
  const second = n * a[1]! + HIGH * top;
  let carry = carryOf(second);
  to[0] = lowOf(first);
  to[1] = lowOf(second) + carryOf(first);
  for (let k = 2; k < WORDS; k += 1) {
    const word = n * a[k]!;
    to[k] = lowOf(word) + carry;
    carry = carryOf(word);
  }
}

/** `from[index]`. Reads every element, and multiplies the others by 0. */
export function pick(to: Element, from: readonly Element[], index: number): void {
  // biome-ignore format: one variable for each word, which stays in a register
  let t0 = 0, t1 = 0, t2 = 0, t3 = 0, t4 = 0, t5 = 0, t6 = 0, t7 = 0, t8 = 0, t9 = 0, t10 = 0;
  for (let i = 0; i < from.length; i += 1) {
    const a = from[i]!;
    const isChosen = ((i ^ index) - 1) >>> 31;
    t10 += isChosen * a[10]!;
    t9 += isChosen * a[9]!;
    t8 += isChosen * a[8]!;
    t7 += isChosen * a[7]!;
    t6 += isChosen * a[6]!;
    t5 += isChosen * a[5]!;
    t4 += isChosen * a[4]!;
    t3 += isChosen * a[3]!;
    t2 += isChosen * a[2]!;
    t1 += isChosen * a[1]!;
    t0 += isChosen * a[0]!;
  }
  to[0] = t0;
  to[1] = t1;
  to[2] = t2;
  to[3] = t3;
  to[4] = t4;
  to[5] = t5;
  to[6] = t6;
  to[7] = t7;
  to[8] = t8;
  to[9] = t9;
  to[10] = t10;
}

/**
 * The sum of products that is being computed: column k counts 2^(24k) times. All are 0 after {@link reduce}.
 */
const columns = new Float64Array(2 * WORDS - 1);

/** Adds a·b to the sum of products. */
// biome-ignore format: one line for each column
export function addProduct(a: Element, b: Element): void {
  const a0 = a[0]!, a1 = a[1]!, a2 = a[2]!, a3 = a[3]!, a4 = a[4]!, a5 = a[5]!, a6 = a[6]!, a7 = a[7]!, a8 = a[8]!, a9 = a[9]!, a10 = a[10]!;
  const b0 = b[0]!, b1 = b[1]!, b2 = b[2]!, b3 = b[3]!, b4 = b[4]!, b5 = b[5]!, b6 = b[6]!, b7 = b[7]!, b8 = b[8]!, b9 = b[9]!, b10 = b[10]!;
  columns[0]! += a0 * b0;
  columns[1]! += a0 * b1 + a1 * b0;
  columns[2]! += a0 * b2 + a1 * b1 + a2 * b0;
  columns[3]! += a0 * b3 + a1 * b2 + a2 * b1 + a3 * b0;
  columns[4]! += a0 * b4 + a1 * b3 + a2 * b2 + a3 * b1 + a4 * b0;
  columns[5]! += a0 * b5 + a1 * b4 + a2 * b3 + a3 * b2 + a4 * b1 + a5 * b0;
  columns[6]! += a0 * b6 + a1 * b5 + a2 * b4 + a3 * b3 + a4 * b2 + a5 * b1 + a6 * b0;
  columns[7]! += a0 * b7 + a1 * b6 + a2 * b5 + a3 * b4 + a4 * b3 + a5 * b2 + a6 * b1 + a7 * b0;
  columns[8]! += a0 * b8 + a1 * b7 + a2 * b6 + a3 * b5 + a4 * b4 + a5 * b3 + a6 * b2 + a7 * b1 + a8 * b0;
  columns[9]! += a0 * b9 + a1 * b8 + a2 * b7 + a3 * b6 + a4 * b5 + a5 * b4 + a6 * b3 + a7 * b2 + a8 * b1 + a9 * b0;
  columns[10]! += a0 * b10 + a1 * b9 + a2 * b8 + a3 * b7 + a4 * b6 + a5 * b5 + a6 * b4 + a7 * b3 + a8 * b2 + a9 * b1 + a10 * b0;
  columns[11]! += a1 * b10 + a2 * b9 + a3 * b8 + a4 * b7 + a5 * b6 + a6 * b5 + a7 * b4 + a8 * b3 + a9 * b2 + a10 * b1;
  columns[12]! += a2 * b10 + a3 * b9 + a4 * b8 + a5 * b7 + a6 * b6 + a7 * b5 + a8 * b4 + a9 * b3 + a10 * b2;
  columns[13]! += a3 * b10 + a4 * b9 + a5 * b8 + a6 * b7 + a7 * b6 + a8 * b5 + a9 * b4 + a10 * b3;
  columns[14]! += a4 * b10 + a5 * b9 + a6 * b8 + a7 * b7 + a8 * b6 + a9 * b5 + a10 * b4;
  columns[15]! += a5 * b10 + a6 * b9 + a7 * b8 + a8 * b7 + a9 * b6 + a10 * b5;
  columns[16]! += a6 * b10 + a7 * b9 + a8 * b8 + a9 * b7 + a10 * b6;
  columns[17]! += a7 * b10 + a8 * b9 + a9 * b8 + a10 * b7;
  columns[18]! += a8 * b10 + a9 * b9 + a10 * b8;
  columns[19]! += a9 * b10 + a10 * b9;
  columns[20]! += a10 * b10;
}

/** Moves the sum of products to `to`, modulo p. The sizes of the products add up to at most 10. Size 1. */
// biome-ignore format: one line for each step
export function reduce(to: Element): void {
  // Columns 11 to 20 and the carry of column 10 become the words u_k of a multiple of 2^264. Each is below
  // 2^29 + 2^23; u10 below 2^26.
  const u0 = lowOf(columns[11]!) + carryOf(columns[10]!);
  const u1 = lowOf(columns[12]!) + carryOf(columns[11]!);
  const u2 = lowOf(columns[13]!) + carryOf(columns[12]!);
  const u3 = lowOf(columns[14]!) + carryOf(columns[13]!);
  const u4 = lowOf(columns[15]!) + carryOf(columns[14]!);
  const u5 = lowOf(columns[16]!) + carryOf(columns[15]!);
  const u6 = lowOf(columns[17]!) + carryOf(columns[16]!);
  const u7 = lowOf(columns[18]!) + carryOf(columns[17]!);
  const u8 = lowOf(columns[19]!) + carryOf(columns[18]!);
  const u9 = lowOf(columns[20]!) + carryOf(columns[19]!);
  const u10 = carryOf(columns[20]!);
  // Times LOW + HIGH·2^24, they are folded onto columns 0 to 11. Column 11 is `top`, below 2^42, and is
  // folded once more. Carries pass along four short chains, which the processor can run side by side. Every
  // t_k is below 0.9·2^53.
  const t9 = columns[9]! + LOW * u9 + HIGH * u8;
  const t10 = lowOf(columns[10]!) + LOW * u10 + HIGH * u9 + carryOf(t9);
  const top = HIGH * u10 + carryOf(t10);
  const t6 = columns[6]! + LOW * u6 + HIGH * u5;
  const t7 = columns[7]! + LOW * u7 + HIGH * u6 + carryOf(t6);
  const t8 = columns[8]! + LOW * u8 + HIGH * u7 + carryOf(t7);
  const t3 = columns[3]! + LOW * u3 + HIGH * u2;
  const t4 = columns[4]! + LOW * u4 + HIGH * u3 + carryOf(t3);
  const t5 = columns[5]! + LOW * u5 + HIGH * u4 + carryOf(t4);
  const t0 = columns[0]! + LOW * (u0 + lowOf(top));
  const t1 = columns[1]! + LOW * (u1 + carryOf(top)) + HIGH * (u0 + lowOf(top)) + carryOf(t0);
  const t2 = columns[2]! + LOW * u2 + HIGH * (u1 + carryOf(top)) + carryOf(t1);
  // The first word of each chain takes the last carry of the chain below. It is then below 2^29, and its own
  // carry at most 32.
  const v3 = lowOf(t3) + carryOf(t2);
  const v6 = lowOf(t6) + carryOf(t5);
  const v9 = lowOf(t9) + carryOf(t8);
  to[0] = lowOf(t0);
  to[1] = lowOf(t1);
  to[2] = lowOf(t2);
  to[3] = lowOf(v3);
  to[4] = lowOf(t4) + carryOf(v3);
  to[5] = lowOf(t5);
  to[6] = lowOf(v6);
  to[7] = lowOf(t7) + carryOf(v6);
  to[8] = lowOf(t8);
  to[9] = lowOf(v9);
  to[10] = lowOf(t10) + carryOf(v9);
  // A loop would take a tenth of the whole time.
  columns[0] = 0; columns[1] = 0; columns[2] = 0; columns[3] = 0; columns[4] = 0; columns[5] = 0; columns[6] = 0;
  columns[7] = 0; columns[8] = 0; columns[9] = 0; columns[10] = 0; columns[11] = 0; columns[12] = 0; columns[13] = 0;
  columns[14] = 0; columns[15] = 0; columns[16] = 0; columns[17] = 0; columns[18] = 0; columns[19] = 0; columns[20] = 0;
}

/** a·b, whose sizes have a product of at most 10. `to` may be one of them. Size 1. */
export function multiply(to: Element, a: Element, b: Element): void {
  addProduct(a, b);
  reduce(to);
}
