/**
 * Schema fields for points and scalars in messages. This file is separate from curve.ts, so that worker
 * threads need not load zod.
 */
import { z } from 'zod';
import { bigintToBytes, bytesToBigint } from '../../../core/bytes.js';
import { bytesField } from '../../../core/codec.js';
import { memoized } from '../../../core/memoized.js';
import { type Curve, POINT_BYTES, Point, SCALAR_BYTES } from './curve.js';

/** A point of `curve` other than the identity, in 33 bytes. */
export const pointField = memoized((curve: Curve) =>
  z.codec(
    bytesField(POINT_BYTES),
    z.instanceof(Point).refine((point) => point.curve === curve, `not a point of ${curve.name}`),
    {
      decode: (bytes, context) => {
        const point = curve.point(bytes);
        if (point !== undefined) return point;
        context.issues.push({ code: 'custom', input: bytes, message: `not a point of ${curve.name}` });
        return z.NEVER;
      },
      encode: (point) => point.toBytes(),
    },
  ),
);

/** A scalar in [0, q), as 32 big-endian bytes. */
export const scalarField = memoized((curve: Curve) =>
  z.codec(
    bytesField(SCALAR_BYTES),
    z.bigint().refine((k) => k >= 0n && k < curve.q, 'not in [0, q)'),
    { decode: (bytes) => bytesToBigint(bytes), encode: (k) => bigintToBytes(k, SCALAR_BYTES) },
  ),
);

/** `count` scalars in [0, q) in one byte string, each as 32 big-endian bytes. */
export function scalarsField(curve: Curve, count: number) {
  const q = bigintToBytes(curve.q, SCALAR_BYTES);
  return bytesField(count * SCALAR_BYTES).refine((bytes) => {
    for (let at = 0; at < bytes.length; at += SCALAR_BYTES) if (!isBelow(bytes, at, q)) return false;
    return true;
  }, 'a scalar is not in [0, q)');
}

/** Whether the number in `bytes` at offset `at`, as long as `bound`, is smaller than `bound`. */
function isBelow(bytes: Uint8Array, at: number, bound: Uint8Array): boolean {
  let k = 0;
  while (k < bound.length && bytes[at + k] === bound[k]) k += 1;
  return k < bound.length && bytes[at + k]! < bound[k]!;
}
