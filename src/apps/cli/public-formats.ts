/** The formats in which `keys export-public` writes a public key. */

import { fromHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import type { CurveName } from '../../mpc/crypto/curve/curve.js';
import { compressed } from '../../mpc/crypto/curve/public-key.js';
import { jwkOf } from '../../policy/content/jwk.js';
import { algorithmOf, keyBlob } from '../../policy/content/ssh/wire.js';
import type { CommandResult } from '../../signer/api/schemas.js';

export type PublicFormat = 'pem' | 'jwk' | 'jwks' | 'ssh' | 'solana';

export interface PublicKeyText {
  readonly file: string;
  /** Additional fields for the `--json` output. */
  readonly fields: object;
}

type PublicKey = CommandResult<'public-key'>;

/**
 * Encodes a public key in `format`. A key set also gets the keys `others`. Throws `USAGE` if the format does
 * not apply to a key.
 */
export function publicKeyText(
  key: PublicKey,
  format: PublicFormat,
  others: readonly PublicKey[] = [],
): PublicKeyText {
  if (format === 'pem') return { file: key.pem, fields: {} };
  if (format === 'solana') {
    if (key.solana !== undefined) return { file: `${key.solana}\n`, fields: {} };
    throw new MpcError(
      'USAGE',
      'the key does not sign the message type solana, so it could not spend what it receives',
      {
        hint: 'create a key with `ecdsa-mpc keygen --curve Ed25519 --kinds solana`',
      },
    );
  }
  if (format !== 'ssh') {
    // Verifiers refuse a set in which two keys match a `kid`, so a repeated key is listed once.
    const curves = new Map([key, ...others].map(({ publicKey, curve }) => [publicKey, curve as CurveName]));
    const keys = Array.from(curves, ([publicKey, curve]) => jwkOf(curve, fromHex(publicKey)!));
    const value = format === 'jwk' ? keys[0] : { keys };
    return { file: `${JSON.stringify(value)}\n`, fields: { [format]: value } };
  }
  if (key.curve !== 'P-256' && key.curve !== 'Ed25519')
    throw new MpcError('USAGE', `SSH knows no keys on ${key.curve}`, {
      hint: 'use a key on P-256 or Ed25519',
    });
  const short = compressed(fromHex(key.publicKey)!);
  const ssh = `${algorithmOf(short)} ${Buffer.from(keyBlob(short)).toString('base64')} ${key.keyId}`;
  return { file: `${ssh}\n`, fields: { ssh } };
}
