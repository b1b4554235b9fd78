// Montgomery's product in floating point equals that of BigInt, also where its columns are largest.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { test } from 'node:test';
import {
  add,
  MAX_WORDS,
  multiply,
  multiplyHigh,
  useModulus,
  type Words,
  wipe,
} from '#src/mpc/crypto/math/montgomery.js';

/** The largest word that the products allow, and an odd one, so that rounding would show. */
const LARGEST = 2 ** 23 + 2 ** 7 - 1;
/** Counts of words around those at which carries are taken, and those of keys. */
const COUNTS = [8, 12, 40, 44, 60, 64, 68, 80, 84, 88, 132, MAX_WORDS];

type Pattern = (index: number) => number;

const PATTERNS: readonly Pattern[] = [
  () => 0,
  () => LARGEST,
  () => -LARGEST,
  (index) => (index % 2 === 0 ? LARGEST : -LARGEST),
  () => randomInt(-LARGEST, LARGEST),
];

const valueIn = (words: Words): bigint => words.reduceRight((sum, word) => (sum << 24n) + BigInt(word), 0n);

/** Words of the pattern below a highest word of `top`. */
const wordsOf = (count: number, pattern: Pattern, top: number): Words =>
  Float64Array.from({ length: count }, (_, index) => (index === count - 1 ? top : pattern(index)));

function assertInRange(words: Words): void {
  assert.ok(words.every((word) => Number.isInteger(word) && Math.abs(word) <= LARGEST + 1));
}

interface Case {
  readonly m: bigint;
  readonly R: bigint;
  readonly x: Words;
  readonly y: Words;
  readonly to: Words;
}

/** All patterns of modulus and factors. x is as large as R/2, and y as large as 2m. */
function* cases(): Generator<Case> {
  for (const count of COUNTS)
    for (const ofModulus of PATTERNS) {
      const modulus = wordsOf(count, ofModulus, 2 ** 16 - 1);
      modulus[0] = -1;
      useModulus(modulus);
      for (const ofX of PATTERNS)
        for (const ofY of PATTERNS)
          yield {
            m: valueIn(modulus),
            R: 1n << BigInt(24 * count),
            x: wordsOf(count, ofX, 2 ** 23 + 2 ** 16),
            y: wordsOf(count, ofY, -(2 ** 17)),
            to: new Float64Array(count),
          };
    }
}

/** The k with result·R = product + k·m. Fails unless there is one with |k| < 0.51·R. */
function quotientOf({ m, R, to }: Case, product: bigint): bigint {
  assertInRange(to);
  const k = (valueIn(to) * R - product) / m;
  assert.equal(valueIn(to) * R, product + k * m);
  assert.ok(100n * (k < 0n ? -k : k) < 51n * R);
  return k;
}

test('products and squares are exact for the largest words', () => {
  for (const each of cases()) {
    const { x, y, to } = each;
    multiply(to, x, y);
    quotientOf(each, valueIn(x) * valueIn(y));
    multiply(to, y, y);
    quotientOf(each, valueIn(y) ** 2n);
    const square = valueIn(to);
    multiply(y, y, y, 2);
    assertInRange(y);
    assert.equal(valueIn(y), 2n * square);
  }
});

test('high digits are exact for the largest words', () => {
  for (const each of cases())
    for (const factor of [1, 2] as const) {
      const { x, y, to } = each;
      multiply(to, x, y);
      const k = quotientOf(each, valueIn(x) * valueIn(y));
      multiplyHigh(to, x, y, factor);
      quotientOf(each, BigInt(factor) * valueIn(x) * valueIn(y) - k);
    }
});

test('sums are exact, and their words are in range', () => {
  for (const { x, y, to } of cases()) {
    add(to, x, y);
    assertInRange(to);
    assert.equal(valueIn(to), valueIn(x) + valueIn(y));
  }
});

test('wiping leaves nothing of the last product', () => {
  const modulus = wordsOf(8, () => -1, 1000);
  const x = wordsOf(8, () => 12345, 100);
  const zero = new Float64Array(8);
  const to = new Float64Array(8);
  useModulus(modulus);
  multiply(to, x, x);
  wipe();
  useModulus(modulus);
  multiplyHigh(to, zero, zero, 1);
  assert.equal(valueIn(to), 0n);
});
