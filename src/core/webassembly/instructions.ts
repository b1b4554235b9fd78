/**
 * The instructions of WebAssembly that the kernel uses, in the binary format (WebAssembly Core Specification
 * 2.0, §5.4). Each takes the same time for all operands: there is no division, comparison or floating point.
 */

/** Bytes, nested as the expressions that they encode. */
export type Code = number | readonly Code[];

/** LEB128 (§5.2.2). */
export const unsigned = (n: number): Code => (n < 128 ? n : [(n & 127) | 128, unsigned(n >>> 7)]);

const signed = (n: bigint): Code =>
  n >= -64n && n < 64n ? Number(n & 127n) : [Number(n & 127n) | 128, signed(n >> 7n)];

/** A place in memory: a 32-bit value, plus a number of bytes that is known beforehand. */
export interface Address {
  readonly base: Code;
  readonly offset: number;
}

export const addressIn = (base: Code): Address => ({ base, offset: 0 });
export const fixedAddress = (offset: number): Address => ({ base: i32.constant(0), offset });
export const after = ({ base, offset }: Address, bytes: number): Address => ({
  base,
  offset: offset + bytes,
});

/** The address as a value, which can be passed to a function. */
export const pointerTo = ({ base, offset }: Address): Code => i32.add(base, i32.constant(offset));

const operation =
  (...opcode: readonly number[]) =>
  (...operands: readonly Code[]): Code => [operands, opcode];

const UNALIGNED = 0;

const load =
  (...opcode: readonly number[]) =>
  ({ base, offset }: Address): Code => [base, opcode, UNALIGNED, unsigned(offset)];

const store =
  (...opcode: readonly number[]) =>
  ({ base, offset }: Address, value: Code): Code => [base, value, opcode, UNALIGNED, unsigned(offset)];

const shift =
  (opcode: number) =>
  (value: Code, bits: number): Code => [value, i64.constant(bits), opcode];

/** `shiftRight` keeps the sign, here and in {@link i64}. */
export const i32 = {
  type: 0x7f,
  constant: (n: number): Code => [0x41, signed(BigInt(n))],
  load: load(0x28),
  store: store(0x36),
  add: operation(0x6a),
  subtract: operation(0x6b),
  and: operation(0x71),
  xor: operation(0x73),
  shiftRight: operation(0x75),
  lowHalfOf: operation(0xa7),
};

/** The loads of 8 and 32 bits extend the sign. */
export const i64 = {
  type: 0x7e,
  constant: (n: number | bigint): Code => [0x42, signed(BigInt(n))],
  load: load(0x29),
  load8: load(0x30),
  load32: load(0x34),
  store: store(0x37),
  store32: store(0x3e),
  add: operation(0x7c),
  subtract: operation(0x7d),
  multiply: operation(0x7e),
  and: operation(0x83),
  or: operation(0x84),
  xor: operation(0x85),
  shiftLeft: shift(0x86),
  shiftRight: shift(0x87),
  shiftRightUnsigned: shift(0x88),
  rotateLeft: shift(0x89),
};

const VECTOR = 0xfd;
const LAST_BYTE_FIRST = Array.from({ length: 16 }, (_, k) => 15 - k);

export const v128 = {
  type: 0x7b,
  load: load(VECTOR, 0x00),
  store: store(VECTOR, 0x0b),
  /** Four copies of a 32-bit value. */
  repeated: operation(VECTOR, 0x11),
  and: operation(VECTOR, 0x4e),
  or: operation(VECTOR, 0x50),
  xor: operation(VECTOR, 0x51),
  shiftHalvesLeft: (vector: Code, bits: number): Code => [vector, i32.constant(bits), VECTOR, unsigned(0xcb)],
  /** Does not keep the sign. */
  shiftHalvesRight: (vector: Code, bits: number): Code => [
    vector,
    i32.constant(bits),
    VECTOR,
    unsigned(0xcd),
  ],
  /** Byte k of the result is the byte `places[k]` of a variable. */
  shuffled: (vector: Code, places: readonly number[]): Code => [vector, vector, VECTOR, 0x0d, places],
  /** The bytes of a variable in the opposite order. */
  reversed: (vector: Code): Code => v128.shuffled(vector, LAST_BYTE_FIRST),
  half: (vector: Code, index: 0 | 1): Code => [vector, VECTOR, 0x1d, index],
  ofHalves: (low: Code, high: Code): Code => [low, VECTOR, 0x12, high, VECTOR, 0x1e, 1],
};
