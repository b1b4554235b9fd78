/**
 * Checks a share against its public share. Every Schnorr signature reads a share, and a multiplication each
 * time would be 5 % of its CPU.
 */
import { createHash } from 'node:crypto';
import { equalBytes, type Secret } from '../core/bytes.js';
import type { Point } from '../crypto/curve/curve.js';

/**
 * SHA-256 of the share that has been found right for a public share. It tells no more than the public share.
 */
const checked = new WeakMap<Point, Uint8Array>();

/** Whether x·G = X. */
export function isShareOf(X: Point, x: Secret): boolean {
  if (x.bytes.length !== 32) return false;
  const digest = createHash('sha256').update(x.bytes).digest();
  const known = checked.get(X);
  if (known !== undefined && equalBytes(known, digest)) return true;
  if (!X.equals(X.curve.multiplyBase(x.toBigint()))) return false;
  checked.set(X, digest);
  return true;
}
