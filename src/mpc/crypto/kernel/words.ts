/**
 * Signed 64-bit integers in generated code. Each carries a bound on its magnitude, which every operation
 * computes from the bounds of its operands. So code in which a value could overflow cannot be generated.
 */
import { invariant } from '../../../core/errors.js';
import type { Body } from '../../../core/webassembly/assembler.js';
import { type Code, i64 } from '../../../core/webassembly/instructions.js';

export interface Word {
  readonly code: Code;
  /** The largest magnitude that the word can have. */
  readonly bound: bigint;
}

/** The lowest bits of a word, and the rest: the word is low + carry·2^bits. */
export interface Parts {
  readonly low: Word;
  readonly carry: Word;
}

const OVERFLOW = 1n << 63n;

export function word(code: Code, bound: bigint): Word {
  invariant(bound < OVERFLOW, 'a word of the kernel could overflow');
  return { code, bound };
}

export const constant = (n: bigint): Word => word(i64.constant(n), n < 0n ? -n : n);

const ZERO = constant(0n);

/** Computes a word once, so that it can be used several times. */
export const held = (body: Body, { code, bound }: Word): Word => word(body.let(i64, code), bound);

export function sum(terms: readonly Word[]): Word {
  const [first = ZERO, ...others] = terms.filter(({ bound }) => bound > 0n);
  return others.reduce((a, b) => word(i64.add(a.code, b.code), a.bound + b.bound), first);
}

export const product = (a: Word, b: Word): Word => word(i64.multiply(a.code, b.code), a.bound * b.bound);

/** n·a. Most words of the primes are 0, and {@link sum} leaves such terms out. */
export function multiple(n: bigint, a: Word): Word {
  if (n === 0n) return ZERO;
  return n === 1n ? a : product(a, constant(n));
}

/** a if `mask` is −1, and 0 if it is 0. */
export const masked = (mask: Code, a: Word): Word => word(i64.and(a.code, mask), a.bound);

/** ⌊a/2^bits⌋. */
export const shifted = (a: Word, bits: number): Word =>
  word(i64.shiftRight(a.code, bits), (a.bound >> BigInt(bits)) + 1n);

/** The lowest bits of any 64-bit value, as a number from 0 up. */
export function lowBits(value: Code, bits: number): Word {
  const mask = (1n << BigInt(bits)) - 1n;
  return word(i64.and(value, i64.constant(mask)), mask);
}

/** The same bits as a signed number. */
export const signedLowBits = (value: Code, bits: number): Word =>
  word(i64.shiftRight(i64.shiftLeft(value, 64 - bits), 64 - bits), 1n << BigInt(bits - 1));

/** Splits a, with 0 ≤ low < 2^bits. */
export function split(body: Body, a: Word, bits: number): Parts {
  const whole = held(body, a);
  return { low: lowBits(whole.code, bits), carry: shifted(whole, bits) };
}

/**
 * Splits a + `carried`, with −2^(bits − 1) ≤ low < 2^(bits − 1). `carried` comes last, being computed last.
 */
export function splitBalanced(body: Body, a: Word, carried: Word, bits: number): Parts {
  const half = constant(1n << BigInt(bits - 1));
  const { low, carry } = split(body, sum([a, half, carried]), bits);
  return { low: word(i64.subtract(low.code, half.code), half.bound), carry };
}
