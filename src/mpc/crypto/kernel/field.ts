/**
 * Generates the arithmetic modulo a prime p just below 2^255 or 2^256.
 *
 * An element is nine signed words of 29 bits, the lowest first, each stored in 32 bits. It has *size* s if
 * its first eight words are at most s·2^28 in magnitude, and its last one at most s·(3p/4)/2^232. So a sum
 * needs no carry, and the sizes add up. A product has size 1, and then lies between −p and p.
 *
 * The words stand for the value times R. If 2^261 mod p is small, R is 1, and a product is reduced by
 * replacing that power. Otherwise R is 2^261 (Montgomery 1985).
 */
import { invariant } from '../../../core/errors.js';
import type { Assembler, Body, Call, Variable } from '../../../core/webassembly/assembler.js';
import { type Address, addressIn, after, fixedAddress, i64 } from '../../../core/webassembly/instructions.js';
import { mod } from '../math/modular.js';
import * as words from './words.js';
import { constant, held, multiple, product, split, splitBalanced, sum, type Word } from './words.js';

export const WORDS = 9;
export const WORD_BITS = 29;
export const WORD_BYTES = 4;
export const ELEMENT_BYTES = WORDS * WORD_BYTES;
const LAST = WORDS - 1;

/** The sizes of two factors may multiply to this. For a·b + c·d, both such products count together. */
export const MAX_PRODUCT = 12;
const MAX_SQUARED = Math.floor(Math.sqrt(MAX_PRODUCT));

export interface Element extends Address {
  readonly size: number;
}

export const elementAt = ({ base, offset }: Address, size = 1): Element => ({ base, offset, size });

export const range = (length: number): number[] => Array.from({ length }, (_, k) => k);

/** 2^(29k), the weight of word k. */
const weightOf = (k: number): bigint => 1n << BigInt(WORD_BITS * k);

/** The words of n. All but the last are in [−2^28, 2^28). */
function wordsOf(n: bigint): bigint[] {
  let rest = n;
  return range(WORDS).map((k) => {
    const word = k < LAST ? BigInt.asIntN(WORD_BITS, rest) : rest;
    rest = (rest - word) >> BigInt(WORD_BITS);
    return word;
  });
}

/** The columns of a·b: column k is the sum of all a_i·b_(k−i). */
const productColumns = (a: readonly Word[], b: readonly Word[]): Word[] =>
  range(2 * WORDS - 1).map((k) => sum(a.flatMap((a_i, i) => (b[k - i] ? [product(a_i, b[k - i]!)] : []))));

/** The columns of a², in which the terms of two different words come in equal pairs. */
function squareColumns(body: Body, a: readonly Word[]): Word[] {
  const doubled = a.map((a_i) => held(body, sum([a_i, a_i])));
  const termsOf = (k: number): Word[] =>
    a.flatMap((a_i, i) => (2 * i <= k && a[k - i] ? [product(a_i, 2 * i < k ? doubled[k - i]! : a_i)] : []));
  return range(2 * WORDS - 1).map((k) => sum(termsOf(k)));
}

/** The same number with the first eight words in [−2^28, 2^28). */
function carried(body: Body, columns: readonly Word[]): Word[] {
  let carry = constant(0n);
  return columns.map((column, k) => {
    if (k === LAST) return sum([column, carry]);
    const parts = splitBalanced(body, column, carry, WORD_BITS);
    carry = parts.carry;
    return parts.low;
  });
}

export class Field {
  readonly R: bigint;
  /** The element with the words of 1. */
  readonly inverseOfR: Element;
  /** These functions take the address of the result, and then those of the factors. They may be equal. */
  readonly multiply: Call;
  readonly square: Call;
  /** a·b + c·d, with one reduction. */
  readonly multiplyTwice: Call;
  /** The largest magnitude of each word at size 1. */
  readonly #limits: readonly bigint[];

  constructor(
    readonly assembler: Assembler,
    readonly p: bigint,
  ) {
    this.R = weightOf(WORDS) % p < 1n << 38n ? 1n : weightOf(WORDS);
    this.#limits = range(WORDS).map((k) => (k < LAST ? weightOf(1) / 2n : (3n * p) / 4n / weightOf(LAST)));
    this.inverseOfR = this.#elementWith(1n);

    // The bound of a column depends only on the product of the sizes, so one choice of sizes covers all.
    const columnsOf = (body: Body, a: Variable, b: Variable, size: number): Word[] =>
      productColumns(
        this.load(body, elementAt(addressIn(a), size)),
        this.load(body, elementAt(addressIn(b))),
      );
    this.multiply = assembler.define('multiply', (body, to, a, b) =>
      this.#storeProduct(body, to, columnsOf(body, a, b, MAX_PRODUCT)),
    );
    this.square = assembler.define('square', (body, to, a) =>
      this.#storeProduct(
        body,
        to,
        squareColumns(body, this.load(body, elementAt(addressIn(a), MAX_SQUARED))),
      ),
    );
    this.multiplyTwice = assembler.define('multiplyTwice', (body, to, a, b, c, d) => {
      const first = columnsOf(body, a, b, MAX_PRODUCT / 2).map((column) => held(body, column));
      const both = columnsOf(body, c, d, MAX_PRODUCT / 2).map((column, k) => sum([first[k]!, column]));
      this.#storeProduct(body, to, both);
    });
  }

  /** An element with the value n. */
  constant(n: bigint): Element {
    return this.#elementWith(n * this.R);
  }

  load(body: Body, a: Element): Word[] {
    return this.#limits.map((limit, k) =>
      held(body, words.word(i64.load32(after(a, WORD_BYTES * k)), BigInt(a.size) * limit)),
    );
  }

  /** Stores nine words. The size of the element follows from their bounds. */
  store(body: Body, to: Address, number: readonly Word[]): Element {
    const sizes = number.map(({ code, bound }, k) => {
      invariant(bound < 1n << 31n, 'a word of the kernel could be too long to store');
      body.emit(i64.store32(after(to, WORD_BYTES * k), code));
      return Math.ceil(Number(bound) / Number(this.#limits[k]));
    });
    return elementAt(to, Math.max(1, ...sizes));
  }

  /** Subtracts the multiple of p that the last of nine columns suggests, and carries. */
  reduced(body: Body, columns: readonly Word[]): Word[] {
    const bits = this.p.toString(2).length;
    const top = splitBalanced(body, columns[LAST]!, constant(0n), bits - WORD_BITS * LAST);
    const quotient = held(body, top.carry);
    const residue = this.#residueWords(1n << BigInt(bits));
    const rest = columns.with(LAST, top.low);
    return carried(
      body,
      rest.map((column, k) => sum([column, multiple(residue[k]!, quotient)])),
    );
  }

  /** Reduces a number of nine or more words, by replacing the weight of each further word by its residue. */
  folded(body: Body, number: readonly Word[]): Word[] {
    const further = number.slice(WORDS).map((word) => held(body, word));
    const residues = further.map((_, j) => this.#residueWords(weightOf(WORDS + j)));
    const columns = range(WORDS).map((k) =>
      sum([number[k]!, ...further.map((word, j) => multiple(residues[j]![k]!, word))]),
    );
    // This carry is large, so it must reach the last column before that is reduced.
    const { low, carry } = split(body, columns[LAST - 1]!, WORD_BITS);
    return this.reduced(body, [...columns.slice(0, LAST - 1), low, sum([columns[LAST]!, carry])]);
  }

  /** The residue in [0, p) of an element of size 1, in words from 0 up. */
  canonical(body: Body, a: Element): Word[] {
    invariant(a.size === 1, 'an element of the kernel is not reduced');
    const fromZero = (columns: readonly Word[]): Word[] => {
      let carry = constant(0n);
      return columns.map((column, k) => {
        if (k === LAST) return held(body, sum([column, carry]));
        const parts = split(body, sum([column, carry]), WORD_BITS);
        carry = parts.carry;
        return parts.low;
      });
    };
    const number = fromZero(this.load(body, a));
    const isNegative = body.let(i64, i64.shiftRight(number[LAST]!.code, 63));
    return fromZero(
      wordsOf(this.p).map((p_k, k) => sum([number[k]!, words.masked(isNegative, constant(p_k))])),
    );
  }

  /** A constant with the words of n mod p. */
  #elementWith(n: bigint): Element {
    const bytes = new DataView(new ArrayBuffer(ELEMENT_BYTES));
    for (const [k, word] of this.#residueWords(n).entries())
      bytes.setInt32(WORD_BYTES * k, Number(word), true);
    return elementAt(fixedAddress(this.assembler.constant(new Uint8Array(bytes.buffer))));
  }

  /** The words of the number between −p/2 and p/2 that is congruent to n. */
  #residueWords(n: bigint): bigint[] {
    const half = this.p / 2n;
    return wordsOf(mod(n + half, this.p) - half);
  }

  #storeProduct(body: Body, to: Variable, columns: readonly Word[]): void {
    const number = this.R === 1n ? this.#foldedProduct(body, columns) : this.#dividedByR(body, columns);
    invariant(this.store(body, addressIn(to), number).size === 1, 'a product of the kernel is not reduced');
  }

  /** Each high column passes its carry on once, so that no column waits for another. */
  #foldedProduct(body: Body, columns: readonly Word[]): Word[] {
    const high = columns.slice(WORDS).map((column) => split(body, column, WORD_BITS));
    const further = high.map(({ low }, j) => (j === 0 ? low : sum([low, high[j - 1]!.carry])));
    return this.folded(body, [...columns.slice(0, WORDS), ...further, high.at(-1)!.carry]);
  }

  /** Adds the multiple m·p that makes each of the first nine columns 0 in turn, and drops these columns. */
  #dividedByR(body: Body, product: readonly Word[]): Word[] {
    const p = wordsOf(this.p);
    // −1/p mod 2^29, by Newton's method: each step doubles the number of correct bits.
    const factor = range(5).reduce((x) => BigInt.asIntN(WORD_BITS, x * (2n + this.p * x)), 1n);
    const columns = [...product, constant(0n)];
    for (const k of range(WORDS)) {
      columns[k] = held(body, columns[k]!);
      // This product may overflow, which leaves its low bits right.
      const m = held(
        body,
        words.signedLowBits(i64.multiply(columns[k].code, i64.constant(factor)), WORD_BITS),
      );
      for (const j of range(WORDS)) columns[k + j] = sum([columns[k + j]!, multiple(p[j]!, m)]);
      columns[k + 1] = sum([columns[k + 1]!, words.shifted(columns[k], WORD_BITS)]);
    }
    return carried(body, columns.slice(WORDS));
  }
}
