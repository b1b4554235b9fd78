/**
 * SSH's binary encoding (RFC 4251 §5), and the encoding of keys and signatures for P-256 (RFC 5656 §3.1) and
 * Ed25519 (RFC 8709).
 */

import { createHash, ECDH } from 'node:crypto';
import { bytesToBigint, concatBytes } from '../../../core/bytes.js';
import { isOnEd25519 } from '../../../mpc/crypto/curve/public-key.js';
import { refusal, utf8 } from '../message-type.js';

const ECDSA = 'ecdsa-sha2-nistp256';
const ED25519 = 'ssh-ed25519';

/** Returns the SSH algorithm name for a 33-byte public key. Keys and signatures use the same name. */
export const algorithmOf = (publicKey: Uint8Array): string => (isOnEd25519(publicKey) ? ED25519 : ECDSA);

/** Encodes a text or bytes as an SSH string, which has a length prefix. */
export function string(value: string | Uint8Array): Uint8Array {
  const bytes = typeof value === 'string' ? new TextEncoder().encode(value) : value;
  return concatBytes(uint32(bytes.length), bytes);
}

export function uint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}

/**
 * Encodes a positive big-endian integer in SSH's format (mpint). Leading zeros are removed. If the high bit
 * is then set, one zero byte is put in front, so that the number is not read as negative.
 */
function mpint(bytes: Uint8Array): Uint8Array {
  const first = bytes.findIndex((byte) => byte !== 0);
  const digits = bytes.subarray(first);
  return string(digits[0]! >= 0x80 ? concatBytes(Uint8Array.of(0), digits) : digits);
}

/** Encodes a 33-byte public key in SSH's format. */
export function keyBlob(publicKey: Uint8Array): Uint8Array {
  if (isOnEd25519(publicKey)) return concatBytes(string(ED25519), string(publicKey.subarray(1)));
  const point = ECDH.convertKey(publicKey, 'prime256v1', undefined, undefined, 'uncompressed') as Buffer;
  return concatBytes(...[ECDSA, 'nistp256', new Uint8Array(point)].map(string));
}

/** Encodes a 64-byte signature by `publicKey` in SSH's format. */
export function signatureBlob(publicKey: Uint8Array, compact: Uint8Array): Uint8Array {
  const body = isOnEd25519(publicKey)
    ? compact
    : concatBytes(mpint(compact.subarray(0, 32)), mpint(compact.subarray(32)));
  return concatBytes(string(algorithmOf(publicKey)), string(body));
}

/** The fingerprint of a public key, as `ssh-keygen -l` prints it. */
export const fingerprintOf = (blob: Uint8Array): string =>
  `SHA256:${createHash('sha256').update(blob).digest('base64').replace(/=+$/, '')}`;

export const unreadableMessageError = (): Error =>
  refusal(
    'the message is neither a login nor an SSH signature',
    'ask for a login, or a signature of git or ssh-keygen -Y; sign certificates as type ssh-certificate',
  );

/**
 * Reads the fields of an SSH message one after another. Throws the error from `fault` if a field is missing.
 */
export class SshCursor {
  constructor(
    private rest: Uint8Array,
    private readonly fault: () => Error = unreadableMessageError,
  ) {}

  get left(): number {
    return this.rest.length;
  }

  byte(): number {
    return this.#take(1)[0]!;
  }

  uint32(): number {
    const bytes = this.#take(4);
    return new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  }

  uint64(): bigint {
    return bytesToBigint(this.#take(8));
  }

  string(): Uint8Array {
    return this.#take(this.uint32());
  }

  /**
   * Reads a UTF-8 string. Rejects control characters, because other software may skip such a character, or
   * treat it as the end of the string.
   */
  text(): string {
    const text = utf8(this.string());
    if (text === undefined || /\p{Cc}/u.test(text)) throw this.fault();
    return text;
  }

  end(): void {
    if (this.rest.length > 0) throw this.fault();
  }

  #take(count: number): Uint8Array {
    if (this.rest.length < count) throw this.fault();
    const taken = this.rest.subarray(0, count);
    this.rest = this.rest.subarray(count);
    return taken;
  }
}
