/** The key of a certificate's holder. */
import { createHash, createPublicKey, type KeyObject } from 'node:crypto';
import { equalBytes } from '../../core/bytes.js';
import { type Context, publicKeyOf, refusal } from '../kind.js';

/** The key of a SubjectPublicKeyInfo. */
export function readKey(der: Uint8Array): KeyObject {
  try {
    return createPublicKey({ key: Buffer.from(der), type: 'spki', format: 'der' });
  } catch (error) {
    throw refusal("the holder's key cannot be read", 'make a key on P-256, or of RSA', error);
  }
}

/** The kind and size of a key, and its fingerprint, as `certs request` prints it. */
export function keyText(key: KeyObject): string {
  const { namedCurve, modulusLength } = key.asymmetricKeyDetails ?? {};
  const size = namedCurve ?? (modulusLength === undefined ? '' : `${modulusLength} bits`);
  const hash = createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('hex');
  return `${[key.asymmetricKeyType, size].filter(Boolean).join(' ')}, SHA-256 ${hash}`;
}

/** Whether `key` is the one that is asked to sign. */
export function isSigningKey(key: KeyObject, context: Context): boolean {
  const names: Readonly<Record<string, string>> = { prime256v1: 'P-256', secp256k1: 'secp256k1' };
  if (names[key.asymmetricKeyDetails?.namedCurve ?? ''] !== context.key.curve) return false;
  const { x = '', y = '' } = key.export({ format: 'jwk' });
  const sign = 2 + (Buffer.from(y, 'base64url').at(-1)! & 1);
  return equalBytes(Uint8Array.of(sign, ...Buffer.from(x, 'base64url')), publicKeyOf(context));
}
