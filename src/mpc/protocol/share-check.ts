/**
 * Checks a share against its public share, and caches the result. Every Schnorr signature loads a share, and
 * a point multiplication for each check would take 5 % of the signature's CPU time.
 */
import { platform } from '#platform';
import { equalBytes, type Secret } from '../../core/bytes.js';
import type { Point } from '../crypto/curve/curve.js';

/**
 * For each public share, the SHA-256 of the share that was found to match it. The hash reveals no more than
 * the public share does.
 */
const checked = new WeakMap<Point, Uint8Array>();

/** Whether x·G = X. */
export function isShareOf(X: Point, x: Secret): boolean {
  if (x.bytes.length !== 32) return false;
  const digest = platform.sha256(x.bytes);
  const known = checked.get(X);
  if (known !== undefined && equalBytes(known, digest)) return true;
  if (!X.equals(X.curve.multiplyBase(x.toBigint()))) return false;
  checked.set(X, digest);
  return true;
}
