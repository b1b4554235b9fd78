/**
 * AES-128 (FIPS 197) in generated WebAssembly, for browsers, whose own AES is asynchronous. A signature
 * encrypts 27,000 secret blocks, and JavaScript would read tables at secret places for each.
 *
 * It is bitsliced as by Käsper and Schwabe (CHES 2009): eight blocks are encrypted at once, and vector k, a
 * *plane*, has bit k of all their bytes. Each byte keeps its place, so moving bytes is a shuffle of each
 * plane.
 */
import { platform } from '#platform';
import { once } from './memoized.js';
import { Assembler, type Body } from './webassembly/assembler.js';
import { usesKernel } from './webassembly/availability.js';
import { type Address, addressIn, after, type Code, i32, v128 } from './webassembly/instructions.js';

/** Encrypts whole blocks, each by itself. The round keys are 44 little-endian words. */
type Aes = (roundKeys: Uint32Array, blocks: Uint8Array) => Uint8Array;

const BLOCK_BYTES = 16;
const BITS = [0, 1, 2, 3, 4, 5, 6, 7];
const GROUP_BYTES = BITS.length * BLOCK_BYTES;
const ROUNDS = 10;
/** The blocks enter the memory in pieces of at most this length. */
const PIECE_BYTES = 128 * GROUP_BYTES;

type Planes = readonly Code[];

/** The place of the byte in row r and column c is r + 4c (§3.4). */
const PLACES = Array.from({ length: BLOCK_BYTES }, (_, place) => place);
const SHIFT_ROWS = PLACES.map((place) => (place + 4 * (place % 4)) % BLOCK_BYTES);
const rowsBelow = (rows: number): number[] =>
  PLACES.map((place) => place - (place % 4) + ((place + rows) % 4));

/**
 * The S-box as the circuit of Boyar and Peralta (SEA 2010, appendix C), without its four negations, which add
 * the constant 0x63. x0 and s0 are the highest bits.
 */
const S_BOX = `
  y14=x3^x5 y13=x0^x6 y9=x0^x3 y8=x0^x5 t0=x1^x2 y1=t0^x7 y4=y1^x3 y12=y13^y14 y2=y1^x0 y5=y1^x6 y3=y5^y8
  t1=x4^y12 y15=t1^x5 y20=t1^x1 y6=y15^x7 y10=y15^t0 y11=y20^y9 y7=x7^y11 y17=y10^y11 y19=y10^y8 y16=t0^y11
  y21=y13^y16 y18=x0^y16

  t2=y12&y15 t3=y3&y6 t4=t3^t2 t5=y4&x7 t6=t5^t2 t7=y13&y16 t8=y5&y1 t9=t8^t7 t10=y2&y7 t11=t10^t7
  t12=y9&y11 t13=y14&y17 t14=t13^t12 t15=y8&y10 t16=t15^t12 t17=t4^t14 t18=t6^t16 t19=t9^t14 t20=t11^t16
  t21=t17^y20 t22=t18^y19 t23=t19^y21 t24=t20^y18
  t25=t21^t22 t26=t21&t23 t27=t24^t26 t28=t25&t27 t29=t28^t22 t30=t23^t24 t31=t22^t26 t32=t31&t30
  t33=t32^t24 t34=t23^t33 t35=t27^t33 t36=t24&t35 t37=t36^t34 t38=t27^t36 t39=t29&t38 t40=t25^t39
  t41=t40^t37 t42=t29^t33 t43=t29^t40 t44=t33^t37 t45=t42^t41
  z0=t44&y15 z1=t37&y6 z2=t33&x7 z3=t43&y16 z4=t40&y1 z5=t29&y7 z6=t42&y11 z7=t45&y17 z8=t41&y10
  z9=t44&y12 z10=t37&y3 z11=t33&y4 z12=t43&y13 z13=t40&y5 z14=t29&y2 z15=t42&y9 z16=t45&y14 z17=t41&y8

  t46=z15^z16 t47=z10^z11 t48=z5^z13 t49=z9^z10 t50=z2^z12 t51=z2^z5 t52=z7^z8 t53=z0^z3 t54=z6^z7
  t55=z16^z17 t56=z12^t48 t57=t50^t53 t58=z4^t46 t59=z3^t54 t60=t46^t57 t61=z14^t57 t62=t52^t58 t63=t49^t58
  t64=z4^t59 t65=t61^t62 t66=z1^t63 s0=t59^t63 s6=t56^t62 s7=t48^t60 t67=t64^t65 s3=t53^t66 s4=t51^t66
  s5=t47^t65 s1=t64^s3 s2=t55^t67`;

/** MixColumns maps equal bytes to themselves, so the next round key can add this constant instead. */
const S_BOX_CONSTANT = 0x63;

function subBytes(body: Body, planes: Planes): Planes {
  const wires = new Map(planes.map((plane, k) => [`x${7 - k}`, plane]));
  for (const [, result, a, gate, b] of S_BOX.matchAll(/(\w+)=(\w+)([&^])(\w+)/g))
    wires.set(result!, body.let(v128, (gate === '&' ? v128.and : v128.xor)(wires.get(a!)!, wires.get(b!)!)));
  return BITS.map((k) => wires.get(`s${7 - k}`)!);
}

const shuffled = (body: Body, planes: Planes, places: readonly number[]): Planes =>
  planes.map((plane) => body.let(v128, v128.shuffled(plane, places)));

/** Row r becomes 2·(a_r + a_r+1) + a_r+1 + (a_r+2 + a_r+3) (§5.1.3). */
function mixColumns(body: Body, planes: Planes): Planes {
  const next = shuffled(body, planes, rowsBelow(1));
  const sums = planes.map((plane, k) => body.let(v128, v128.xor(plane, next[k]!)));
  const others = shuffled(body, sums, rowsBelow(2));
  // Doubling rotates the planes, and adds the highest one where x^4 + x^3 + x has a term (§4.2).
  const doubled = BITS.map((k) =>
    [1, 3, 4].includes(k) ? v128.xor(sums[k - 1]!, sums[7]!) : sums.at(k - 1)!,
  );
  return BITS.map((k) => v128.xor(doubled[k]!, v128.xor(next[k]!, others[k]!)));
}

/** Turns eight blocks into planes, or back: in each place, it transposes a matrix of 8 × 8 bits. */
function transposed(body: Body, vectors: Planes): Planes {
  const rows = [...vectors];
  for (const [distance, mask] of [
    [1, 0x55555555],
    [2, 0x33333333],
    [4, 0x0f0f0f0f],
  ] as const)
    for (const k of BITS.filter((each) => (each & distance) === 0)) {
      const [low, high] = [rows[k]!, rows[k + distance]!];
      const differences = v128.xor(v128.shiftHalvesRight(low, distance), high);
      const swapped = body.let(v128, v128.and(differences, v128.repeated(i32.constant(mask))));
      rows[k] = body.let(v128, v128.xor(low, v128.shiftHalvesLeft(swapped, distance)));
      rows[k + distance] = body.let(v128, v128.xor(high, swapped));
    }
  return rows;
}

const load = (body: Body, group: Address): Planes =>
  BITS.map((k) => body.let(v128, v128.load(after(group, k * BLOCK_BYTES))));

function store(body: Body, group: Address, vectors: Planes): void {
  for (const k of BITS) body.emit(v128.store(after(group, k * BLOCK_BYTES), vectors[k]!));
}

const addRoundKey = (body: Body, planes: Planes, key: Address): Planes =>
  planes.map((plane, k) => body.let(v128, v128.xor(plane, v128.load(after(key, k * BLOCK_BYTES)))));

/** Encrypts `count` groups of eight blocks in place (§5.1). Between two rounds, a group holds its planes. */
function encryptGroups(body: Body, keys: Code, blocks: Body['parameters'][number], count: Code): void {
  const group = addressIn(blocks);
  const substituted = (): Planes => shuffled(body, subBytes(body, load(body, group)), SHIFT_ROWS);
  body.repeat(count, () => {
    store(body, group, addRoundKey(body, transposed(body, load(body, group)), addressIn(keys)));
    const key = body.let(i32, i32.add(keys, i32.constant(GROUP_BYTES)));
    body.repeat(i32.constant(ROUNDS - 1), () => {
      store(body, group, addRoundKey(body, mixColumns(body, substituted()), addressIn(key)));
      body.advance(key, i32.constant(GROUP_BYTES));
    });
    store(body, group, transposed(body, addRoundKey(body, substituted(), addressIn(key))));
    body.advance(blocks, i32.constant(GROUP_BYTES));
  });
}

/** Writes the planes of each round key, as if eight blocks were equal to it. */
function writeRoundKeys(words: Uint32Array, planes: Uint8Array): void {
  for (let round = 0; round <= ROUNDS; round += 1)
    for (const place of PLACES) {
      const byte =
        (words[4 * round + (place >> 2)]! >>> (8 * (place % 4))) ^ (round > 0 ? S_BOX_CONSTANT : 0);
      for (const k of BITS) planes[round * GROUP_BYTES + k * BLOCK_BYTES + place] = -((byte >> k) & 1);
    }
}

export function generateAes(): Aes {
  const assembler = new Assembler();
  assembler.define('encrypt', encryptGroups);
  const instance = assembler.instantiate<{ encrypt(keys: number, blocks: number, count: number): void }>();
  const { bytes, functions } = instance;

  return (roundKeys, blocks) =>
    instance.use(() => {
      const keys = instance.allocate((ROUNDS + 1) * GROUP_BYTES);
      const piece = instance.allocate(PIECE_BYTES);
      writeRoundKeys(roundKeys, bytes.subarray(keys));
      const encrypted = new Uint8Array(blocks.length);
      for (let at = 0; at < blocks.length; at += PIECE_BYTES) {
        const length = Math.min(PIECE_BYTES, blocks.length - at);
        bytes.set(blocks.subarray(at, at + length), piece);
        functions.encrypt(keys, piece, Math.ceil(length / GROUP_BYTES));
        encrypted.set(bytes.subarray(piece, piece + length), at);
      }
      return encrypted;
    });
}

const generatedAes = once(generateAes);

/** Returns a function that encrypts whole blocks. `key` must be public, because a table may expand it. */
export function aesBlocks(key: Uint8Array): (blocks: Uint8Array) => Uint8Array {
  if (platform.aesRoundKeys === undefined || !usesKernel()) return platform.aesBlocks(key);
  const roundKeys = platform.aesRoundKeys(key);
  return (blocks) => generatedAes()(roundKeys, blocks);
}
