/**
 * The hash function of the protocols, which docs/security/protocol.md writes as H(tag; f1, …, fk). The tag
 * names the purpose of the hash, and f1 to fk are the fields to hash.
 *
 * H is SHAKE256 of the tag and the fields. They are encoded unambiguously with `encode_string` and
 * `right_encode` of NIST SP 800-185. For a long output, `hashStream` uses the hash as the key of an
 * AES-256-CTR stream.
 */
import { platform } from '#platform';
import { bigintToBytes, bytesToBigint, signedToBytes } from './bytes.js';
import { invariant } from './errors.js';
import type { Hasher } from './platform/platform.js';

const DOMAIN = 'ecdsa-mpc/v1/';

/** An integer that may be negative. Hashed as one field: a sign byte (0 or 1), then the magnitude. */
export interface SignedField {
  readonly signed: bigint;
}

/**
 * One input field of the hash. A string is hashed in UTF-8. A `bigint` must not be negative, and is hashed in
 * as few big-endian bytes as possible. A list is hashed as its length, followed by each item as a field of
 * its own.
 */
export type HashField = Uint8Array | string | bigint | SignedField | readonly HashField[];

/**
 * A buffer that collects short fields, so that they can be hashed in one call. For a short field, the call
 * into OpenSSL costs more than the hashing itself. The fields may be secret, so the buffer is wiped after
 * use.
 */
const collected = new Uint8Array(4096);

/** The maximum number of bytes that the method `HashInput.length` writes. */
const LENGTH_BYTES = 7;

/** Writes the input of one hash. All instances share one buffer, so only one may be in use at a time. */
class HashInput {
  readonly #hash: Hasher;
  #end = 0;

  constructor(hash: Hasher) {
    this.#hash = hash;
  }

  field(field: HashField): void {
    if (field instanceof Uint8Array) this.#string(field);
    else if (typeof field === 'string') this.#string(platform.toUtf8(field));
    else if (typeof field === 'bigint') this.#string(bigintToBytes(field));
    else if ('signed' in field) this.#string(signedToBytes(field.signed));
    else {
      this.field(BigInt(field.length));
      for (const item of field) this.field(item);
    }
  }

  /**
   * Writes `left_encode` or `right_encode` of SP 800-185 §2.3.1: the value in as few bytes as possible,
   * preceded or followed by the number of those bytes.
   */
  length(value: number, side: 'left' | 'right'): void {
    if (this.#end + LENGTH_BYTES > collected.length) this.flush();
    let bytes = 1;
    for (let rest = value; rest >= 256; rest = Math.floor(rest / 256)) bytes += 1;
    if (side === 'left') collected[this.#end++] = bytes;
    for (let k = bytes - 1, rest = value; k >= 0; k -= 1, rest = Math.floor(rest / 256))
      collected[this.#end + k] = rest % 256;
    this.#end += bytes;
    if (side === 'right') collected[this.#end++] = bytes;
  }

  /** Hashes and wipes what was collected. */
  flush(): void {
    const bytes = new Uint8Array(collected.buffer, 0, this.#end);
    this.#hash.update(bytes);
    bytes.fill(0);
    this.#end = 0;
  }

  /** encode_string of SP 800-185 §2.3.2. */
  #string(value: Uint8Array): void {
    const bytes = value.length;
    this.length(bytes * 8, 'left');
    if (this.#end + bytes > collected.length) {
      this.flush();
      this.#hash.update(value);
      return;
    }
    collected.set(value, this.#end);
    this.#end += bytes;
  }
}

/**
 * Returns H(tag; fields) with `length` bytes, at most 4096.
 *
 * The input of SHAKE256 differs whenever the tag, the bytes of a field or `length` differ. But the types of
 * the fields are not hashed: the string 'a', the byte 0x61 and the integer 97 count as the same field. So all
 * calls with the same tag must pass fields of the same types, in the same order.
 */
export function hash(tag: string, fields: readonly HashField[], length = 32): Uint8Array {
  invariant(length > 0 && length <= 4096, 'hash: use hashStream for long outputs');
  const shake = platform.shake256(length);
  const input = new HashInput(shake);
  try {
    input.field(DOMAIN + tag);
    for (const field of fields) input.field(field);
    input.length(length * 8, 'right');
  } finally {
    input.flush();
  }
  // Copy the digest and wipe the original, because the hash may also be secret.
  const digest = shake.digest();
  const output = new Uint8Array(digest);
  digest.fill(0);
  return output;
}

/** H(tag; fields) as a scalar: 48 bytes, reduced modulo `q`. */
export const hashToScalar = (tag: string, fields: readonly HashField[], q: bigint): bigint =>
  bytesToBigint(hash(tag, fields, 48)) % q;

/** A stream of `length` bytes: AES-256-CTR with the key H(tag; fields) and the counter starting at 0. */
export const hashStream = (tag: string, fields: readonly HashField[], length: number): Uint8Array =>
  platform.aesStream(hash(tag, fields), length);

/** A Fiat–Shamir challenge of 128 bits: the first 16 bytes of H(tag; fields) as an integer. */
export const challenge = (tag: string, fields: readonly HashField[]): bigint =>
  bytesToBigint(hash(tag, fields).subarray(0, 16));
