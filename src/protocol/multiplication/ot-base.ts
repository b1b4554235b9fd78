/**
 * Base transfers: 128 oblivious transfers of random 16-byte keys (docs/security/protocol.md §7, `ot`).
 * Endemic oblivious transfer of Masny and Rindal (ePrint 2019/706) from Diffie–Hellman, with RFC 9380 as the
 * random oracle to the curve.
 *
 * The roles are reversed: the multiplication's sender S chooses, by the bits Δ_i, and its receiver R gets
 * both keys k_{i,0}, k_{i,1} of each transfer. R learns nothing about Δ, because p_{i,0} and p_{i,1} are both
 * uniform. S learns nothing about k_{i,1−Δ_i}, because it would need the logarithm of p_{i,1−Δ_i} + Hc(1−Δ_i;
 * i, p_{i,Δ_i}).
 *
 * Points and keys are stored one after another in byte strings. Every choice by Δ is made with masks, in
 * constant time.
 */
import { concatBytes } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { type HashField, hash } from '../../core/transcript.js';
import {
  type Curve,
  type CurveName,
  curveByName,
  POINT_BYTES,
  type Point,
} from '../../crypto/curve/curve.js';
import { type HashInput, hashToCurve, suiteOf } from '../../crypto/curve/hash-to-curve.js';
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

const text = new TextEncoder();

/**
 * The first fields of every hash. Texts are encoded here, once, because they are hashed hundreds of times.
 */
export const otFields = ({ sid, step, curve, receiver, sender }: OtContext): readonly HashField[] => [
  sid,
  ...[step, curve, receiver, sender].map((field) => text.encode(field)),
];

/** The number of base transfers of an ordered pair. */
export const BASE_TRANSFERS = 128;
export const KEY_BYTES = 16;

/** Length of p_{0,0} ‖ p_{0,1} ‖ p_{1,0} ‖ …, and of A_0 ‖ A_1 ‖ …. */
export const CHOICE_POINTS_BYTES = 2 * BASE_TRANSFERS * POINT_BYTES;
export const TRANSFER_POINTS_BYTES = BASE_TRANSFERS * POINT_BYTES;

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

/**
 * Returns the function that makes the input of Hc(x; i, p). x may be secret, so it is added to the domain
 * separation tag by arithmetic: a table of two tags would be read at an index that depends on x.
 */
function maskInputs(ctx: OtContext, curve: Curve) {
  const before = text.encode('ecdsa-mpc/v1/base ot ');
  const after = text.encode(` with ${suiteOf(curve)}`);
  return (x: number, i: number, p: Uint8Array): HashInput => ({
    message: hash('base ot point', [...otFields(ctx), BigInt(i), p]),
    dst: concatBytes(before, Uint8Array.of(0x30 + x), after),
  });
}

/**
 * Returns the function that writes k_{i,x} = H("base ot"; i, x, p_{i,0}, p_{i,1}, A_i, shared) to `keys`.
 * `shared` is the Diffie–Hellman point of transfer i and choice x.
 */
function keyWriter(ctx: OtContext, points: Uint8Array, A: Uint8Array, keys: Uint8Array) {
  return (place: number, i: number, x: number, shared: Point): void => {
    const [p0, p1] = [item(points, 2 * i, POINT_BYTES), item(points, 2 * i + 1, POINT_BYTES)];
    const encoded = shared.toBytes();
    const fields = [BigInt(i), Uint8Array.of(x), p0, p1, item(A, i, POINT_BYTES), encoded];
    const key = hash('base ot', [...otFields(ctx), ...fields], KEY_BYTES);
    encoded.fill(0);
    keys.set(key, place * KEY_BYTES);
    key.fill(0);
  };
}

/**
 * T = H("ot base transcript"; all p_{i,0}, p_{i,1}, all A_i). Both parties keep it, and every use is bound to
 * it.
 */
const transcriptOf = (ctx: OtContext, points: Uint8Array, A: Uint8Array): Uint8Array =>
  hash('ot base transcript', [...otFields(ctx), points, A]);

// The following functions run as jobs (ot-jobs.ts), so they take the arguments of a job.

type Randomness = Pick<JobContext, 'random'>;

/** S: draws Δ and the b_i, and makes the points p_{i,0}, p_{i,1} that hide Δ. */
export function choose({ context }: { readonly context: OtContext }, { random }: Randomness) {
  const curve = curveByName(context.curve);
  const delta = random(DELTA_BYTES);
  const draw = () => Array.from({ length: BASE_TRANSFERS }, () => curve.randomScalar(random));
  const scalars = draw();
  const others = curve.multiplyBaseAll(draw()).map((point) => point.toBytes());
  const maskInput = maskInputs(context, curve);
  const masks = hashToCurve(
    curve,
    others.map((other, i) => maskInput(bitOf(delta, i), i, other)),
    { secret: true },
  );
  const masked = curve.normalized(curve.multiplyBaseAll(scalars).map((B_i, i) => B_i.subtract(masks[i]!)));

  const points = new Uint8Array(CHOICE_POINTS_BYTES);
  for (const [i, point] of masked.entries()) {
    const [chosen, other] = [point.toBytes(), others[i]!];
    const [p0, p1] = [item(points, 2 * i, POINT_BYTES), item(points, 2 * i + 1, POINT_BYTES)];
    // p_{i,0} is the chosen one unless Δ_i is 1.
    const mask = -bitOf(delta, i);
    for (let k = 0; k < POINT_BYTES; k += 1) {
      const swap = mask & (chosen[k]! ^ other[k]!);
      p0[k] = chosen[k]! ^ swap;
      p1[k] = other[k]! ^ swap;
    }
  }
  return { points, secret: { delta, b: scalarBytes(scalars) } };
}

/**
 * R: computes the A_i, and the state that it keeps. Returns undefined if S has sent something that is not a
 * point, or that leads to the identity. S would know a key that comes from the identity without any b_i.
 */
export function transfer(
  { context, points }: { readonly context: OtContext; readonly points: Uint8Array },
  { random }: Randomness,
) {
  const curve = curveByName(context.curve);
  const bases = basesOf(context, curve, points);
  if (bases === undefined) return undefined;

  const a = Array.from({ length: BASE_TRANSFERS }, () => curve.randomScalar(random));
  const [multiplesOfG, ...shared] = curve.multiplyPairs(...bases, a);
  const A = concatBytes(...multiplesOfG.map((A_i) => A_i.toBytes()));
  const kept = new Uint8Array(RECEIVER_BYTES);
  kept.set(transcriptOf(context, points, A));
  const writeKey = keyWriter(context, points, A, kept.subarray(TRANSCRIPT_BYTES));
  for (const [x, ofBases] of shared.entries())
    for (const [i, point] of ofBases.entries()) writeKey(x * BASE_TRANSFERS + i, i, x, point);
  return { A, secret: { kept } };
}

/** Decodes the points in `bytes`. Returns undefined if one of the encodings is not a point. */
function pointsIn(curve: Curve, bytes: Uint8Array): Point[] | undefined {
  const length = bytes.length / POINT_BYTES;
  const points = Array.from({ length }, (_, i) => curve.point(item(bytes, i, POINT_BYTES)));
  return points.every((point) => point !== undefined) ? points : undefined;
}

/**
 * All p_{i,x} + Hc(x; i, p_{i,1−x}), for x = 0 and x = 1. Returns undefined if an encoding is not a point, or
 * a sum is the identity.
 */
function basesOf(ctx: OtContext, curve: Curve, points: Uint8Array): [Point[], Point[]] | undefined {
  const decoded = pointsIn(curve, points);
  if (decoded === undefined) return undefined;
  const maskInput = maskInputs(ctx, curve);
  const inputs = decoded.map((_, k) => maskInput(k & 1, k >> 1, item(points, k ^ 1, POINT_BYTES)));
  const masks = hashToCurve(curve, inputs, { secret: false });
  const bases = decoded.map((p, k) => p.add(masks[k]!));
  if (bases.some((base) => base.isIdentity)) return undefined;
  return [bases.filter((_, k) => k % 2 === 0), bases.filter((_, k) => k % 2 === 1)];
}

/** S: computes the state that it keeps. Returns undefined if R has sent something that is not a point. */
export function receive({
  context,
  points,
  A,
  secret: { delta, b },
}: {
  readonly context: OtContext;
  readonly points: Uint8Array;
  readonly A: Uint8Array;
  readonly secret: { readonly delta: Uint8Array; readonly b: Uint8Array };
}) {
  const curve = curveByName(context.curve);
  const answers = pointsIn(curve, A);
  if (answers === undefined) return undefined;

  const kept = new Uint8Array(SENDER_BYTES);
  kept.set(transcriptOf(context, points, A));
  kept.set(delta, TRANSCRIPT_BYTES);
  const writeKey = keyWriter(context, points, A, kept.subarray(TRANSCRIPT_BYTES + DELTA_BYTES));
  for (const [i, point] of curve.multiplyAll(answers, scalarsIn(b)).entries())
    writeKey(i, i, bitOf(delta, i), point);
  return { secret: { kept } };
}
