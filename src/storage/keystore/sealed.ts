/**
 * The encrypted files of a state folder: canonical CBOR of format, version, nonce, and the content under AES-256-GCM.
 *
 * The associated data name the party, the key and the file, so that no file passes for another. Each folder has a key
 * of its own. Each write draws a fresh nonce of 96 bits; one key may have 2^32 of them.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { z } from 'zod';
import { randomBytes, Secret } from '../../core/bytes.js';
import {
  bytesField,
  compiled,
  decode,
  decodeAs,
  encode,
  encodeAs,
  UndecodableError,
} from '../../core/codec.js';
import { invariant, type PartyName } from '../../core/errors.js';

/**
 * Version of the files that this program writes. It reads all versions from 1 on. Every change writes a manifest first,
 * so a program that cannot read some file of a key cannot read its manifest either, and changes nothing.
 *
 * 1: version 0.1.0. 2: manifests have terms. 3: sharings may name a Bitcoin network.
 */
export const FILE_VERSION = 3;

/** Most bytes of an encrypted file. */
export const SEALED_MAX_BYTES = 16 * 2 ** 20;
/** Most bytes that encryption adds to the content. */
const OVERHEAD = 256;
/** Most bytes of the content of a file. */
export const CONTENT_MAX_BYTES = SEALED_MAX_BYTES - OVERHEAD;

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const FORMAT = 'ecdsa-mpc keystore file';

/** Which file it is. */
export interface Place {
  readonly party: PartyName;
  readonly keyId: Uint8Array;
  /** Its name in the folder. */
  readonly file: string;
}

const sealedSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.int().min(1).max(FILE_VERSION),
  nonce: bytesField(NONCE_BYTES),
  /** Ciphertext, then the tag. */
  sealed: z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length >= TAG_BYTES),
});

const associatedData = ({ party, keyId, file }: Place, version: number): Uint8Array =>
  encode({ format: FORMAT, version, party, keyId, file });

/** The bytes of a file with that content. The caller keeps the content. */
export function seal(
  key: Secret,
  place: Place,
  content: Uint8Array,
  version: number = FILE_VERSION,
): Uint8Array {
  invariant(content.length <= CONTENT_MAX_BYTES, 'a stored file would be too long');
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key.bytes, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(associatedData(place, version));
  const sealed = new Uint8Array(Buffer.concat([cipher.update(content), cipher.final(), cipher.getAuthTag()]));
  return encodeAs(sealedSchema, { format: FORMAT, version, nonce, sealed });
}

/** The format version that an encrypted file claims, or `undefined` when it is no such file. Not authenticated. */
export function versionOf(bytes: Uint8Array): number | undefined {
  try {
    const { format, version } = decode(bytes, SEALED_MAX_BYTES) as { format?: unknown; version?: unknown };
    return format === FORMAT && typeof version === 'number' ? version : undefined;
  } catch {
    return undefined;
  }
}

/** What was in a file. */
export interface Opened {
  /** Format version of the file. */
  readonly version: number;
  readonly content: Secret;
}

/** The content of a file, which the caller disposes, or `undefined` when it is not the one that was written there. */
export function open(key: Secret, place: Place, bytes: Uint8Array): Opened | undefined {
  let fields: z.output<typeof sealedSchema>;
  try {
    fields = decodeAs(compiled(sealedSchema), bytes, SEALED_MAX_BYTES);
  } catch (error) {
    if (error instanceof UndecodableError) return undefined;
    throw error;
  }
  const { version, nonce, sealed } = fields;
  const decipher = createDecipheriv('aes-256-gcm', key.bytes, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(associatedData(place, version));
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
