/**
 * The key under which a Schnorr signature verifies (docs/security/protocol.md §8, Schnorr signatures;
 * BIP-340, BIP-341).
 */
import { schnorr } from '@noble/curves/secp256k1.js';
import { bytesToBigint } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import type { Point } from '../curve/curve.js';
import { short, suiteOf } from './suites.js';

/** K = g·X + t·G for the stored key X, with σ(K) = 1. */
export interface Target {
  readonly K: Point;
  /** 1 or −1. */
  readonly g: bigint;
  readonly t: bigint;
}

const oriented = ({ K, g, t }: Target): Target =>
  suiteOf(K.curve).sign(K) === 1n ? { K, g, t } : { K: K.negate(), g: -g, t: K.curve.mod(-t) };

/** The target of the derived key X + e·G itself. */
export const plainTarget = (derived: Point, e: bigint): Target => oriented({ K: derived, g: 1n, t: e });

/**
 * The output key of Taproot without scripts (BIP-86). Throws `USAGE` for the one key in 2^127 that has none.
 */
function taprootTarget({ K, g, t }: Target): Target {
  const { curve } = K;
  const tweak = bytesToBigint(schnorr.utils.taggedHash('TapTweak', short(K)));
  if (tweak >= curve.q)
    throw new MpcError('USAGE', 'the key has no Taproot address', { hint: 'use another derived key' });
  const output = curve.publicSum({ ofBase: tweak, points: [K] });
  return oriented({ K: output, g, t: curve.mod(t + tweak) });
}

/** The target that the derived key X + e·G signs for. */
export function targetOf(derived: Point, e = 0n): Target {
  const plain = plainTarget(derived, e);
  return suiteOf(derived.curve).isTaproot ? taprootTarget(plain) : plain;
}
