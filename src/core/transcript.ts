/**
 * The hash function of the protocols, which docs/security/protocol.md writes as H(tag; f1, …, fk). The tag
 * names the purpose of the hash, and f1 to fk are the fields to hash.
 *
 * H is SHAKE256 of the tag and the fields. They are encoded unambiguously with `encode_string` and
 * `right_encode` of NIST SP 800-185. For a long output, `hashStream` uses the hash as the key of an
 * AES-256-CTR stream.
 */
import { platform } from '#platform';
import { bigintToBytes, bytesToBigint, concatBytes, Secret, signedToBytes } from './bytes.js';
import { invariant } from './errors.js';
import { once } from './memoized.js';
import { generateShake, type Shake } from './shake.js';
import { usesKernel } from './webassembly/availability.js';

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

const generatedShake = once(generateShake);

const shakeOfPlatform: Shake = (inputs, outputs, parts) => {
  const inputLength = inputs.length / parts;
  const outputLength = outputs.length / parts;
  for (let part = 0; part < parts; part += 1) {
    const digest = platform.shake256(
      inputs.subarray(part * inputLength, (part + 1) * inputLength),
      outputLength,
    );
    outputs.set(digest, part * outputLength);
    digest.fill(0);
  }
};

/** Adds the byte strings of a field to `strings`. */
function flatten(field: HashField, strings: Uint8Array[]): void {
  if (field instanceof Uint8Array) strings.push(field);
  else if (typeof field === 'string') strings.push(platform.toUtf8(field));
  else if (typeof field === 'bigint') strings.push(bigintToBytes(field));
  else if ('signed' in field) strings.push(signedToBytes(field.signed));
  else for (const item of [BigInt(field.length), ...field]) flatten(item, strings);
}

/** The number of bytes in which SP 800-185 §2.3.1 writes the bits of so many bytes. */
function widthOf(length: number): number {
  let width = 1;
  for (let rest = 8 * length; rest >= 256; rest = Math.floor(rest / 256)) width += 1;
  return width;
}

/** Writes those bytes, and returns their end. */
function writeBits(to: Uint8Array, at: number, length: number): number {
  const end = at + widthOf(length);
  for (let k = end - 1, rest = 8 * length; k >= at; k -= 1, rest = Math.floor(rest / 256)) to[k] = rest % 256;
  return end;
}

/**
 * Holds all but very long inputs, because a new buffer takes longer than a short hash. It is zero between
 * calls.
 */
const reused = new Uint8Array(65_536);

/**
 * Hashes the fields once for each item, which takes the place of the last field. The items are as long as
 * that field. Without items, it hashes the fields as they are.
 */
function hashAll(
  tag: string,
  fields: readonly HashField[],
  length: number,
  items?: readonly Uint8Array[],
): Uint8Array {
  invariant(length > 0 && length <= 4096, 'hash: use hashStream for long outputs');
  const strings: Uint8Array[] = [];
  for (const field of [DOMAIN + tag, ...fields]) flatten(field, strings);
  const lastEnd = strings.reduce((sum, string) => sum + 1 + widthOf(string.length) + string.length, 0);
  const size = lastEnd + widthOf(length) + 1;
  const count = items?.length ?? 1;
  const inputs =
    count * size <= reused.length ? reused.subarray(0, count * size) : new Uint8Array(count * size);
  try {
    // encode_string of each field (§2.3.2), and right_encode of the output's length
    let at = 0;
    for (const string of strings) {
      inputs[at] = widthOf(string.length);
      at = writeBits(inputs, at + 1, string.length);
      inputs.set(string, at);
      at += string.length;
    }
    inputs[writeBits(inputs, at, length)] = widthOf(length);

    for (const [i, item] of items?.entries() ?? []) {
      invariant(item.length === strings.at(-1)!.length, 'hashEach: the items have different lengths');
      inputs.copyWithin(i * size, 0, size);
      inputs.set(item, i * size + lastEnd - item.length);
    }
    const outputs = new Uint8Array(count * length);
    (usesKernel() ? generatedShake() : shakeOfPlatform)(inputs, outputs, count);
    return outputs;
  } finally {
    // The fields may be secret.
    inputs.fill(0);
  }
}

/**
 * Returns H(tag; fields) with `length` bytes, at most 4096.
 *
 * The input of SHAKE256 differs whenever the tag, the bytes of a field or `length` differ. But the types of
 * the fields are not hashed: the string 'a', the byte 0x61 and the integer 97 count as the same field. So all
 * calls with the same tag must pass fields of the same types, in the same order.
 */
export const hash = (tag: string, fields: readonly HashField[], length = 32): Uint8Array =>
  hashAll(tag, fields, length);

/** H(tag; fields, item) for each of one or more items of equal length, one after the other. */
export const hashEach = (
  tag: string,
  fields: readonly HashField[],
  items: readonly Uint8Array[],
  length: number,
): Uint8Array => hashAll(tag, [...fields, items[0]!], length, items);

/**
 * L(prefix, bytes), which stands for a field of many kilobytes: processors have instructions for SHA-256. The
 * prefix is of this session, so that no collision can be found ahead. The session fixes both lengths.
 */
export function longField(prefix: Uint8Array, bytes: Uint8Array): Uint8Array {
  using input = Secret.own(concatBytes(prefix, bytes));
  return platform.sha256(input.bytes);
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
