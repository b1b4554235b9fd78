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
 * Each symbol with the index j is a vector here, which has a scalar for every transfer. Secret scalars come
 * and go as 32 big-endian bytes each.
 */
import { aesBlocks } from '../../../core/aes.js';
import {
  bigintToBytes,
  bytesToBigint,
  equalBytes,
  type Random,
  Secret,
  viewOf,
} from '../../../core/bytes.js';
import { memoized } from '../../../core/memoized.js';
import { hash, hashStream, longField } from '../../../core/transcript.js';
import { type Curve, curveByName, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import { WIDE_BYTES } from '../../crypto/kernel/formula.js';
import type { Vectors } from '../../crypto/kernel/vectors.js';
import { scalarBytes } from './multiplication.js';
import { type OtContext, otFields } from './ot-base.js';
import { flippedBy, TRANSFERS, wordsOf } from './ot-extension.js';

/** Inputs a_0, a_1 and â. */
const INPUTS = 3;
const BLOCK_BYTES = 16;
const BLOCKS_PER_ROW = (INPUTS * WIDE_BYTES) / BLOCK_BYTES;

/** Number of scalars in all ã_j. */
export const CORRECTIONS = TRANSFERS * INPUTS;

/** Message 2: all ã_j, 32 bytes for each scalar; η; μ. */
export interface Correction {
  readonly a: Uint8Array;
  readonly eta: bigint;
  readonly mu: Uint8Array;
}

/** All g_j = H("gadget"; curve), 48 bytes mod q each, so that nobody can influence them. */
const gadgetOf = memoized(({ name }: Curve) => hashStream('gadget', [name], TRANSFERS * WIDE_BYTES));

const gadget = <V>(v: Vectors<V>, curve: Curve): V => v.read(gadgetOf(curve), 1, WIDE_BYTES)[0]!;

const scalar = <V>(v: Vectors<V>, k: bigint): V =>
  v.read(bigintToBytes(k, SCALAR_BYTES), 1, SCALAR_BYTES)[0]!;

/** χ = Σ g_j·β_j. */
export const chosenSum = (curve: Curve, choice: Uint8Array): Secret =>
  curve.withVectors((v) => Secret.own(v.write([v.dot(gadget(v, curve), v.masked(choice, scalar(v, 1n)))])));

/** S: message 2 and the shares c_0 ‖ c_1 for the inputs a_0 ‖ a_1. `exchanged` is m. */
export function sendProducts(
  ctx: OtContext,
  exchanged: Uint8Array,
  { rows, delta }: { readonly rows: Uint8Array; readonly delta: Uint8Array },
  inputs: Uint8Array,
  random: Random,
): { readonly correction: Correction; readonly c: Secret } {
  const curve = curveByName(ctx.curve);
  const permutation = permutationOf(ctx);
  using aHat = Secret.own(scalarBytes([curve.randomScalar(random)]));
  using flipped = flippedBy(delta, rows);
  return curve.withVectors((v) => {
    const a = [...v.read(inputs, 2, SCALAR_BYTES), ...v.read(aHat.bytes, 1, SCALAR_BYTES)];
    const alpha0 = pads(v, permutation, rows);
    const alpha1 = pads(v, permutation, flipped.bytes);
    const aTilde = v.write(a.map((a_l, l) => v.add(v.subtract(alpha0[l]!, alpha1[l]!), a_l)));

    const checked = checkOf(v, ctx, exchanged, aTilde);
    const eta = bytesToBigint(v.write([checked(a)]));
    const mu = muOf(v, ctx, exchanged, checked(alpha0));

    const g = gadget(v, curve);
    const c = alpha0.slice(0, 2).map((alpha0_l) => v.subtract(scalar(v, 0n), v.dot(g, alpha0_l)));
    return { correction: { a: aTilde, eta, mu }, c: Secret.own(v.write(c)) };
  });
}

/**
 * R: checks message 2 and returns the shares d_0 ‖ d_1, or undefined if the check fails. `exchanged` is m.
 */
export function receiveProducts(
  ctx: OtContext,
  exchanged: Uint8Array,
  { rows, choice }: { readonly rows: Uint8Array; readonly choice: Uint8Array },
  { a, eta, mu }: Correction,
): Secret | undefined {
  const curve = curveByName(ctx.curve);
  return curve.withVectors((v) => {
    const aTilde = v.read(a, INPUTS, SCALAR_BYTES);
    const dDot = pads(v, permutationOf(ctx), rows).map((pad, l) => v.add(pad, v.masked(choice, aTilde[l]!)));

    const checked = v.subtract(checkOf(v, ctx, exchanged, a)(dDot), v.masked(choice, scalar(v, eta)));
    if (!equalBytes(mu, muOf(v, ctx, exchanged, checked))) return undefined;

    const g = gadget(v, curve);
    return Secret.own(v.write(dDot.slice(0, 2).map((dDot_l) => v.dot(g, dDot_l))));
  });
}

/** The function θ_0·x_0 + θ_1·x_1 + x_2, with θ_0, θ_1 = H("theta"; m, L(m, all ã_j)). */
function checkOf<V>(
  v: Vectors<V>,
  ctx: OtContext,
  exchanged: Uint8Array,
  a: Uint8Array,
): (x: readonly V[]) => V {
  const bytes = hash('theta', [...otFields(ctx), exchanged, longField(exchanged, a)], 2 * WIDE_BYTES);
  const theta = v.read(bytes, 2, WIDE_BYTES);
  return (x) => v.add(v.combination(theta[0]!, x[0]!, theta[1]!, x[1]!), x[2]!);
}

/** μ = H("mu"; m, L(m, the scalars of all rows)). */
function muOf<V>(v: Vectors<V>, ctx: OtContext, exchanged: Uint8Array, checked: V): Uint8Array {
  using scalars = Secret.own(v.write([checked]));
  return hash('mu', [...otFields(ctx), exchanged, longField(exchanged, scalars.bytes)]);
}

type Permutation = (blocks: Uint8Array) => Uint8Array;

/** π: AES-128 with the key H("ot key"). */
const permutationOf = (ctx: OtContext): Permutation =>
  aesBlocks(hash('ot key', otFields(ctx)).subarray(0, BLOCK_BYTES));

const BLOCKS = TRANSFERS * BLOCKS_PER_ROW;

/** The blocks 0, 1, 2, …, little-endian. */
const blockNumbers = new Uint8Array(BLOCKS * BLOCK_BYTES);
for (let n = 0, view = viewOf(blockNumbers); n < BLOCKS; n += 1) view.setUint32(n * BLOCK_BYTES, n, true);

/** The blocks before π. They are wiped after each use. New memory each time would keep the collector busy. */
const numbered = new Uint8Array(BLOCKS * BLOCK_BYTES);

/**
 * E(j, row_j) of all rows, three scalars each: nine blocks π(π(row) ⊕ (9j + b)) ⊕ π(row), b = 0 … 8, the
 * number as a little-endian block. A tweakable hash of Guo, Katz, Wang and Yu (ePrint 2019/074). Its outputs
 * look random even for rows with a common secret difference.
 */
function pads<V>(v: Vectors<V>, permutation: Permutation, rows: Uint8Array): V[] {
  using once = Secret.own(permutation(rows));
  using blocks = Secret.own(numbered);
  blocks.bytes.set(blockNumbers);
  addRows(wordsOf(blocks.bytes), wordsOf(once.bytes));
  using twice = Secret.own(permutation(blocks.bytes));
  addRows(wordsOf(twice.bytes), wordsOf(once.bytes));
  return v.read(twice.bytes, INPUTS, WIDE_BYTES);
}

/** Adds each row to its nine blocks. A row is four words. */
function addRows(blocks: Int32Array, rows: Int32Array): void {
  for (let row = 0, at = 0; row < rows.length; row += 4) {
    const r0 = rows[row]!;
    const r1 = rows[row + 1]!;
    const r2 = rows[row + 2]!;
    const r3 = rows[row + 3]!;
    for (let b = 0; b < BLOCKS_PER_ROW; b += 1, at += 4) {
      blocks[at]! ^= r0;
      blocks[at + 1]! ^= r1;
      blocks[at + 2]! ^= r2;
      blocks[at + 3]! ^= r3;
    }
  }
}
