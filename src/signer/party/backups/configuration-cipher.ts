/**
 * Encrypts the configuration file of a backup folder, and wraps its key (docs/security/protocol.md §10).
 *
 * Each content has a key of its own, which the manifests wrap under the party's shares. So whoever can open a
 * current backup can read the file, whether with a recovery key, an HSM or trustees. A share that a refresh
 * has replaced opens no later configuration.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { hpkePrimitives } from '#platform';
import { concatBytes, fromHex, randomBytes, Secret, toHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';

export const CONFIGURATION_FORMAT = 'ecdsa-mpc backup configuration';
export const CONFIGURATION_VERSION = 2;

export const encryptedConfigurationSchema = z.strictObject({
  format: z.literal(CONFIGURATION_FORMAT),
  version: z.literal(CONFIGURATION_VERSION),
  /** Nonce, ciphertext and tag, in base64. */
  encrypted: z.string(),
});

const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const NO_AAD = new Uint8Array(0);

/** AES-256-GCM: nonce ‖ ciphertext ‖ tag. */
const seal = (key: Secret, nonce: Uint8Array, plaintext: Uint8Array): Uint8Array =>
  concatBytes(nonce, hpkePrimitives.aesGcm(key.bytes, nonce, NO_AAD).encrypt(plaintext));

function open(key: Secret, sealed: Uint8Array): Uint8Array | undefined {
  try {
    const nonce = sealed.subarray(0, NONCE_BYTES);
    return hpkePrimitives.aesGcm(key.bytes, nonce, NO_AAD).decrypt(sealed.subarray(NONCE_BYTES));
  } catch {
    return undefined;
  }
}

/**
 * Returns the text of the file for `content`, and its key, which the caller must dispose of.
 *
 * Key and nonce are derived from the content, so that a restart gives the same file. They also depend on
 * `secret`, which only the state folder has, so that a reader of the file cannot test a guess.
 */
export function encryptConfiguration(
  secret: Secret,
  party: PartyName,
  content: string,
): { readonly text: string; readonly key: Secret } {
  const plaintext = Buffer.from(content);
  const fields = [secret.bytes, party, createHash('sha256').update(plaintext).digest()];
  using derived = Secret.own(hash('backup configuration key', fields, KEY_BYTES + NONCE_BYTES));
  const key = Secret.own(Uint8Array.from(derived.bytes.subarray(0, KEY_BYTES)));
  const encrypted = Buffer.from(seal(key, derived.bytes.subarray(KEY_BYTES), plaintext)).toString('base64');
  const file = { format: CONFIGURATION_FORMAT, version: CONFIGURATION_VERSION, encrypted };
  return { text: `${JSON.stringify(file, null, 2)}\n`, key };
}

/** Returns the content for the field `encrypted` of a file, or undefined if `key` is not its key. */
export function decryptConfiguration(key: Secret, encrypted: string): string | undefined {
  const plaintext = open(key, Buffer.from(encrypted, 'base64'));
  return plaintext && Buffer.from(plaintext).toString();
}

const wrappingKey = (secret: Secret, fileHash: string): Secret =>
  Secret.own(hash('backup configuration wrap', [secret.bytes, fromHex(fileHash)!]));

/** Encrypts the key of the file whose SHA-256 is `fileHash` under `secret`, such as a share. Returns hex. */
export function wrapKey(secret: Secret, fileHash: string, key: Secret): string {
  using wrapping = wrappingKey(secret, fileHash);
  return toHex(seal(wrapping, randomBytes(NONCE_BYTES), key.bytes));
}

/** Returns undefined if the key was wrapped under another secret, or for another file. */
export function unwrapKey(secret: Secret, fileHash: string, wrapped: string): Secret | undefined {
  using wrapping = wrappingKey(secret, fileHash);
  const key = open(wrapping, fromHex(wrapped)!);
  return key && Secret.own(key);
}
