/**
 * Oblivious-transfer extension (docs/security/protocol.md §7, `ot`): makes the correlated transfers of one or
 * more multiplications from 128 base transfers, with symmetric cryptography only: Keller–Orsini–Scholl
 * (ePrint 2015/546, revision of 2022).
 *
 * R has both keys of each base transfer, S the ones that Δ chose. R draws choice bits x. Its matrix has the
 * columns t_i = PRG(i, k_{i,0}); that of S has the columns q_i = t_i ⊕ Δ_i·x. So the rows are q_j = t_j ⊕
 * x_j·Δ.
 *
 * If R uses another x in column i, it learns Δ_i from whether S goes on. The check fails for such an R unless
 * it has guessed Δ_i, and a failure invalidates the pairwise setup (ot.ts). The check compares a sum ĉ = Σ
 * w_b·c_b + c_m for each column c, in GF(2^128): c_b are the column's blocks of 128 bits, w_b public weights,
 * and c_m is the last block, which is used for no multiplication and hides the sum. Bit k of the sums of all
 * columns is a sum of rows, and rows are what both sides have. So the blocks are multiplied as polynomials
 * whose coefficients are rows, and only their sum is reduced.
 *
 * The rows are stored in the order of the multiplications, 456 for each. The least significant bit of a byte
 * comes first.
 */
import { concatBytes, equalBytes, type Random, Secret } from '../../../core/bytes.js';
import { hash, hashEach, longField } from '../../../core/transcript.js';
import {
  BASE_TRANSFERS,
  bitOf,
  item,
  itemsOf,
  KEY_BYTES,
  type OtContext,
  otFields,
  receiverParts,
  senderParts,
} from './ot-base.js';

/**
 * Correlated transfers of one multiplication. 454 are needed for 80 bits of statistical security, because the
 * gadget is known beforehand (Doerner–Roy, ePrint 2026/654; docs/security/protocol.md §7); 456 are whole
 * bytes.
 */
export const TRANSFERS = 456;
/** Bits of a sum in the check. A wrong column passes it with probability 2^−128. */
const SUMS = 128;
/** The number of positions at which four consecutive bits overlap a weight. */
const WINDOWS = SUMS + 3;

export const ROW_BYTES = BASE_TRANSFERS / 8;
/** Length of the bits β_j of one multiplication. */
export const CHOICE_BYTES = TRANSFERS / 8;
/** Length of the rows of one multiplication. */
export const ROWS_BYTES = TRANSFERS * ROW_BYTES;
/** Length of x̂ and of all t̂_i. */
export const SUM_BITS_BYTES = SUMS / 8;
export const SUMS_BYTES = SUMS * ROW_BYTES;

const columnBytes = (transfers: number): number => (transfers + SUMS) / 8;
/** Length of all u_i for so many transfers. */
export const columnsBytes = (transfers: number): number => BASE_TRANSFERS * columnBytes(transfers);

/** Message 1: all u_i, x̂, and all t̂_i: bit 0 of each, then bit 1 of each, and so on. */
export interface Extension {
  readonly u: Uint8Array;
  readonly x: Uint8Array;
  readonly t: Uint8Array;
}

const DIGEST_BYTES = 32;

/** The public values of the check. */
interface Challenge {
  /** h, which stands for T and all u_i. */
  readonly digest: Uint8Array;
  readonly selection: Uint8Array;
}

/**
 * h ‖ all w_b = H("ot check"; T, L(sid ‖ T, all u_i)). R may influence its own keys, so T fixes them before
 * it learns the weights.
 */
function challengeOf(ctx: OtContext, transcript: Uint8Array, u: Uint8Array): Challenge {
  const blocks = Math.ceil((8 * u.length) / BASE_TRANSFERS / SUMS) - 1;
  const fields = [...otFields(ctx), transcript, longField(concatBytes(ctx.sid, transcript), u)];
  const bytes = hash('ot check', fields, DIGEST_BYTES + ROW_BYTES * blocks);
  return { digest: bytes.subarray(0, DIGEST_BYTES), selection: selectionOf(bytes.subarray(DIGEST_BYTES)) };
}

/** m = H("ot messages"; h, x̂, all t̂_i): everything that the pair has exchanged before message 2. */
const exchangedBefore = (ctx: OtContext, { digest }: Challenge, { x, t }: Extension): Uint8Array =>
  hash('ot messages', [...otFields(ctx), digest, x, t]);

/** The same memory in words of 32 bits, for operations that treat all bytes alike. */
export const wordsOf = ({ buffer, byteOffset, length }: Uint8Array): Int32Array =>
  new Int32Array(buffer, byteOffset, length / 4);

/**
 * R: draws x. Returns message 1, m, and the choice bits x_j and rows t_j of so many transfers, a
 * multiple of 8. `kept` is from the base transfers.
 */
export function extend(ctx: OtContext, kept: Uint8Array, transfers: number, random: Random) {
  const { transcript, keys0, keys1 } = receiverParts(kept);
  const length = columnBytes(transfers);
  const x = random(length);
  const columns = expandKeys(ctx, keys0, length);
  const u = expandKeys(ctx, keys1, length);
  addToColumns(u, columns, x);
  const rows = rowsOf(columns);
  columns.fill(0);
  const challenge = challengeOf(ctx, transcript, u);
  const extension = { u, x: bitSums(challenge.selection, x), t: rowSums(challenge.selection, rows) };
  const exchanged = exchangedBefore(ctx, challenge, extension);
  return { extension, exchanged, choice: withoutEnd(x, SUMS / 8), rows: withoutEnd(rows, SUMS_BYTES) };
}

/**
 * S: checks message 1. Returns m and the rows q_j, or undefined if the check fails. `kept` is from the base
 * transfers.
 */
export function extendChosen(ctx: OtContext, kept: Uint8Array, extension: Extension) {
  const { transcript, delta, keys } = senderParts(kept);
  const { u, x, t } = extension;
  const length = u.length / BASE_TRANSFERS;
  const columns = expandKeys(ctx, keys, length);
  addChosenColumns(columns, u, delta);
  const rows = rowsOf(columns);
  columns.fill(0);
  const challenge = challengeOf(ctx, transcript, u);
  using sums = Secret.own(rowSums(challenge.selection, rows));
  // Check q̂_i = t̂_i ⊕ Δ_i·x̂ for all i in one comparison, so that the timing does not reveal which one
  // differs.
  using expected = Secret.own(t.map((byte, k) => byte ^ (-bitOf(x, k >> 4) & delta[k & 15]!)));
  if (equalBytes(sums.bytes, expected.bytes))
    return { exchanged: exchangedBefore(ctx, challenge, extension), rows: withoutEnd(rows, SUMS_BYTES) };
  rows.fill(0);
  return undefined;
}

/** All q_j ⊕ Δ: the rows that R has where its choice bit is 1. */
export function flippedBy(delta: Uint8Array, rows: Uint8Array): Secret {
  const flipped = Secret.own(new Uint8Array(rows));
  // Words need an address that is a multiple of 4, and Δ may lie anywhere.
  using own = Secret.own(new Uint8Array(delta));
  const words = wordsOf(flipped.bytes);
  const by = wordsOf(own.bytes);
  for (let at = 0; at < words.length; at += 1) words[at]! ^= by[at & 3]!;
  return flipped;
}

/** Adds column t_i and x to every column u_i. */
function addToColumns(u: Uint8Array, t: Uint8Array, x: Uint8Array): void {
  for (let at = 0; at < u.length; at += x.length)
    for (let k = 0; k < x.length; k += 1) u[at + k] = u[at + k]! ^ t[at + k]! ^ x[k]!;
}

/** Adds Δ_i·u_i to every column i. */
function addChosenColumns(columns: Uint8Array, u: Uint8Array, delta: Uint8Array): void {
  const length = u.length / BASE_TRANSFERS;
  for (let i = 0; i < BASE_TRANSFERS; i += 1) {
    const mask = -bitOf(delta, i);
    for (let at = i * length; at < (i + 1) * length; at += 1) columns[at] = columns[at]! ^ (mask & u[at]!);
  }
}

/** `secret` without its last `length` bytes, which have masked the check and are wiped. */
function withoutEnd(secret: Uint8Array, length: number): Uint8Array {
  const end = secret.length - length;
  secret.fill(0, end);
  return secret.subarray(0, end);
}

/** A column PRG(i, k) = H("ot prg"; i ‖ k) for each key. Without i, one guess would test all keys at once. */
function expandKeys(ctx: OtContext, keys: Uint8Array, length: number): Uint8Array {
  using numbered = Secret.own(new Uint8Array(BASE_TRANSFERS * (1 + KEY_BYTES)));
  const items = itemsOf(numbered.bytes, 1 + KEY_BYTES);
  for (const [i, each] of items.entries()) {
    each[0] = i;
    for (let k = 0; k < KEY_BYTES; k += 1) each[1 + k] = keys[i * KEY_BYTES + k]!;
  }
  return hashEach('ot prg', otFields(ctx), items, length);
}

/**
 * For each block b and each k < 131 the bits k, k − 1, k − 2 and k − 3 of its weight w_b, the least
 * significant first. They say which of the rows p … p + 3 of the block count for X^(p + k).
 */
function selectionOf(weights: Uint8Array): Uint8Array {
  const blocks = weights.length / ROW_BYTES;
  const selection = new Uint8Array(WINDOWS * blocks);
  for (let b = 0; b < blocks; b += 1)
    for (let k = 0, bits = 0; k < WINDOWS; k += 1) {
      bits = ((bits << 1) & 15) | (k < SUMS ? bitOf(weights, SUMS * b + k) : 0);
      selection[WINDOWS * b + k] = bits;
    }
  return selection;
}

/** x̂: the sums of the bits of x. Each is the parity of four bits until the end. */
function bitSums(selection: Uint8Array, x: Uint8Array): Uint8Array {
  const product = new Int32Array(2 * SUMS);
  for (let row = 0; row < 8 * x.length - SUMS; row += 4) {
    const bits = x[row >> 3]! >> (row & 4);
    const first = WINDOWS * Math.floor(row / SUMS);
    for (let k = 0, at = row % SUMS; k < WINDOWS; k += 1, at += 1)
      product[at] = product[at]! ^ (selection[first + k]! & bits);
  }
  reduce(product, 1);
  const sums = x.slice(-SUMS / 8);
  for (let k = 0; k < SUMS; k += 1) {
    let parity = product[k]!;
    for (const shift of [2, 1]) parity ^= parity >> shift;
    sums[k >> 3] = sums[k >> 3]! ^ ((parity & 1) << (k & 7));
  }
  product.fill(0);
  return sums;
}

/**
 * The sums of the rows: bit k of all t̂_i for each k. For each four rows it computes the 16 sums that are
 * possible, and adds the one that the selection names. The selection is public, so the time does not depend
 * on a secret. A row is four words.
 */
function rowSums(selection: Uint8Array, rows: Uint8Array): Uint8Array {
  const words = wordsOf(rows);
  const weighted = words.subarray(0, -4 * SUMS);
  const product = new Int32Array(4 * 2 * SUMS);
  product.set(words.subarray(weighted.length));
  const possible = new Int32Array(16 * SUMS);
  for (let b = 0; b < selection.length / WINDOWS; b += 1) {
    const block = weighted.subarray(4 * SUMS * b, 4 * SUMS * (b + 1));
    writePossibleSums(block, possible);
    addSelected(possible, block.length / 4, item(selection, b, WINDOWS), product);
  }
  reduce(product, 4);
  const sums = product.slice(0, 4 * SUMS);
  possible.fill(0);
  product.fill(0);
  return new Uint8Array(sums.buffer);
}

/** Writes the 16 sums of each four rows of a block. The first of them stays 0. */
function writePossibleSums(block: Int32Array, possible: Int32Array): void {
  for (let row = 0; row < block.length / 4; row += 1) {
    const first = 16 * (row & ~3);
    const added = 4 << (row & 3);
    for (let at = first; at < first + added; at += 1)
      possible[at + added] = possible[at]! ^ block[4 * row + (at & 3)]!;
  }
}

/** Adds a block of `count` rows, times its weight, to `product`. */
function addSelected(possible: Int32Array, count: number, selection: Uint8Array, product: Int32Array): void {
  for (let k = 0; k < 2 * SUMS; k += 1) {
    let s0 = product[4 * k]!;
    let s1 = product[4 * k + 1]!;
    let s2 = product[4 * k + 2]!;
    let s3 = product[4 * k + 3]!;
    const end = Math.min(count, k + 1);
    for (let row = Math.max(0, k - SUMS + 1) & ~3; row < end; row += 4) {
      const at = (row << 4) | (selection[k - row]! << 2);
      s0 ^= possible[at]!;
      s1 ^= possible[at | 1]!;
      s2 ^= possible[at | 2]!;
      s3 ^= possible[at | 3]!;
    }
    product[4 * k] = s0;
    product[4 * k + 1] = s1;
    product[4 * k + 2] = s2;
    product[4 * k + 3] = s3;
  }
}

/**
 * Reduces a polynomial modulo X^128 + X^7 + X^2 + X + 1, into its first 128 coefficients. Each of them is
 * `width` words.
 */
function reduce(product: Int32Array, width: number): void {
  for (let at = product.length - 1; at >= SUMS * width; at -= 1)
    for (const power of [7, 2, 1, 0]) {
      const to = at - (SUMS - power) * width;
      product[to] = product[to]! ^ product[at]!;
    }
}

/** The rows of the matrix with these columns. Bit i of a row comes from column i. */
function rowsOf(columns: Uint8Array): Uint8Array {
  const length = columns.length / BASE_TRANSFERS;
  const rows = new Uint8Array(8 * length * ROW_BYTES);
  for (let group = 0; group < ROW_BYTES; group += 1)
    for (let byte = 0; byte < length; byte += 1)
      transpose8(columns, 8 * group * length + byte, length, rows, 8 * byte * ROW_BYTES + group, ROW_BYTES);
  return rows;
}

/**
 * Transposes 8 × 8 bits: Warren, Hacker's Delight, 2nd edition, §7-3. Reads a byte every `step` bytes from
 * `at` on, and writes one every `toStep` bytes from `toAt` on.
 */
function transpose8(
  from: Uint8Array,
  at: number,
  step: number,
  to: Uint8Array,
  toAt: number,
  toStep: number,
): void {
  let low = 0;
  let high = 0;
  for (let k = 0; k < 4; k += 1) {
    low |= from[at + k * step]! << (8 * k);
    high |= from[at + (k + 4) * step]! << (8 * k);
  }
  let swap = (low ^ (low >>> 7)) & 0x00aa00aa;
  low ^= swap ^ (swap << 7);
  swap = (high ^ (high >>> 7)) & 0x00aa00aa;
  high ^= swap ^ (swap << 7);
  swap = (low ^ (low >>> 14)) & 0x0000cccc;
  low ^= swap ^ (swap << 14);
  swap = (high ^ (high >>> 14)) & 0x0000cccc;
  high ^= swap ^ (swap << 14);
  swap = (low & 0xf0f0f0f0) ^ ((high << 4) & 0xf0f0f0f0);
  low ^= swap;
  high ^= swap >>> 4;
  for (let k = 0; k < 4; k += 1) {
    to[toAt + k * toStep] = low >>> (8 * k);
    to[toAt + (k + 4) * toStep] = high >>> (8 * k);
  }
}
