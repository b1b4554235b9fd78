/** Reads the recovery keys of the library's backups: P-256 keys as raw bytes. Invalid ones throw `USAGE`. */

import { checkArgument, isBytes } from '../../core/arguments.js';
import { concatBytes, equalBytes, Secret } from '../../core/bytes.js';
import { isPrivateKey } from '../backup/hpke.js';
import { decryptHpke, hpkeRecipient, P256_SPKI_PREFIX } from '../backup/hpke-recipient.js';
import type { RecipientPrivateKey, RecoveryKeyRecipient } from '../backup/recipient.js';
import { curveByName, POINT_BYTES, type Point, SCALAR_BYTES } from '../crypto/curve/curve.js';
import { ecdhKey } from '../crypto/curve/ecdh.js';

const recipientOf = (point: Uint8Array): RecoveryKeyRecipient =>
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

/** Reads the recovery key for backups of the key `publicKey`. */
export function readRecoveryPublicKey(given: Uint8Array, publicKey: Point): RecoveryKeyRecipient {
  const hint = 'give the bytes that the function recoveryPublicKey returns';
  checkArgument(isBytes(given), 'recoveryPublicKey is not a Uint8Array', hint);
  checkArgument(
    given.length !== SCALAR_BYTES,
    'recoveryPublicKey has 32 bytes, like a private key',
    `${hint}, and keep the private key away from this device`,
  );
  const point = new Uint8Array(given);
  checkArgument(isPoint(point), 'recoveryPublicKey is not a public key of P-256 in 65 bytes', hint);
  // Opening such a backup would take the key that it is meant to save.
  checkArgument(
    !equalBytes(point, publicKey.toUncompressed()),
    'recoveryPublicKey is the public key of the share itself',
    hint,
  );
  return recipientOf(point);
}

/** Refuses compressed keys: half of those on secp256k1 would pass, and nobody could open their backups. */
function isPoint(bytes: Uint8Array): boolean {
  const point = curveByName('P-256').point(bytes.slice(0, POINT_BYTES).fill(2 + (bytes.at(-1)! & 1), 0, 1));
  return point !== undefined && equalBytes(point.toUncompressed(), bytes);
}
