/** The formats in which `keys export-public` writes a public key. */

import { jwkOf } from '../content/jwk.js';
import { algorithmOf, keyBlob } from '../content/ssh/wire.js';
import { fromHex } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';
import type { CurveName } from '../crypto/curve/curve.js';
import { compressed } from '../crypto/curve/public-key.js';
import type { CommandResult } from '../service/schemas.js';

export type PublicFormat = 'pem' | 'jwk' | 'jwks' | 'ssh' | 'solana';

export interface PublicKeyText {
  readonly file: string;
  /** Additional fields for the `--json` output. */
  readonly fields: object;
}

/** Encodes a public key in `format`. Throws `USAGE` if the format does not apply to this key. */
export function publicKeyText(key: CommandResult<'public-key'>, format: PublicFormat): PublicKeyText {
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
  const point = fromHex(key.publicKey)!;
  if (format !== 'ssh') {
    const jwk = jwkOf(key.curve as CurveName, point);
    const value = format === 'jwk' ? jwk : { keys: [jwk] };
    return { file: `${JSON.stringify(value)}\n`, fields: { [format]: value } };
  }
  if (key.curve !== 'P-256' && key.curve !== 'Ed25519')
    throw new MpcError('USAGE', `SSH knows no keys on ${key.curve}`, {
      hint: 'use a key on P-256 or Ed25519',
    });
  const short = compressed(point);
  const ssh = `${algorithmOf(short)} ${Buffer.from(keyBlob(short)).toString('base64')} ${key.keyId}`;
  return { file: `${ssh}\n`, fields: { ssh } };
}
