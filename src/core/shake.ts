/**
 * SHAKE256 (FIPS 202) in generated WebAssembly. A signature takes 800 short hashes. In Node.js, the call into
 * OpenSSL costs several times the hashing of each, and browsers have no SHAKE256 of their own.
 */
import { Assembler, type Body } from './webassembly/assembler.js';
import {
  type Address,
  addressIn,
  after,
  type Code,
  fixedAddress,
  i32,
  i64,
} from './webassembly/instructions.js';

/** Fills each of the equal parts of `outputs` with the hash of the same part of `inputs`. */
export type Shake = (inputs: Uint8Array, outputs: Uint8Array, parts: number) => void;

const RATE = 136;
const LANE_BYTES = 8;
const STATE_BYTES = 25 * LANE_BYTES;
const ROUNDS = 24;
const FIVE = [0, 1, 2, 3, 4];
/** The input enters the memory in pieces of at most this length. */
const PIECE_BYTES = 64 * RATE;

const laneOf = (state: Address, x: number, y: number): Address =>
  after(state, LANE_BYTES * ((x % 5) + 5 * y));

/** The rotations of ρ (§3.2.2), for the lanes x + 5y. */
function rotations(): number[] {
  const bits = new Array<number>(25).fill(0);
  for (let t = 0, x = 1, y = 0; t < ROUNDS; t += 1) {
    bits[x + 5 * y] = (((t + 1) * (t + 2)) / 2) % 64;
    [x, y] = [y, (2 * x + 3 * y) % 5];
  }
  return bits;
}

/** The lanes that ι adds in each round (§3.2.5). */
function roundConstants(): Uint8Array {
  const lanes = new Uint8Array(ROUNDS * LANE_BYTES);
  for (let t = 0, register = 1; t < 7 * ROUNDS; t += 1) {
    const bit = 64 * Math.floor(t / 7) + 2 ** (t % 7) - 1;
    lanes[bit >> 3]! |= (register & 1) << (bit & 7);
    register = (register << 1) ^ ((register >> 7) * 0x171);
  }
  return lanes;
}

/** One round (§3.3), from one state to another. */
function round(body: Body, to: Address, from: Address, constant: Address): void {
  const rho = rotations();
  const A = (x: number, y: number): Code => i64.load(laneOf(from, x, y));
  const parityOf = (x: number): Code => FIVE.map((y) => A(x, y)).reduce((a, b) => i64.xor(a, b));
  // θ
  const C = FIVE.map((x) => body.let(i64, parityOf(x)));
  const D = FIVE.map((x) => body.let(i64, i64.xor(C[(x + 4) % 5]!, i64.rotateLeft(C[(x + 1) % 5]!, 1))));
  for (const y of FIVE) {
    // ρ and π
    const B = FIVE.map((x) => {
      const column = (x + 3 * y) % 5;
      return body.let(i64, i64.rotateLeft(i64.xor(A(column, x), D[column]!), rho[column + 5 * x]!));
    });
    // χ and ι
    for (const x of FIVE) {
      const lane = i64.xor(B[x]!, i64.and(i64.xor(B[(x + 1) % 5]!, i64.constant(-1)), B[(x + 2) % 5]!));
      body.emit(i64.store(laneOf(to, x, y), x + y === 0 ? i64.xor(lane, i64.load(constant)) : lane));
    }
  }
}

interface Functions {
  clear(): void;
  permute(): void;
  absorb(blocks: number, count: number): void;
}

function defineFunctions(assembler: Assembler, state: Address): void {
  const between = fixedAddress(assembler.reserve(STATE_BYTES));
  const constants = assembler.constant(roundConstants());
  assembler.define('clear', (body) => {
    for (let k = 0; k < STATE_BYTES; k += LANE_BYTES) body.emit(i64.store(after(state, k), i64.constant(0)));
  });
  const permute = assembler.define('permute', (body) => {
    const constant = body.let(i32, i32.constant(constants));
    body.repeat(i32.constant(ROUNDS / 2), () => {
      round(body, between, state, addressIn(constant));
      round(body, state, between, after(addressIn(constant), LANE_BYTES));
      body.advance(constant, i32.constant(2 * LANE_BYTES));
    });
  });
  assembler.define('absorb', (body, block, count) =>
    body.repeat(count, () => {
      for (let k = 0; k < RATE; k += LANE_BYTES)
        body.emit(
          i64.store(
            after(state, k),
            i64.xor(i64.load(after(state, k)), i64.load(after(addressIn(block), k))),
          ),
        );
      body.emit(permute());
      body.advance(block, i32.constant(RATE));
    }),
  );
}

export function generateShake(): Shake {
  const assembler = new Assembler();
  const state = assembler.reserve(STATE_BYTES);
  defineFunctions(assembler, fixedAddress(state));
  const instance = assembler.instantiate<Functions>();
  const { bytes } = instance;
  const { clear, permute, absorb } = instance.functions;

  /** `piece` has room for a piece, or for all of a shorter input, and for the padding (§5.1, §6.2). */
  function absorbAll(input: Uint8Array, piece: number): void {
    let rest = input;
    for (; rest.length > PIECE_BYTES; rest = rest.subarray(PIECE_BYTES)) {
      bytes.set(rest.subarray(0, PIECE_BYTES), piece);
      absorb(piece, PIECE_BYTES / RATE);
    }
    const blocks = Math.floor(rest.length / RATE) + 1;
    bytes.set(rest, piece);
    bytes.fill(0, piece + rest.length, piece + blocks * RATE);
    bytes[piece + rest.length] = 0x1f;
    bytes[piece + blocks * RATE - 1]! |= 0x80;
    absorb(piece, blocks);
  }

  function squeeze(outputs: Uint8Array, first: number, length: number): void {
    for (let done = 0; done < length; done += RATE) {
      if (done > 0) permute();
      const end = Math.min(RATE, length - done);
      for (let k = 0; k < end; k += 1) outputs[first + done + k] = bytes[state + k]!;
    }
  }

  return (inputs, outputs, parts) =>
    instance.use(() => {
      const inputLength = inputs.length / parts;
      const outputLength = outputs.length / parts;
      const piece = instance.allocate(Math.min(inputLength, PIECE_BYTES) + RATE);
      for (let part = 0; part < parts; part += 1) {
        clear();
        absorbAll(inputs.subarray(part * inputLength, (part + 1) * inputLength), piece);
        squeeze(outputs, part * outputLength, outputLength);
      }
    });
}
