/**
 * Runs a decoded module on intervals instead of numbers, and so on all inputs within them at once. It shares
 * nothing with the bounds that the generator computes.
 *
 * An interval holds the true integer, which is not reduced modulo 2^64. Sums, products and left shifts may
 * leave the 64 bits, because their low bits stay right. Every other instruction refuses such a value, and a
 * store refuses one that it would cut. Addresses and the counts of loops must be single numbers.
 */
import assert from 'node:assert/strict';
import type { Decoded, DecodedFunction, Instruction, Operation } from './decoder.js';

export type Interval = readonly [least: bigint, most: bigint];

/** The four words of 32 bits of a vector. */
interface Lanes {
  readonly lanes: readonly Interval[];
}

type Value = Interval | Lanes;

export const exactly = (n: bigint | number): Interval => [BigInt(n), BigInt(n)];
export const within = (magnitude: bigint): Interval => [-magnitude, magnitude];
export const contains = (outer: Interval, inner: Interval): boolean =>
  outer[0] <= inner[0] && inner[1] <= outer[1];

const anyOf = (bits: number): Interval => [-(1n << BigInt(bits - 1)), (1n << BigInt(bits - 1)) - 1n];
const ANY_8 = anyOf(8);
const ANY_32 = anyOf(32);
const ANY_64 = anyOf(64);
const LANE_OFFSETS = [0, 4, 8, 12];
const ANY_VECTOR: Lanes = { lanes: LANE_OFFSETS.map(() => ANY_32) };
export const MASK: Interval = [-1n, 0n];

const min = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const max = (a: bigint, b: bigint): bigint => (a > b ? a : b);
const isSingle = (a: Interval): boolean => a[0] === a[1];
const is = (a: Interval, n: bigint): boolean => a[0] === n && a[1] === n;

function single(a: Interval): bigint {
  if (!isSingle(a)) assert.fail('an address, a count or a shift depends on the input');
  return a[0];
}

function fitting(a: Interval, range: Interval, problem: string): Interval {
  if (!contains(range, a)) assert.fail(`${problem}: from ${a[0]} to ${a[1]}`);
  return a;
}

const in64 = (a: Interval): Interval => fitting(a, ANY_64, 'a value of 64 bits could overflow');
const in32 = (a: Interval): Interval => fitting(a, ANY_32, 'a value of 32 bits could overflow');

const add = (a: Interval, b: Interval): Interval => [a[0] + b[0], a[1] + b[1]];
const subtract = (a: Interval, b: Interval): Interval => [a[0] - b[1], a[1] - b[0]];

function multiply(a: Interval, b: Interval): Interval {
  const corners = [a[0] * b[0], a[0] * b[1], a[1] * b[0], a[1] * b[1]];
  return [corners.reduce(min), corners.reduce(max)];
}

/** What any bitwise operation can give: no more bits than the longer operand has. */
function anyBits(a: Interval, b: Interval): Interval {
  const largest = [~a[0], a[1], ~b[0], b[1]].reduce(max);
  const power = largest === 0n ? 1n : 1n << BigInt(largest.toString(2).length);
  return [a[0] < 0n || b[0] < 0n ? -power : 0n, power - 1n];
}

function and(a: Interval, b: Interval): Interval {
  if (isSingle(a) && isSingle(b)) return exactly(a[0] & b[0]);
  if (is(b, -1n)) return a;
  if (b[0] >= 0n) return [0n, b[1]];
  if (contains(MASK, b)) return [min(a[0], 0n), max(a[1], 0n)];
  return anyBits(a, b);
}

function or(a: Interval, b: Interval): Interval {
  if (is(a, 0n)) return b;
  return is(b, 0n) ? a : anyBits(a, b);
}

function xor(a: Interval, b: Interval): Interval {
  if (isSingle(a) && isSingle(b)) return exactly(a[0] ^ b[0]);
  if (is(b, -1n)) return [~a[1], ~a[0]];
  return is(b, 0n) ? a : anyBits(a, b);
}

function shiftRight(a: Interval, b: Interval, width: number): Interval {
  const bits = single(b) & BigInt(width - 1);
  return [a[0] >> bits, a[1] >> bits];
}

/** The bits that leave are dropped on purpose: this takes the low bits of a word, or packs words. */
function shiftLeft(a: Interval, b: Interval): Interval {
  const bits = single(b) & 63n;
  const shifted: Interval = [a[0] << bits, a[1] << bits];
  return contains(ANY_64, shifted) ? shifted : ANY_64;
}

function shiftRightUnsigned(a: Interval, b: Interval): Interval {
  if (a[0] >= 0n || (single(b) & 63n) === 0n) return shiftRight(a, b, 64);
  return shiftRight([0n, (1n << 64n) - 1n], b, 64);
}

const ON_NUMBERS: Partial<Record<Operation, (a: Interval, b: Interval) => Interval>> = {
  'i32.add': (a, b) => in32(add(a, b)),
  'i32.sub': (a, b) => in32(subtract(a, b)),
  'i32.and': and,
  'i32.xor': xor,
  'i32.shr_s': (a, b) => shiftRight(a, b, 32),
  'i64.add': add,
  'i64.sub': subtract,
  'i64.mul': multiply,
  'i64.shl': shiftLeft,
  'i64.and': (a, b) => and(in64(a), in64(b)),
  'i64.or': (a, b) => or(in64(a), in64(b)),
  'i64.xor': (a, b) => xor(in64(a), in64(b)),
  'i64.shr_s': (a, b) => shiftRight(in64(a), b, 64),
  'i64.shr_u': (a, b) => shiftRightUnsigned(in64(a), b),
};

/** The values of one call. The module is valid, so each has the type that its instruction expects. */
class Stack {
  readonly values: Value[] = [];

  number(): Interval {
    return this.values.pop() as Interval;
  }

  vector(): readonly Interval[] {
    return (this.values.pop() as Lanes).lanes;
  }

  address({ immediate }: Instruction): number {
    return Number(single(this.number()) + immediate);
  }
}

/** A module with its memory, in words of 32 bits. A word that was never set can be anything. */
export class IntervalMachine {
  readonly #words = new Map<number, Interval>();
  /** For each address, all that the module has stored there. */
  readonly written = new Map<number, Interval>();

  constructor(private readonly module: Decoded) {
    for (const { at, bytes } of module.data)
      for (let k = 0; k < bytes.length; k += 4) this.set(at + k, exactly(Buffer.from(bytes).readInt32LE(k)));
  }

  get(at: number): Interval {
    return this.#words.get(at) ?? ANY_32;
  }

  set(at: number, word: Interval): void {
    // Words that overlap would make each other's intervals wrong.
    if (at % 4 !== 0) assert.fail('a word is not aligned');
    this.#words.set(at, word);
  }

  call(name: string, values: readonly number[]): void {
    const called = this.module.functions.find((each) => each.name === name);
    assert.equal(called?.parameters, values.length, `the parameters of ${name}`);
    this.#run(called!, values.map(exactly));
  }

  #run({ code }: DecodedFunction, variables: Value[]): Value[] {
    const stack = new Stack();
    const loops: number[] = [];
    for (let at = 0; at < code.length; at += 1) {
      const instruction = code[at]!;
      const { operation, immediate } = instruction;
      if (operation === 'local.get') stack.values.push(variables[Number(immediate)]!);
      else if (operation === 'local.set') variables[Number(immediate)] = stack.values.pop()!;
      else if (operation === 'loop') loops.push(at);
      else if (operation === 'end') loops.pop();
      else if (operation !== 'br_if') this.#step(instruction, stack);
      else if (single(stack.number()) !== 0n) {
        loops.length -= Number(immediate);
        at = loops.at(-1)!;
      }
    }
    return stack.values;
  }

  #step(instruction: Instruction, stack: Stack): void {
    const { operation, immediate, takes, gives } = instruction;
    if (operation === 'call') {
      const values = stack.values.splice(stack.values.length - takes);
      stack.values.push(...this.#run(this.module.functions[Number(immediate)]!, values));
    } else if (gives === 0) this.#store(instruction, stack);
    else stack.values.push(this.#compute(instruction, stack));
  }

  #store(instruction: Instruction, stack: Stack): void {
    assert.notEqual(instruction.operation, 'i64.store', 'the words of a field have 32 bits');
    const words = instruction.operation === 'v128.store' ? stack.vector() : [stack.number()];
    const at = stack.address(instruction);
    for (const [k, word] of words.entries()) {
      this.set(at + 4 * k, fitting(word, ANY_32, 'a stored word could be cut'));
      const earlier = this.written.get(at + 4 * k) ?? word;
      this.written.set(at + 4 * k, [min(earlier[0], word[0]), max(earlier[1], word[1])]);
    }
  }

  #compute(instruction: Instruction, stack: Stack): Value {
    const { operation, immediate } = instruction;
    const onNumbers = ON_NUMBERS[operation];
    if (onNumbers !== undefined) {
      const b = stack.number();
      return onNumbers(stack.number(), b);
    }
    switch (operation) {
      case 'i32.const':
      case 'i64.const':
        return [immediate, immediate];
      case 'i32.load':
      case 'i64.load32_s':
        return this.get(stack.address(instruction));
      case 'i64.load8_s': {
        const word = this.get(stack.address(instruction));
        return contains(ANY_8, word) ? word : ANY_8;
      }
      case 'v128.load': {
        const at = stack.address(instruction);
        return { lanes: LANE_OFFSETS.map((offset) => this.get(at + offset)) };
      }
      case 'i32.wrap_i64':
        return in32(stack.number());
      default:
        return onVectors(instruction, stack);
    }
  }
}

function onVectors({ operation, takes }: Instruction, stack: Stack): Value {
  switch (operation) {
    case 'i32x4.splat': {
      const word = stack.number();
      return { lanes: LANE_OFFSETS.map(() => word) };
    }
    case 'v128.and':
    case 'v128.or': {
      const b = stack.vector();
      return { lanes: stack.vector().map((a, k) => (operation === 'v128.and' ? and : or)(a, b[k]!)) };
    }
    // The remaining ones only move bytes between numbers and their encodings.
    case 'i64x2.splat':
    case 'i64x2.replace_lane':
      in64(stack.number());
      stack.values.length -= takes - 1;
      return ANY_VECTOR;
    case 'i8x16.shuffle':
      stack.values.length -= takes;
      return ANY_VECTOR;
    case 'i64x2.extract_lane':
      stack.vector();
      return ANY_64;
    default:
      return assert.fail(`${operation} has no rule for intervals`);
  }
}
