/**
 * The format of the encrypted ("sealed") files in a state folder. A file is canonical CBOR with the format
 * name, the version, a nonce, and the content encrypted with AES-256-GCM.
 *
 * The associated data contains the party, the key id and the file name, so that one file cannot be
 * substituted for another. Each folder has its own encryption key. Each write uses a fresh random 96-bit
 * nonce, which is safe for up to 2^32 writes with one key.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { z } from 'zod';
import { randomBytes, Secret } from '../../../core/bytes.js';
import {
  bytesField,
  compiled,
  decode,
  decodeAs,
  encode,
  encodeAs,
  UndecodableError,
} from '../../../core/codec.js';
import { invariant, type PartyName } from '../../../core/errors.js';

/**
 * The file version that this release writes. It decrypts all versions from 1 on. A manifest whose fields
 * are outdated is converted by src/signer/migrations.
 *
 * An older release cannot damage a stored key that a newer release has changed. Every change first rewrites
 * the key's main file (see manifest.ts). The older release cannot read that file, so it leaves the whole key
 * alone.
 *
 * Version 1 was written by release 0.1.0. Version 2 added key attributes to the main file. In version 3, a
 * sharing may name a Bitcoin network. In version 4, each sharing has a date.
 */
export const FILE_VERSION = 4;

/** The maximum size of an encrypted file. */
export const SEALED_MAX_BYTES = 16 * 2 ** 20;
/** The maximum number of bytes that encryption adds to the content. */
const OVERHEAD = 256;
export const CONTENT_MAX_BYTES = SEALED_MAX_BYTES - OVERHEAD;

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const FORMAT = 'ecdsa-mpc keystore file';

/**
 * The identity of a file. It is part of the associated data, so decryption fails under any other identity.
 */
export interface FileIdentity {
  readonly party: PartyName;
  readonly keyId: Uint8Array;
  /** The name of the file in the folder. */
  readonly file: string;
}

const sealedSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.int().min(1).max(FILE_VERSION),
  nonce: bytesField(NONCE_BYTES),
  /** Ciphertext, then the tag. */
  sealed: z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length >= TAG_BYTES),
});

const associatedData = ({ party, keyId, file }: FileIdentity, version: number): Uint8Array =>
  encode({ format: FORMAT, version, party, keyId, file });

/** Encrypts `content`, and returns the bytes of the file. The caller keeps ownership of `content`. */
export function seal(
  key: Secret,
  identity: FileIdentity,
  content: Uint8Array,
  version: number = FILE_VERSION,
): Uint8Array {
  invariant(content.length <= CONTENT_MAX_BYTES, 'a stored file would be too long');
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key.bytes, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(associatedData(identity, version));
  const sealed = new Uint8Array(Buffer.concat([cipher.update(content), cipher.final(), cipher.getAuthTag()]));
  return encodeAs(sealedSchema, { format: FORMAT, version, nonce, sealed });
}

/**
 * Returns the format version that an encrypted file claims, or undefined if `bytes` is not such a file. The
 * result is not authenticated.
 */
export function versionOf(bytes: Uint8Array): number | undefined {
  try {
    const { format, version } = decode(bytes, SEALED_MAX_BYTES) as { format?: unknown; version?: unknown };
    return format === FORMAT && typeof version === 'number' ? version : undefined;
  } catch {
    return undefined;
  }
}

export interface DecryptedFile {
  readonly version: number;
  readonly content: Secret;
}

/**
 * Decrypts a file. Returns undefined if it is damaged, or was written for another party, key, file name or
 * folder. The caller must dispose of the content.
 */
export function open(key: Secret, identity: FileIdentity, bytes: Uint8Array): DecryptedFile | undefined {
  let fields: z.output<typeof sealedSchema>;
  try {
    fields = decodeAs(compiled(sealedSchema), bytes, SEALED_MAX_BYTES);
  } catch (error) {
    if (error instanceof UndecodableError) return undefined;
    throw error;
  }
  const { version, nonce, sealed } = fields;
  const decipher = createDecipheriv('aes-256-gcm', key.bytes, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(associatedData(identity, version));
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  const clear = decipher.update(sealed.subarray(0, -TAG_BYTES));
  const content = Secret.own(new Uint8Array(clear.buffer, clear.byteOffset, clear.length));
  try {
    decipher.final();
    return { version, content };
  } catch {
    content.dispose();
    return undefined;
  }
}
