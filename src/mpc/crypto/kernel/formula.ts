/**
 * The steps from which the kernel's functions are written, on elements of a field (field.ts). Each step emits
 * its code and returns the element that will hold the result. A step whose operands are too large is refused
 * while the code is generated.
 */
import { invariant } from '../../../core/errors.js';
import type { Body, Call } from '../../../core/webassembly/assembler.js';
import {
  type Address,
  after,
  type Code,
  fixedAddress,
  i32,
  i64,
  pointerTo,
  v128,
} from '../../../core/webassembly/instructions.js';
import {
  ELEMENT_BYTES,
  type Element,
  elementAt,
  type Field,
  MAX_PRODUCT,
  range,
  WORD_BITS,
  WORDS,
} from './field.js';
import * as words from './words.js';

/** A 64-bit value that is −1 for yes and 0 for no. The kernel chooses by masks, and never branches. */
export type Mask = Code;

export const not = (mask: Mask): Mask => i64.xor(mask, i64.constant(-1));

/** An element, or a small multiple of one. */
export type Term = Element & { readonly factor?: number };

export const times = (factor: number, a: Element): Term => ({ ...a, factor });
export const minus = (a: Element): Term => times(-1, a);

type Pair = readonly [Element, Element];

/** The length of a number below 2^256, and of a hash that is reduced without a noticeable bias. */
export const NUMBER_BYTES = 32;
export const WIDE_BYTES = 48;

/** An exponent is taken apart into runs of ones of these lengths. */
const RUNS = [1, 2, 4, 8, 16, 32];
const ZEROS_AND_A_RUN = /0*(1{32}|1{16}|1{8}|1{4}|1{2}|1)|0+/g;

/** A result goes to `to`, which may be an operand. Without `to`, it gets a place of its own. */
export class Formula {
  constructor(
    readonly field: Field,
    readonly body: Body,
  ) {}

  /** Adds word by word, so the sizes add up. */
  sum(...terms: readonly Term[]): Element {
    return this.field.store(this.body, this.#temporary(), this.#columns(terms));
  }

  /** The same sum with size 1. */
  reduced(terms: readonly Term[], to: Address = this.#temporary()): Element {
    const result = this.field.store(this.body, to, this.field.reduced(this.body, this.#columns(terms)));
    invariant(result.size === 1, 'a sum of the kernel is not reduced');
    return result;
  }

  product(a: Element, b: Element, to?: Address): Element {
    return a === b
      ? this.#multiply(this.field.square, [a], a.size ** 2, to)
      : this.#multiply(this.field.multiply, [a, b], a.size * b.size, to);
  }

  /** a·b + c·d. */
  twoProducts([a, b]: Pair, [c, d]: Pair, to?: Address): Element {
    return this.#multiply(this.field.multiplyTwice, [a, b, c, d], a.size * b.size + c.size * d.size, to);
  }

  /** a to a public power. The exponents of inverses and roots consist mostly of long runs of ones. */
  power(a: Element, exponent: bigint): Element {
    // ofRuns[k] is a to the number that has RUNS[k] ones.
    const ofRuns = [this.reduced([a])];
    for (const [k, length] of RUNS.slice(0, -1).entries())
      ofRuns.push(this.product(this.#squared(ofRuns[k]!, length), ofRuns[k]!));
    const runOf = (bits: string): Element | undefined =>
      ofRuns[RUNS.indexOf(bits.replaceAll('0', '').length)];
    const [first, ...others] = exponent.toString(2).match(ZEROS_AND_A_RUN)!;
    return others.reduce((power, bits) => {
      const shifted = this.#squared(power, bits.length);
      const run = runOf(bits);
      return run ? this.product(shifted, run, shifted) : shifted;
    }, runOf(first)!);
  }

  /** a if the mask is set, and otherwise 0. */
  masked(mask: Mask, a: Element, to: Address = this.#temporary()): Element {
    const held = this.body.let(i64, mask);
    const number = this.field.load(this.body, a).map((word) => words.masked(held, word));
    return this.field.store(this.body, to, number);
  }

  /** a if the mask is set, and otherwise b. */
  either(mask: Mask, a: Element, b: Element, to?: Address): Element {
    return this.reduced([this.masked(mask, a), this.masked(not(mask), b)], to);
  }

  /** Whether a sum is 0. A reduced element lies between −p and p, so it is 0 only if all its words are. */
  isZero(...terms: readonly Term[]): Mask {
    const number = this.field.load(this.body, this.reduced(terms));
    const any = this.body.let(
      i64,
      number.map(({ code }) => code).reduce((a, b) => i64.or(a, b)),
    );
    const hasSign = i64.or(any, i64.subtract(i64.constant(0), any));
    return this.body.let(i64, not(i64.shiftRight(hasSign, 63)));
  }

  /** Whether the value of a, between 0 and p, is odd. */
  isOdd(a: Element): Mask {
    const [lowest] = this.field.canonical(this.body, this.#withoutR(a));
    return this.body.let(i64, words.signedLowBits(lowest!.code, 1).code);
  }

  /** The element whose value is a big-endian number modulo p. */
  read(from: Address, length: number, to?: Address): Element {
    return this.product(this.unpack(from, length), this.field.constant(this.field.R), to);
  }

  /** Writes the value of a as 32 big-endian bytes. */
  write(to: Address, a: Element): void {
    this.pack(to, this.#withoutR(a));
  }

  /** Like {@link read}, but takes the number for the words. So the value is the number divided by R. */
  unpack(from: Address, length: number, to: Address = this.#temporary()): Element {
    const limbs = range(length / 16).flatMap((k) => {
      const bytes = this.body.let(v128, v128.load(after(from, length - 16 * (k + 1))));
      const vector = this.body.let(v128, v128.reversed(bytes));
      return [this.body.let(i64, v128.half(vector, 0)), this.body.let(i64, v128.half(vector, 1))];
    });
    const number = range(Math.ceil((8 * length) / WORD_BITS)).map((k) =>
      words.lowBits(
        bitsFrom(limbs, 64, WORD_BITS * k, WORD_BITS),
        Math.min(WORD_BITS, 8 * length - WORD_BITS * k),
      ),
    );
    return this.field.store(this.body, to, this.field.folded(this.body, number));
  }

  /** The opposite of {@link unpack}, for 32 bytes and an element of size 1. */
  pack(to: Address, a: Element): void {
    const number = this.field.canonical(this.body, a).map(({ code }) => this.body.let(i64, code));
    const limb = (k: number): Code => bitsFrom(number, WORD_BITS, 64 * k, 64);
    for (const k of [0, 1]) {
      const vector = this.body.let(v128, v128.ofHalves(limb(2 * k), limb(2 * k + 1)));
      this.body.emit(v128.store(after(to, NUMBER_BYTES - 16 * (k + 1)), v128.reversed(vector)));
    }
  }

  #withoutR(a: Element): Element {
    return this.product(a, this.field.inverseOfR);
  }

  /** a to the power 2^count. */
  #squared(a: Element, count: number): Element {
    const result = this.product(a, a);
    if (count > 1) this.body.repeat(i32.constant(count - 1), () => this.product(result, result, result));
    return result;
  }

  #multiply(call: Call, factors: readonly Element[], size: number, to: Address = this.#temporary()): Element {
    invariant(size <= MAX_PRODUCT, 'a product of the kernel could overflow');
    this.body.emit(call(...[to, ...factors].map(pointerTo)));
    return elementAt(to);
  }

  #columns(terms: readonly Term[]): words.Word[] {
    const numbers = terms
      .filter(({ factor }) => factor !== 0)
      .map((term) =>
        this.field.load(this.body, term).map((word) => words.multiple(BigInt(term.factor ?? 1), word)),
      );
    return range(WORDS).map((k) => words.sum(numbers.map((number) => number[k]!)));
  }

  #temporary(): Address {
    return fixedAddress(this.field.assembler.reserve(ELEMENT_BYTES));
  }
}

/**
 * At least `count` bits, from bit `first` on, of the number whose unsigned `parts` have `width` bits each.
 */
const bitsFrom = (parts: readonly Code[], width: number, first: number, count: number): Code =>
  parts
    .flatMap((part, k): Code[] => {
      const place = width * k - first;
      if (place <= -width || place >= count) return [];
      return [place < 0 ? i64.shiftRightUnsigned(part, -place) : i64.shiftLeft(part, place)];
    })
    .reduce((a, b) => i64.or(a, b));
