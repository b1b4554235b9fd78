/**
 * The residues modulo an odd n or modulo n², in Montgomery's form x·R (montgomery.ts).
 *
 * All products are modulo the multiple m of n that is ≡ −1 modulo 2^24. A residue modulo m² is kept as two
 * digits, low + high·m, which need no product of high digits. Only {@link Ring.value} divides a residue by
 * the modulus. So without it, n may be secret although a peer has chosen the numbers.
 */
import { bigintToBytes, bitLength, bytesToBigint, randomBytes } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import {
  add,
  MAX_WORDS,
  multiply,
  multiplyHigh,
  useModulus,
  WORD_BITS,
  type Words,
  wipe,
} from './montgomery.js';
import { sampleBits } from './sample.js';

/** Each digit is below 2m in magnitude. Modulo n, both are the same array. */
export interface Residue {
  readonly low: Words;
  readonly high: Words;
}

/**
 * m is at most a word longer than n, and R is at least 256·m. A product of two digits is then below 0.53·m,
 * and a sum of two such products below 2m.
 */
const wordsFor = (n: bigint): number =>
  4 * Math.max(2, Math.ceil((bitLength(n) + WORD_BITS + 8) / (4 * WORD_BITS)));

/** Whether there is a {@link Ring} for n > 0. */
export const hasRing = (n: bigint): boolean => (n & 1n) === 1n && wordsFor(n) <= MAX_WORDS;

/** The signed words of x, for |x| < 2^(24·count − 2). */
function wordsOf(x: bigint, count: number): Words {
  const bytes = bigintToBytes(BigInt.asUintN(WORD_BITS * count, x), 3 * count);
  const words = new Float64Array(count);
  let carry = 0;
  for (let k = 0; k < count; k += 1) {
    const at = 3 * (count - 1 - k);
    const word = (bytes[at]! << 16) + (bytes[at + 1]! << 8) + bytes[at + 2]! + carry;
    carry = (word + 2 ** 23) >> WORD_BITS;
    words[k] = word - (carry << WORD_BITS);
  }
  bytes.fill(0);
  return words;
}

/** The number plus R/2. That sum is positive and never short, so BigInt takes the same time for all. */
function offsetValueOf(words: Words): bigint {
  const bytes = new Uint8Array(3 * words.length);
  let carry = 0;
  for (let k = 0; k < words.length; k += 1) {
    const at = 3 * (words.length - 1 - k);
    const word = words[k]! + carry;
    bytes[at] = word >> 16;
    bytes[at + 1] = word >> 8;
    bytes[at + 2] = word;
    carry = word >> WORD_BITS;
  }
  bytes[0]! ^= 0x80;
  const value = bytesToBigint(bytes);
  bytes.fill(0);
  return value;
}

/** −1/n modulo 2^24. An odd n is its own inverse modulo 8, and each of Newton's steps doubles the bits. */
function negatedInverse(n: bigint): bigint {
  const low = Number(BigInt.asUintN(WORD_BITS, n));
  let inverse = low;
  for (let step = 0; step < 3; step += 1) inverse = Math.imul(inverse, 2 - Math.imul(low, inverse));
  return BigInt(-inverse & (2 ** WORD_BITS - 1));
}

/** Its multiple of the modulus is larger than any residue, so adding it gives a positive number. */
const LEAST_QUOTIENT = 1n << 128n;

/** Methods with a parameter `to` overwrite it, and return it. It may be one of the operands. */
export class Ring {
  /** n or n². */
  readonly modulus: bigint;
  readonly one: Residue;
  readonly #hasTwoDigits: boolean;
  readonly #m: bigint;
  readonly #words: Words;
  /** What {@link offsetValueOf} adds to a residue. */
  readonly #offset: bigint;
  /** R², whose product takes a number into Montgomery's form. */
  readonly #into: Residue;
  /** 1, whose product takes it back. */
  readonly #back: Residue;
  readonly #spare: Residue;

  constructor(n: bigint, degree: 1 | 2) {
    invariant(hasRing(n), 'Ring: the modulus is even or too long');
    const count = wordsFor(n);
    const m = n * negatedInverse(n);
    const R = 1n << BigInt(WORD_BITS * count);
    this.modulus = n ** BigInt(degree);
    this.#hasTwoDigits = degree === 2;
    this.#m = m;
    this.#words = wordsOf(m, count);
    this.#offset = (R >> 1n) * (this.#hasTwoDigits ? 1n + m : 1n);
    const square = (R * R) % m ** BigInt(degree);
    const low = wordsOf(square % m, count);
    this.#into = { low, high: this.#hasTwoDigits ? wordsOf(square / m, count) : low };
    [this.#spare, this.#back, this.one] = this.zeros(3) as [Residue, Residue, Residue];
    this.#back.low[0] = 1;
    this.times(this.one, this.#back, this.#into);
  }

  /** New residues in one piece of memory, because an allocation takes as long as a short product. */
  zeros(count: number): Residue[] {
    const { length } = this.#words;
    const size = this.#hasTwoDigits ? 2 * length : length;
    const memory = new Float64Array(count * size);
    const residues: Residue[] = [];
    for (let at = 0; at < memory.length; at += size) {
      const low = memory.subarray(at, at + length);
      residues.push({ low, high: this.#hasTwoDigits ? memory.subarray(at + length, at + size) : low });
    }
    return residues;
  }

  set(to: Residue, x: Residue): Residue {
    to.low.set(x.low);
    if (this.#hasTwoDigits) to.high.set(x.high);
    return to;
  }

  copyOf(x: Residue): Residue {
    return this.set(this.zeros(1)[0]!, x);
  }

  /** The residue of any integer, by Horner's rule to the base R. */
  of(x: bigint): Residue {
    const { length } = this.#words;
    const words = wordsOf(x, length * Math.ceil((bitLength(x) + 2) / (WORD_BITS * length)));
    const sum = this.zeros(1)[0]!;
    for (let end = words.length; end > 0; end -= length) {
      // As a plain number, the sum so far is already multiplied by R.
      add(sum.low, sum.low, words.subarray(end - length, end));
      this.times(sum, sum, this.#into);
    }
    words.fill(0);
    return sum;
  }

  /** x plus a random multiple of the modulus. */
  blinded(x: bigint): bigint {
    return x + (LEAST_QUOTIENT | sampleBits(128, randomBytes)) * this.modulus;
  }

  /** A random positive number that is congruent to x. */
  blindedValue(x: Residue): bigint {
    return this.#valuePlus(x, this.blinded(0n));
  }

  /** The number in 0 … modulus − 1 that is congruent to x. */
  value(x: Residue): bigint {
    return this.#valuePlus(x, LEAST_QUOTIENT * this.modulus) % this.modulus;
  }

  /** Every computation ends here, so this also wipes the memory of the products. */
  #valuePlus(x: Residue, summand: bigint): bigint {
    const { low, high } = this.times(this.zeros(1)[0]!, x, this.#back);
    const value = offsetValueOf(low) + (this.#hasTwoDigits ? offsetValueOf(high) * this.#m : 0n);
    wipe();
    // Subtracting the offset from the value first would give a short number for some residues.
    return value + (summand - this.#offset);
  }

  times(to: Residue, x: Residue, y: Residue): Residue {
    useModulus(this.#words);
    if (!this.#hasTwoDigits) {
      multiply(to.low, x.low, y.low);
      return to;
    }
    // If x.low·y.low = low·R − k·m, then x·y/R ≡ low + m·(x.low·y.high + x.high·y.low − k)/R modulo m².
    const { low, high } = this.#spare;
    const isSquare = x === y;
    if (!isSquare) multiply(high, x.high, y.low);
    multiply(low, x.low, y.low);
    multiplyHigh(to.high, x.low, y.high, isSquare ? 2 : 1);
    if (!isSquare) add(to.high, to.high, high);
    to.low.set(low);
    return to;
  }

  /** Squares x in place, so many times. */
  raise(x: Residue, squarings: number): Residue {
    for (let k = 0; k < squarings; k += 1) this.times(x, x, x);
    return x;
  }

  /** Replaces x by x²·2^bit, in the time of a square. Only modulo n. */
  squareAndDouble({ low }: Residue, bit: number): void {
    useModulus(this.#words);
    multiply(low, low, low, 1 + bit);
  }
}
