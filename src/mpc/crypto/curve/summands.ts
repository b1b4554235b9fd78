/**
 * Keeps a key share away from BigInt, whose time depends on its operands (docs/security/side-channels.md,
 * Timing).
 */
import { bytesToBigint, randomBytes, type Secret } from '../../../core/bytes.js';
import type { Curve } from './curve.js';

/** A mask is 128 bits longer than a share, so their sum reveals nothing about the share. */
export const MASK_BYTES = 48;

/**
 * The share x as two summands, for a fresh random `mask`, which is wiped. The time of BigInt depends on its
 * numbers, also when it reads them. So the mask is added byte by byte, and BigInt never sees x.
 */
export function summandsOf(
  curve: Curve,
  x: Secret,
  mask: Uint8Array = randomBytes(MASK_BYTES),
): readonly [bigint, bigint] {
  const sum = new Uint8Array(MASK_BYTES + 1);
  sum.set(x.bytes, sum.length - x.bytes.length);
  for (let k = MASK_BYTES, carry = 0; k >= 0; k -= 1) {
    carry += sum[k]! + (k > 0 ? mask[k - 1]! : 0);
    sum[k] = carry & 0xff;
    carry >>>= 8;
  }
  try {
    return [curve.mod(bytesToBigint(sum)), curve.mod(-bytesToBigint(mask))];
  } finally {
    for (const bytes of [sum, mask]) bytes.fill(0);
  }
}
