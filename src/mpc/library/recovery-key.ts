/** Reads the recovery keys of the library's backups: P-256 keys as raw bytes. Invalid ones throw `USAGE`. */

import { checkArgument, isBytes } from '../../core/arguments.js';
import { concatBytes, equalBytes, Secret } from '../../core/bytes.js';
import { isPrivateKey } from '../backup/hpke.js';
import { decryptHpke, hpkeRecipient, P256_SPKI_PREFIX } from '../backup/hpke-recipient.js';
import type { RecipientPrivateKey, RecoveryKeyRecipient } from '../backup/recipient.js';
import { curveByName, POINT_BYTES, SCALAR_BYTES } from '../crypto/curve/curve.js';
import { ecdhKey } from '../crypto/curve/ecdh.js';

/** `point` must be on the curve. */
export const recipientOf = (point: Uint8Array): RecoveryKeyRecipient =>
  hpkeRecipient(concatBytes(P256_SPKI_PREFIX, point));

export function readRecoveryKey(given: Uint8Array): RecipientPrivateKey {
  const hint = 'give the 32 bytes from createRecoveryKey, not hex, and not the public key';
  checkArgument(
    isBytes(given) && given.length === SCALAR_BYTES,
    'recoveryKey is not a Uint8Array of 32 bytes',
    hint,
  );
  using scalar = Secret.own(new Uint8Array(given));
  checkArgument(isPrivateKey(scalar.bytes), 'recoveryKey is not a private key of P-256', hint);
  const key = ecdhKey(scalar);
  const recipient = recipientOf(key.getPublicKey());
  return {
    recipient,
    decrypt: (info, ciphertext) =>
      decryptHpke((enc) => key.computeSecret(enc), recipient.encoded, info, ciphertext),
  };
}

/** Returns a copy of the public recovery key in the option `name`. */
export function readRecoveryPublicKey(given: unknown, name = 'recoveryPublicKey'): Uint8Array {
  const hint = 'give the bytes that the function recoveryPublicKey returns';
  checkArgument(isBytes(given), `${name} is not a Uint8Array`, hint);
  checkArgument(
    given.length !== SCALAR_BYTES,
    `${name} has 32 bytes, like a private key`,
    `${hint}, and keep the private key away from this device`,
  );
  const point = new Uint8Array(given);
  checkArgument(isRecoveryPublicKey(point), `${name} is not a public key of P-256 in 65 bytes`, hint);
  return point;
}

/** Refuses compressed keys: half of those on secp256k1 would pass, and nobody could open their backups. */
export function isRecoveryPublicKey(bytes: Uint8Array): boolean {
  const point = curveByName('P-256').point(bytes.slice(0, POINT_BYTES).fill(2 + (bytes.at(-1)! & 1), 0, 1));
  return point !== undefined && equalBytes(point.toUncompressed(), bytes);
}
