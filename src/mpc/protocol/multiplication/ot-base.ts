/**
 * Base transfers: 128 oblivious transfers of random 16-byte keys (docs/security/protocol.md §7, `ot`).
 * McQuoid–Rosulek–Roy, "Batching Base Oblivious Transfers" (ePrint 2021/682), Figure 3, with Diffie–Hellman
 * as the key agreement, and the programmable-once function of Masny and Rindal (Figure 6). Neither message
 * depends on the other, so both are sent at once.
 *
 * The roles are those of the multiplication: its sender S chooses, by the bits Δ_i, and its receiver R gets
 * both keys k_{i,0}, k_{i,1} of each transfer. R learns nothing about Δ, because p_{i,0} and p_{i,1} are both
 * uniform. S learns nothing about k_{i,1−Δ_i}, because it would need a·B_{i,1−Δ_i}, for a point that comes
 * from a hash. One secret a serves all transfers. So each key hashes i and its choice bit: otherwise S could
 * make keys equal by repeating points, which breaks the extension.
 *
 * Points and keys are stored one after another in byte strings. Every choice by Δ is made with masks, in
 * constant time.
 */
import { concatBytes, Secret } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { type HashField, hash, hashEach } from '../../../core/transcript.js';
import {
  type Curve,
  type CurveName,
  curveByName,
  POINT_BYTES,
  type Point,
} from '../../crypto/curve/curve.js';
import { UNIFORM_BYTES } from '../../crypto/kernel/points.js';
import type { JobContext } from '../session/run.js';
import { scalarBytes, scalarsIn } from './multiplication.js';

/** Every hash of the oblivious transfers is bound to this, so that no message can be replayed elsewhere. */
export interface OtContext {
  /** The session id of the pairwise setup, or the sid of the presignature. */
  readonly sid: Uint8Array;
  readonly step: string;
  readonly curve: CurveName;
  /** R and S of the multiplication. */
  readonly receiver: PartyName;
  readonly sender: PartyName;
}

/** The first fields of every hash. */
export const otFields = ({ sid, step, curve, receiver, sender }: OtContext): readonly HashField[] => [
  sid,
  step,
  curve,
  receiver,
  sender,
];

/** The number of base transfers of an ordered pair. */
export const BASE_TRANSFERS = 128;
export const KEY_BYTES = 16;

/** Length of p_{0,0} ‖ p_{0,1} ‖ p_{1,0} ‖ …. */
export const CHOICE_POINTS_BYTES = 2 * BASE_TRANSFERS * POINT_BYTES;

const KEYS_BYTES = BASE_TRANSFERS * KEY_BYTES;
const TRANSCRIPT_BYTES = 32;
const DELTA_BYTES = BASE_TRANSFERS / 8;
/**
 * Length of the state that R keeps, T ‖ all k_{i,0} ‖ all k_{i,1}, and of the state that S keeps, T ‖ Δ ‖ all
 * k_{i,Δ_i}.
 */
export const RECEIVER_BYTES = TRANSCRIPT_BYTES + 2 * KEYS_BYTES;
export const SENDER_BYTES = TRANSCRIPT_BYTES + DELTA_BYTES + KEYS_BYTES;

/** The parts of the state that R keeps. */
export const receiverParts = (kept: Uint8Array) => ({
  transcript: kept.subarray(0, TRANSCRIPT_BYTES),
  keys0: kept.subarray(TRANSCRIPT_BYTES, TRANSCRIPT_BYTES + KEYS_BYTES),
  keys1: kept.subarray(TRANSCRIPT_BYTES + KEYS_BYTES),
});

/** The parts of the state that S keeps. */
export const senderParts = (kept: Uint8Array) => ({
  transcript: kept.subarray(0, TRANSCRIPT_BYTES),
  delta: kept.subarray(TRANSCRIPT_BYTES, TRANSCRIPT_BYTES + DELTA_BYTES),
  keys: kept.subarray(TRANSCRIPT_BYTES + DELTA_BYTES),
});

/** Bit i of `bits`: bit i mod 8 of byte ⌊i/8⌋, least significant first. */
export const bitOf = (bits: Uint8Array, i: number): number => (bits[i >> 3]! >>> (i & 7)) & 1;

/** The i-th of equal parts of `length` bytes. */
export const item = (bytes: Uint8Array, i: number, length: number): Uint8Array =>
  bytes.subarray(i * length, (i + 1) * length);

/** All equal parts of `length` bytes. */
export const itemsOf = (bytes: Uint8Array, length: number): Uint8Array[] =>
  Array.from({ length: bytes.length / length }, (_, i) => item(bytes, i, length));

/** The choice bit x of transfer i. */
export type Choice = (i: number) => number;

/** H(tag; fields, i ‖ x ‖ value_i) for each transfer i and its choice bit x, which have one byte each. */
export function hashTransfers(
  tag: string,
  fields: readonly HashField[],
  choice: Choice,
  values: readonly Uint8Array[],
  length: number,
): Secret {
  const itemBytes = 2 + values[0]!.length;
  using all = Secret.own(new Uint8Array(values.length * itemBytes));
  const items = itemsOf(all.bytes, itemBytes);
  for (const [i, each] of items.entries()) {
    each[0] = i;
    each[1] = choice(i);
    each.set(values[i]!, 2);
  }
  return Secret.own(hashEach(tag, fields, items, length));
}

/** Hc(i, x, p_{i,1−x}) for each transfer. */
function masksOf(ctx: OtContext, choice: Choice, others: readonly Uint8Array[]): Point[] {
  using hashes = hashTransfers('base ot point', otFields(ctx), choice, others, UNIFORM_BYTES);
  return curveByName(ctx.curve).pointsOfHashes(itemsOf(hashes.bytes, UNIFORM_BYTES));
}

/** k_{i,x} = H("base ot"; T, i ‖ x ‖ K_{i,x}) for each transfer. K_{i,x} is its Diffie–Hellman point. */
function keysOf(ctx: OtContext, transcript: Uint8Array, choice: Choice, K: readonly Point[]): Secret {
  const encoded = K.map((point) => point.toBytes());
  try {
    return hashTransfers('base ot', [...otFields(ctx), transcript], choice, encoded, KEY_BYTES);
  } finally {
    for (const bytes of encoded) bytes.fill(0);
  }
}

/**
 * T = H("ot base transcript"; all p_{i,0}, p_{i,1}, A). Both parties keep it, and every use is bound to it.
 */
const transcriptOf = (ctx: OtContext, { points, A }: Exchanged): Uint8Array =>
  hash('ot base transcript', [...otFields(ctx), points, A]);

// The following functions run as jobs (ot-jobs.ts), so they take the arguments of a job.

type Randomness = Pick<JobContext, 'random'>;

export interface Input {
  readonly context: OtContext;
}

/** The messages of S and of R. */
export interface Exchanged {
  readonly points: Uint8Array;
  readonly A: Uint8Array;
}

/** R: draws a, and makes A = a·G. */
export function offer({ context }: Input, { random }: Randomness) {
  const curve = curveByName(context.curve);
  const a = curve.randomScalar(random);
  return { A: curve.multiplyBaseAll([a])[0]!.toBytes(), secret: { a: scalarBytes([a]) } };
}

/** S: draws Δ and the b_i, and makes the points p_{i,0}, p_{i,1} with B_{i,Δ_i} = b_i·G. */
export function choose({ context }: Input, { random }: Randomness) {
  const curve = curveByName(context.curve);
  const delta = random(DELTA_BYTES);
  const draw = (): bigint[] => Array.from({ length: BASE_TRANSFERS }, () => curve.randomScalar(random));
  const b = draw();
  const others = curve.multiplyBaseAll(draw()).map((point) => point.toBytes());
  const masks = masksOf(context, (i) => bitOf(delta, i), others);
  const programmed = curve.sums(b.map((b_i, i) => ({ ofBase: b_i, points: [masks[i]!.negate()] })));

  const points = new Uint8Array(CHOICE_POINTS_BYTES);
  for (const [i, other] of others.entries()) {
    const chosen = programmed[i]!.toBytes();
    // p_{i,0} is the chosen one unless Δ_i is 1.
    const mask = -bitOf(delta, i);
    for (let k = 0, at = 2 * i * POINT_BYTES; k < POINT_BYTES; k += 1, at += 1) {
      const swap = mask & (chosen[k]! ^ other[k]!);
      points[at] = chosen[k]! ^ swap;
      points[at + POINT_BYTES] = other[k]! ^ swap;
    }
    // Either of the two would tell Δ_i.
    chosen.fill(0);
    other.fill(0);
  }
  return { points, secret: { delta, b: scalarBytes(b) } };
}

/** R: computes the state that it keeps. Returns undefined if a B_{i,x} is not usable. */
export function transfer(input: Input & Exchanged & { readonly secret: { readonly a: Uint8Array } }) {
  const { context, points, secret } = input;
  const curve = curveByName(context.curve);
  const B0 = evaluated(context, curve, points, 0);
  const B1 = evaluated(context, curve, points, 1);
  if (B0 === undefined || B1 === undefined) return undefined;

  const [a] = scalarsIn(secret.a) as [bigint];
  const timesA = (B: readonly Point[]): Point[] => curve.sums(B.map((B_i) => ({ multiples: [[B_i, a]] })));
  const transcript = transcriptOf(context, input);
  using keys0 = keysOf(context, transcript, () => 0, timesA(B0));
  using keys1 = keysOf(context, transcript, () => 1, timesA(B1));
  return { secret: { kept: concatBytes(transcript, keys0.bytes, keys1.bytes) } };
}

/**
 * All B_{i,x} = p_{i,x} + Hc(i, x, p_{i,1−x}) for one x. Returns undefined if a p_{i,x} is not a point, or a
 * sum is the identity: anybody would know the key that comes from that.
 */
function evaluated(ctx: OtContext, curve: Curve, points: Uint8Array, x: 0 | 1): Point[] | undefined {
  const withBit = (bit: number): Uint8Array[] => itemsOf(points, POINT_BYTES).filter((_, k) => k % 2 === bit);
  const p = withBit(x).map((bytes) => curve.point(bytes));
  if (!p.every((point) => point !== undefined)) return undefined;
  const masks = masksOf(ctx, () => x, withBit(1 - x));
  const B = curve.sums(
    p.map((p_i, i) => ({ points: [p_i, masks[i]!] })),
    'public',
  );
  return B.some((point) => point.isIdentity) ? undefined : B;
}

/** S: computes the state that it keeps. Returns undefined if A is not a point. */
export function receive(
  input: Input & Exchanged & { readonly secret: { readonly delta: Uint8Array; readonly b: Uint8Array } },
) {
  const { context, secret } = input;
  const curve = curveByName(context.curve);
  const A = curve.point(input.A);
  if (A === undefined) return undefined;

  const transcript = transcriptOf(context, input);
  const K = curve.multiplesOf(A, scalarsIn(secret.b));
  using keys = keysOf(context, transcript, (i) => bitOf(secret.delta, i), K);
  return { secret: { kept: concatBytes(transcript, secret.delta, keys.bytes) } };
}
