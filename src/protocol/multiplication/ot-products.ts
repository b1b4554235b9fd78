/**
 * Products from correlated oblivious transfers (docs/security/protocol.md §7, `ot`):
 * Doerner–Kondi–Lee–shelat, "Threshold ECDSA in Three Rounds" (ePrint 2023/765), §5, vectorised random
 * multiplication, with two inputs and one check.
 *
 * S has rows q_j and R has rows t_j, with q_j = t_j ⊕ β_j·Δ. Hashing gives S the pads α⁰_j and α¹_j, and R
 * the one that β_j chose. S sends ã_j = α⁰_j − α¹_j + (a_0, a_1, â). With it, R turns its pad into ḋ_j = α⁰_j
 * + β_j·(a_0, a_1, â). Sums weighted by the gadget g are then shares of a_l·χ, for χ = Σ g_j·β_j. The third
 * input â is random. It masks what the check reveals.
 *
 * If S uses different inputs in different ã_j, the check of μ fails unless S has guessed the β_j concerned.
 * Because it may guess some, there are more transfers than χ has bits. θ and μ are bound to all that was
 * exchanged before. Otherwise S could choose its pads after θ, so that the check cancels (Asharov, ePrint
 * 2026/976, §4.5).
 *
 * The pads are words of 24 bits, which linear forms turn into scalars in the same time for all values. β_j
 * selects by masks.
 */
import { platform } from '#platform';
import { bigintToBytes, bytesToBigint, equalBytes, type Random, Secret, viewOf } from '../../core/bytes.js';
import { memoized } from '../../core/memoized.js';
import { hash, hashStream } from '../../core/transcript.js';
import { type Curve, curveByName, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import { LinearForm, readResidue, wordsOf } from '../../crypto/math/linear-form.js';
import { type ScalarPair, scalarBytes, scalarsIn } from './multiplication.js';
import { bitOf, item, type OtContext, otFields } from './ot-base.js';
import { CHOICE_BYTES, TRANSFERS } from './ot-extension.js';

/** Inputs a_0, a_1 and â. */
const INPUTS = 3;
/** A scalar before it is reduced. */
const WIDE_BYTES = 48;
const WIDE_WORDS = WIDE_BYTES / 3;
const SCALAR_WORDS = Math.ceil(SCALAR_BYTES / 3);
const WORD_MASK = 0xffffff;
/** The pads of a row. */
const ROW_WORDS = INPUTS * WIDE_WORDS;
const BLOCK_BYTES = 16;
const BLOCKS_PER_ROW = (INPUTS * WIDE_BYTES) / BLOCK_BYTES;

/**
 * Reusable memory for the pads. One multiplication at a time uses it, and wipes it afterwards. New memory for
 * each multiplication would cost a twentieth of the time, in garbage collection.
 */
const memory = {
  blocks: new Uint8Array(TRANSFERS * BLOCKS_PER_ROW * BLOCK_BYTES),
  pads: [new Int32Array(TRANSFERS * ROW_WORDS), new Int32Array(TRANSFERS * ROW_WORDS)],
  /** A scalar of message 2. */
  correction: new Int32Array(SCALAR_WORDS),
} as const;

/** Number of scalars in all ã_j. */
export const CORRECTIONS = TRANSFERS * INPUTS;

/** Message 2: all ã_j, 32 bytes for each scalar; η; μ. */
export interface Correction {
  readonly a: Uint8Array;
  readonly eta: bigint;
  readonly mu: Uint8Array;
}

/** The forms that are the same in every use. */
const formsOf = memoized(({ name, q }: Curve) => {
  const stream = hashStream('gadget', [name], TRANSFERS * WIDE_BYTES);
  const g = Array.from({ length: TRANSFERS }, (_, j) => bytesToBigint(item(stream, j, WIDE_BYTES)) % q);
  const powers = Array.from({ length: WIDE_WORDS }, (_, k) => 2n ** BigInt(24 * (WIDE_WORDS - 1 - k)) % q);
  return {
    /** Σ g_j·x_j. All g_j = H("gadget"; curve), 48 bytes mod q each, so that nobody can influence them. */
    gadget: new LinearForm(q, g),
    /** Reduces a number of 48 bytes to a scalar. */
    wide: new LinearForm(q, [1n], WIDE_WORDS),
    /** Combines 16 words, each of which has been replaced by a scalar, into one scalar. */
    joined: new LinearForm(q, powers, SCALAR_WORDS),
  };
});

/** χ = Σ g_j·β_j of each multiplication, 32 bytes each. */
export function chosenSums(curve: Curve, choice: Uint8Array): Uint8Array {
  const bits = new Int32Array(8 * choice.length);
  using _ = wiped(bits);
  for (let j = 0; j < bits.length; j += 1) bits[j] = bitOf(choice, j);
  return formsOf(curve).gadget.values(bits, choice.length / CHOICE_BYTES);
}

/** S: message 2 and the shares c_0, c_1 for the inputs a_0, a_1. `exchanged` is m. */
export function sendProducts(
  ctx: OtContext,
  exchanged: Uint8Array,
  { rows, delta }: { readonly rows: Uint8Array; readonly delta: Uint8Array },
  [a_0, a_1]: ScalarPair,
  random: Random,
): { readonly correction: Correction; readonly c: ScalarPair } {
  const curve = curveByName(ctx.curve);
  const permutation = permutationOf(ctx);
  const flipped = flippedBy(delta, rows);
  const [alpha0, differences] = memory.pads;
  using _ = wiped(flipped, alpha0, differences);
  writePads(permutation, rows, alpha0);
  writePads(permutation, flipped, differences);
  using scalars = Secret.own(scalarBytes([a_0, a_1, curve.randomScalar(random)]));
  const inputs = wordsOf(scalars.bytes, WIDE_WORDS);
  using _inputs = wiped(inputs);
  correct(differences, alpha0, inputs);
  const a = formsOf(curve).wide.values(differences, CORRECTIONS);

  const check = checkOf(ctx, curve, exchanged, a);
  using checked = Secret.own(check.values(alpha0, TRANSFERS));
  const [sum0, sum1] = weightedSums(curve, alpha0);
  return {
    correction: { a, eta: bytesToBigint(check.values(inputs)), mu: muOf(ctx, exchanged, checked.bytes) },
    c: [curve.mod(-sum0), curve.mod(-sum1)],
  };
}

/** R: checks message 2 and returns the shares d_0, d_1, or undefined if the check fails. `exchanged` is m. */
export function receiveProducts(
  ctx: OtContext,
  exchanged: Uint8Array,
  { rows, choice }: { readonly rows: Uint8Array; readonly choice: Uint8Array },
  { a, eta, mu }: Correction,
): ScalarPair | undefined {
  const curve = curveByName(ctx.curve);
  const [d] = memory.pads;
  using _ = wiped(d);
  writePads(permutationOf(ctx), rows, d);
  addChosen(d, choice, viewOf(a), wordsOf(bigintToBytes(eta, SCALAR_BYTES)));
  using checked = Secret.own(checkOf(ctx, curve, exchanged, a).values(d, TRANSFERS));
  return equalBytes(mu, muOf(ctx, exchanged, checked.bytes)) ? weightedSums(curve, d) : undefined;
}

// The loops have functions of their own, which V8 optimises once and for all.

/** All rows ⊕ Δ. */
function flippedBy(delta: Uint8Array, rows: Uint8Array): Uint8Array {
  const flipped = new Uint8Array(rows.length);
  const [from, by, to] = [viewOf(rows), viewOf(delta), viewOf(flipped)];
  for (let at = 0; at < rows.length; at += 4)
    to.setInt32(at, from.getInt32(at) ^ by.getInt32(at % BLOCK_BYTES));
  return flipped;
}

/** Turns the words of α¹_j into those of α⁰_j − α¹_j + (a_0, a_1, â), for all j. */
function correct(alpha1: Int32Array, alpha0: Int32Array, inputs: Int32Array): void {
  for (let row = 0; row < alpha1.length; row += ROW_WORDS)
    for (let k = 0; k < ROW_WORDS; k += 1) alpha1[row + k] = alpha0[row + k]! - alpha1[row + k]! + inputs[k]!;
}

/**
 * Adds β_j·(ã_j − (0, 0, η)) to the pads of row j, for all j. Only the check uses the third scalar. No word
 * gets larger than 2^24, as the gadget needs it.
 */
function addChosen(pads: Int32Array, choice: Uint8Array, a: DataView, eta: Int32Array): void {
  const { correction } = memory;
  for (let n = 0; n < CORRECTIONS; n += 1) {
    const chosen = -bitOf(choice, Math.floor(n / INPUTS));
    const third = -Number(n % INPUTS === 2);
    const to = (n + 1) * WIDE_WORDS - SCALAR_WORDS;
    readResidue(a, n * SCALAR_BYTES, correction);
    let carry = 0;
    for (let k = SCALAR_WORDS - 1; k >= 0; k -= 1) {
      const word = pads[to + k]! + (chosen & (correction[k]! - (third & eta[k]!))) + carry;
      pads[to + k] = word & WORD_MASK;
      carry = word >> 24;
    }
    pads[to - 1] = pads[to - 1]! + carry;
  }
}

/** Σ g_j·x_{j,0} and Σ g_j·x_{j,1}, for the pads x of all rows: first for each of their words. */
function weightedSums(curve: Curve, pads: Int32Array): ScalarPair {
  const { gadget, joined } = formsOf(curve);
  using ofWords = Secret.own(gadget.values(pads, 2 * WIDE_WORDS, 1, ROW_WORDS));
  const words = wordsOf(ofWords.bytes);
  using _ = wiped(words);
  using sums = Secret.own(joined.values(words, 2));
  const [sum0, sum1] = scalarsIn(sums.bytes);
  return [sum0!, sum1!];
}

/** The form θ_0·x_0 + θ_1·x_1 + x_2 of 48 bytes each, with θ_0, θ_1 = H("theta"; m, all ã_j). */
function checkOf(ctx: OtContext, { q }: Curve, exchanged: Uint8Array, a: Uint8Array): LinearForm {
  const bytes = hash('theta', [...otFields(ctx), exchanged, a], 2 * WIDE_BYTES);
  const theta = [0, 1].map((l) => bytesToBigint(item(bytes, l, WIDE_BYTES)) % q);
  return new LinearForm(q, [...theta, 1n], WIDE_WORDS);
}

/** μ = H("mu"; m, the scalars of all rows). */
const muOf = (ctx: OtContext, exchanged: Uint8Array, checked: Uint8Array): Uint8Array =>
  hash('mu', [...otFields(ctx), exchanged, checked]);

type Permutation = (blocks: Uint8Array) => Uint8Array;

/** π: AES-128 with the key H("ot key"). */
const permutationOf = (ctx: OtContext): Permutation =>
  platform.aesBlocks(hash('ot key', otFields(ctx)).subarray(0, BLOCK_BYTES));

/**
 * Writes the words of E(j, row_j) of all rows: nine blocks π(π(row) ⊕ (9j + b)) ⊕ π(row), b = 0 … 8, the
 * number as a little-endian block. A tweakable hash of Guo, Katz, Wang and Yu (ePrint 2019/074). Its outputs
 * look random even for rows with a common secret difference.
 */
function writePads(permutation: Permutation, rows: Uint8Array, pads: Int32Array): void {
  const { blocks } = memory;
  using once = Secret.own(permutation(rows));
  using _ = wiped(blocks);
  writeNumbered(viewOf(once.bytes), viewOf(blocks));
  using twice = Secret.own(permutation(blocks));
  writeWords(viewOf(once.bytes), viewOf(twice.bytes), pads);
}

/** Writes nine blocks for each row: the row ⊕ the number of the block. */
function writeNumbered(rows: DataView, blocks: DataView): void {
  for (let row = 0, n = 0; row < TRANSFERS * BLOCK_BYTES; row += BLOCK_BYTES) {
    const r0 = rows.getInt32(row, true);
    const r1 = rows.getInt32(row + 4, true);
    const r2 = rows.getInt32(row + 8, true);
    const r3 = rows.getInt32(row + 12, true);
    for (let b = 0; b < BLOCKS_PER_ROW; b += 1, n += 1) {
      const at = n * BLOCK_BYTES;
      blocks.setInt32(at, r0 ^ n, true);
      blocks.setInt32(at + 4, r1, true);
      blocks.setInt32(at + 8, r2, true);
      blocks.setInt32(at + 12, r3, true);
    }
  }
}

/** Writes the words of every block ⊕ its row. Twelve bytes give four words. */
function writeWords(rows: DataView, blocks: DataView, words: Int32Array): void {
  for (let row = 0, at = 0, k = 0; k < words.length; row += BLOCK_BYTES)
    for (const end = k + ROW_WORDS; k < end; k += 4, at += 12) {
      const first = blocks.getInt32(at) ^ rows.getInt32(row + (at & 15));
      const second = blocks.getInt32(at + 4) ^ rows.getInt32(row + ((at + 4) & 15));
      const third = blocks.getInt32(at + 8) ^ rows.getInt32(row + ((at + 8) & 15));
      words[k] = first >>> 8;
      words[k + 1] = ((first << 16) | (second >>> 16)) & WORD_MASK;
      words[k + 2] = ((second << 8) | (third >>> 24)) & WORD_MASK;
      words[k + 3] = third & WORD_MASK;
    }
}

const wiped = (...secrets: readonly (Uint8Array | Int32Array)[]): Disposable => ({
  [Symbol.dispose]: () => {
    for (const secret of secrets) secret.fill(0);
  },
});
