/** The fastest way to the hundreds of encoded multiples of G in a backup. */
import { hpkePrimitives } from '#platform';
import { arithmeticName } from '../../../core/arithmetic-choice.js';
import type { PointForm } from '../../../core/platform/platform.js';
import type { Curve } from './curve.js';
import type { Secrecy } from './group.js';

/**
 * The encodings of k_i·G, for k_i in 1 … q − 1 that may be secret. OpenSSL has assembly code and a large
 * table for P-256, which take half of the kernel's time. On secp256k1, it takes ten times as long as the
 * kernel.
 */
export function baseMultiples(
  curve: Curve,
  scalars: readonly bigint[],
  form: PointForm,
  secrecy: Secrecy = 'secret',
): Uint8Array[] {
  const { publicKeysOf } = hpkePrimitives;
  if (curve.name !== 'P-256' || arithmeticName() !== 'openssl' || publicKeysOf === undefined)
    return curve
      .multiplesOf(curve.G, scalars, secrecy)
      .map((P) => (form === 'compressed' ? P.toBytes() : P.toUncompressed()));
  const secrets = scalars.map((k) => curve.scalarBytes(k));
  try {
    return publicKeysOf(secrets, form);
  } finally {
    for (const secret of secrets) secret.fill(0);
  }
}
