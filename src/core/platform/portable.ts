/**
 * The platform in browsers. Web Crypto has no SHAKE256, and only asynchronous AES, so both come from noble.
 * Its AES reads tables at secret places, and is therefore not constant-time.
 */
import { ctr, ecb, gcm, unsafe } from '@noble/ciphers/aes.js';
import { hmac } from '@noble/hashes/hmac.js';
import { sha256, sha512 } from '@noble/hashes/sha2.js';
import { shake256 } from '@noble/hashes/sha3.js';
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js';
import type { HpkePrimitives, Platform } from './platform.js';

// Some browsers lack this symbol, which the compiled form of `using` needs.
(Symbol as { dispose?: symbol }).dispose ??= Symbol.for('Symbol.dispose');

/** `getRandomValues` refuses longer arrays. */
const MAX_RANDOM_BYTES = 65_536;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** A page parses few messages, and zod's compiler would add 10 kB to it. A bundler drops it by this constant. */
export const compilesSchemas: boolean = false;

export const platform: Platform = {
  fillRandom(bytes) {
    for (let at = 0; at < bytes.length; at += MAX_RANDOM_BYTES)
      crypto.getRandomValues(bytes.subarray(at, at + MAX_RANDOM_BYTES) as Uint8Array<ArrayBuffer>);
    return bytes;
  },
  toHex: bytesToHex,
  parseHex: hexToBytes,
  toUtf8: (text) => encoder.encode(text),
  textsIn: (bytes) => (start, end) => decoder.decode(bytes.subarray(start, end)),
  sha256,
  hmacSha512: (key, data) => hmac(sha512, key, data),
  shake256: (data, dkLen) => shake256(data, { dkLen }),
  aesStream: (key, length) => ctr(key, new Uint8Array(16)).encrypt(new Uint8Array(length)),
  aesBlocks: (key) => (blocks) => ecb(key, { disablePadding: true }).encrypt(blocks),
  aesRoundKeys: unsafe.expandKeyLE,
  allowManyListeners: () => {},
};

export const hpkePrimitives: HpkePrimitives = {
  hmacSha256(key, parts) {
    const mac = hmac.create(sha256, key);
    for (const part of parts) mac.update(part);
    return mac.digest();
  },
  aesGcm: (key, nonce, aad) => gcm(key, nonce, aad),
};
