/**
 * Implements OpenBSD's bcrypt_pbkdf(3), which derives the encryption key of an OpenSSH private key file.
 * OpenSSL does not provide this function.
 */
import { createHash } from 'node:crypto';
import { Secret, viewOf } from '../core/bytes.js';

/** Blowfish's state: 18 subkeys, and then four S-boxes of 256 words. */
const SUBKEYS = 18;
const WORDS = SUBKEYS + 4 * 256;
const HASH_BYTES = 32;
const MAGIC = new TextEncoder().encode('OxychromaticBlowfishSwatDynamite');

/** Derives `length` bytes from a passphrase. The caller must dispose the result. */
export function bcryptPbkdf(passphrase: Secret, salt: Uint8Array, rounds: number, length: number): Secret {
  const initial = fractionOfPi();
  const key = Secret.own(new Uint8Array(length));
  const blocks = Math.ceil(length / HASH_BYTES);
  using hashed = sha512(passphrase.bytes);
  for (let block = 0; block < blocks; block += 1) {
    let next = sha512(salt, Uint8Array.of(0, 0, 0, block + 1));
    for (let round = 0; round < rounds; round += 1) {
      using salted = next;
      using hash = bcryptHash(initial, wordsOf(hashed.bytes), wordsOf(salted.bytes));
      // The output blocks are interleaved in the key, byte by byte.
      for (let at = 0; at * blocks + block < length; at += 1)
        key.bytes[at * blocks + block]! ^= hash.bytes[at]!;
      next = sha512(hash.bytes);
    }
    next.dispose();
  }
  return key;
}

const sha512 = (...parts: readonly Uint8Array[]): Secret =>
  Secret.own(parts.reduce((hash, part) => hash.update(part), createHash('sha512')).digest());

const wordsOf = (bytes: Uint8Array): Int32Array =>
  Int32Array.from({ length: bytes.length / 4 }, (_, at) => viewOf(bytes).getInt32(4 * at));

/**
 * Computes Blowfish's initial state, which consists of the binary digits of π after the point. Uses Machin's
 * formula: π = 16 atan(1/5) − 4 atan(1/239).
 */
function fractionOfPi(): Int32Array {
  // Compute two extra words of precision, which absorb the rounding errors.
  const one = 1n << BigInt(32 * (WORDS + 2));
  const atanOfInverse = (x: bigint): bigint => {
    let sum = 0n;
    for (let power = one / x, n = 1n; power !== 0n; power /= -x * x, n += 2n) sum += power / n;
    return sum;
  };
  const pi = 16n * atanOfInverse(5n) - 4n * atanOfInverse(239n);
  return Int32Array.from({ length: WORDS }, (_, at) =>
    Number(BigInt.asIntN(32, pi >> BigInt(32 * (WORDS + 1 - at)))),
  );
}

/**
 * Computes one bcrypt hash from 16 words of passphrase and 16 words of salt. Wipes `passphrase` and `salt`.
 */
function bcryptHash(initial: Int32Array, passphrase: Int32Array, salt: Int32Array): Secret {
  const state = initial.slice();
  expand(state, passphrase, salt);
  for (let round = 0; round < 64; round += 1) {
    expand(state, salt);
    expand(state, passphrase);
  }
  const text = wordsOf(MAGIC);
  for (let round = 0; round < 64; round += 1)
    for (let at = 0; at < text.length; at += 2) encipher(state, text, at);
  const hash = new Uint8Array(HASH_BYTES);
  for (const [at, word] of text.entries()) viewOf(hash).setInt32(4 * at, word, true);
  for (const words of [state, text, passphrase, salt]) words.fill(0);
  return Secret.own(hash);
}

/** The key schedule of Eksblowfish, the variant of Blowfish that bcrypt uses. Changes `state` in place. */
function expand(state: Int32Array, key: Int32Array, salt?: Int32Array): void {
  for (let at = 0; at < SUBKEYS; at += 1) state[at]! ^= key[at % 16]!;
  const block = new Int32Array(2);
  for (let at = 0; at < WORDS; at += 2) {
    block[0]! ^= salt?.[at % 16] ?? 0;
    block[1]! ^= salt?.[(at + 1) % 16] ?? 0;
    encipher(state, block, 0);
    state[at] = block[0]!;
    state[at + 1] = block[1]!;
  }
}

/** Encrypts two words of `text` in place. */
function encipher(state: Int32Array, text: Int32Array, at: number): void {
  let left = text[at]! ^ state[0]!;
  let right = text[at + 1]!;
  for (let round = 1; round <= 16; round += 2) {
    right ^= feistel(state, left) ^ state[round]!;
    left ^= feistel(state, right) ^ state[round + 1]!;
  }
  text[at] = right ^ state[17]!;
  text[at + 1] = left;
}

const feistel = (state: Int32Array, x: number): number =>
  ((state[SUBKEYS + (x >>> 24)]! + state[SUBKEYS + 256 + ((x >>> 16) & 255)]!) ^
    state[SUBKEYS + 512 + ((x >>> 8) & 255)]!) +
  state[SUBKEYS + 768 + (x & 255)]!;
