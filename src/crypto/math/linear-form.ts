/**
 * Linear forms modulo q: Σ m_l·X_l mod q for fixed public residues m_l and many lists of numbers X_l.
 *
 * Numbers are words of 24 bits, the most significant first. Their products are added in floating point, which
 * is exact up to 53 bits, and only the sums are reduced. This takes a fraction of the time of BigInt, and the
 * time does not depend on the X_l.
 */
import { bigintToBytes, viewOf } from '../../core/bytes.js';

const WORD = 2 ** 24;
const MASK = WORD - 1;

/** Length of a residue. Its first word has 16 bits. */
const RESIDUE_BYTES = 32;
const RESIDUE_WORDS = 11;

/**
 * The number of products that are added before a reduction. Each is at most 2^24·2^23 in magnitude, so that
 * 64 would reach 2^53.
 */
const RUN = 60;

/** Writes the 11 words of the 32 big-endian bytes at `at`, from `first` on. */
export function readResidue(from: DataView, at: number, words: Int32Array, first = 0): void {
  words[first] = from.getUint16(at);
  for (let k = 1; k < RESIDUE_WORDS; k += 1) words[first + k] = from.getInt32(at + 3 * k - 2) & MASK;
}

/** The words of numbers of 32 big-endian bytes each. Zeros fill each number up to `length` words. */
export function wordsOf(residues: Uint8Array, length = RESIDUE_WORDS): Int32Array {
  const from = viewOf(residues);
  const count = residues.length / RESIDUE_BYTES;
  const words = new Int32Array(count * length);
  for (let i = 0; i < count; i += 1)
    readResidue(from, i * RESIDUE_BYTES, words, (i + 1) * length - RESIDUE_WORDS);
  return words;
}

/**
 * The number that is being computed, wiped after each use. `sums` are its words divided by 2^24, so the
 * integer part of each sum is the carry. `residue` is the same number once it is reduced. Both have a buffer,
 * which the garbage collector does not copy.
 */
const sums = new Float64Array(new ArrayBuffer(8 * RESIDUE_WORDS));
const residue = new Int32Array(new ArrayBuffer(4 * RESIDUE_WORDS));

export class LinearForm {
  /** The {@link balanced} words of q. */
  readonly #q: Int32Array;
  /** 2^264/q, for quotients. */
  readonly #scale: number;
  /**
   * For each word of the X_l the residue that it is multiplied by: its {@link balanced} words, divided by
   * 2^24.
   */
  readonly #factors: number[] = [];
  /** The number of words in all X_l together. */
  readonly #length: number;
  /**
   * The number of words that are multiplied. If the last residue m_l is 1, the last 11 words of its X_l need
   * no multiplication.
   */
  readonly #multiplied: number;

  /** The form with residues m_l modulo q, 2^255 < q < 2^256, for X_l of `words` words each. */
  constructor(q: bigint, m: readonly bigint[], words = 1) {
    this.#q = balanced(wordsOf(bigintToBytes(q, RESIDUE_BYTES)));
    this.#scale = WORD ** RESIDUE_WORDS / Number(q);
    this.#length = m.length * words;
    this.#multiplied = this.#length - (m.at(-1) === 1n && words > RESIDUE_WORDS ? RESIDUE_WORDS : 0);
    // From the last word to the first.
    for (const m_l of m.toReversed()) {
      residue.set(wordsOf(bigintToBytes(m_l, RESIDUE_BYTES)));
      for (let word = 0; word < words; word += 1) {
        balanced(residue);
        for (let k = RESIDUE_WORDS - 1; k >= 0; k -= 1) this.#factors.push(residue[k]! / WORD);
        // This multiplies by 2^24, because `sums` holds words divided by 2^24.
        sums.set(residue);
        this.#reduce();
      }
    }
    this.#factors.reverse();
  }

  /**
   * The values for `count` lists of X_l, 32 big-endian bytes each. List i begins at `next`·i of `x`, and
   * takes every `step`-th word from there. Words may be negative or longer than 24 bits, if the magnitudes of
   * up to 60 in a row add up to at most 60·2^24.
   */
  values(x: Int32Array, count = 1, next = this.#length, step = 1): Uint8Array {
    const values = new DataView(new ArrayBuffer(count * RESIDUE_BYTES));
    for (let i = 0; i < count; i += 1) {
      this.#evaluate(x, next * i, step);
      writeResidue(values, RESIDUE_BYTES * i);
    }
    sums.fill(0);
    residue.fill(0);
    return new Uint8Array(values.buffer);
  }

  /** Sets `residue` to the value for the list that begins at `first`. */
  #evaluate(x: Int32Array, first: number, step: number): void {
    const multiplied = this.#multiplied;
    const hasRest = multiplied < this.#length;
    for (let k = 0; k < RESIDUE_WORDS; k += 1) residue[k] = hasRest ? x[first + (multiplied + k) * step]! : 0;
    for (let word = 0; word < multiplied; word += RUN) {
      this.#addProducts(x, first + word * step, step, word, Math.min(word + RUN, multiplied));
      this.#reduce();
    }
  }

  /**
   * Sets `sums` to `residue` plus the products of the words `from` to `to`. Variables keep the sums in the
   * processor's registers, and `| 0` spares it the checks for overflow.
   */
  #addProducts(x: Int32Array, first: number, step: number, from: number, to: number): void {
    const m = this.#factors;
    let s0 = residue[0]! / WORD;
    let s1 = residue[1]! / WORD;
    let s2 = residue[2]! / WORD;
    let s3 = residue[3]! / WORD;
    let s4 = residue[4]! / WORD;
    let s5 = residue[5]! / WORD;
    let s6 = residue[6]! / WORD;
    let s7 = residue[7]! / WORD;
    let s8 = residue[8]! / WORD;
    let s9 = residue[9]! / WORD;
    let s10 = residue[10]! / WORD;
    for (let at = first, k = from * RESIDUE_WORDS; k < to * RESIDUE_WORDS; at += step, k += RESIDUE_WORDS) {
      const word = x[at]!;
      s0 += word * m[k]!;
      s1 += word * m[(k + 1) | 0]!;
      s2 += word * m[(k + 2) | 0]!;
      s3 += word * m[(k + 3) | 0]!;
      s4 += word * m[(k + 4) | 0]!;
      s5 += word * m[(k + 5) | 0]!;
      s6 += word * m[(k + 6) | 0]!;
      s7 += word * m[(k + 7) | 0]!;
      s8 += word * m[(k + 8) | 0]!;
      s9 += word * m[(k + 9) | 0]!;
      s10 += word * m[(k + 10) | 0]!;
    }
    sums[0] = s0;
    sums[1] = s1;
    sums[2] = s2;
    sums[3] = s3;
    sums[4] = s4;
    sums[5] = s5;
    sums[6] = s6;
    sums[7] = s7;
    sums[8] = s8;
    sums[9] = s9;
    sums[10] = s10;
  }

  /**
   * Sets `residue` to `sums` modulo q. Each sum is below 2^29 in magnitude, and the quotient below 61·2^24.
   */
  #reduce(): void {
    const q = this.#q;
    // With 2^−10 more than the quotient, what is left is below q, whatever the error of rounding. It may be
    // negative.
    const top = sums[0]! + sums[1]! / WORD + sums[2]! / WORD ** 2;
    const quotient = Math.floor(top * this.#scale + 2 ** -10) / WORD;
    let carry = 0;
    for (let k = RESIDUE_WORDS - 1; k >= 0; k -= 1) {
      // The difference of the sum and the multiple of q could have 54 bits. So the sum loses its carry first.
      const sum = sums[k]!;
      const high = sum | 0;
      const rest = sum - high - quotient * q[k]!;
      const highOfRest = rest | 0;
      const word = (((rest - highOfRest) * WORD) | 0) + carry;
      residue[k] = word & MASK;
      carry = (word >> 24) + high + highOfRest;
    }
    // The sign is −1 if the result is negative, and 0 otherwise.
    const sign = carry;
    carry = 0;
    for (let k = RESIDUE_WORDS - 1; k >= 0; k -= 1) {
      const word = residue[k]! + (q[k]! & sign) + carry;
      residue[k] = word & MASK;
      carry = word >> 24;
    }
  }
}

/** Changes the words of a residue into those of the same number that lie in [−2^23, 2^23). */
function balanced(words: Int32Array): Int32Array {
  for (let k = RESIDUE_WORDS - 1; k > 0; k -= 1) {
    const carry = (words[k]! + WORD / 2) >> 24;
    words[k] = words[k]! - carry * WORD;
    words[k - 1] = words[k - 1]! + carry;
  }
  return words;
}

/** Writes `residue` as 32 big-endian bytes. Each word overwrites the zero that the one after it has left. */
function writeResidue(to: DataView, at: number): void {
  for (let k = RESIDUE_WORDS - 1; k > 0; k -= 1) to.setInt32(at + 3 * k - 2, residue[k]!);
  to.setUint16(at, residue[0]!);
}
