/** The primitives of HPKE in Node.js, all in OpenSSL. */
import { createCipheriv, createDecipheriv, createECDH, hash } from 'node:crypto';
import type { HpkePrimitives } from './platform.js';

const BLOCK_BYTES = 64;
const HASH_BYTES = 32;
const TAG_BYTES = 16;

/** The input of a hash: a padded key, and a message. It grows with the messages, and is wiped after use. */
let input = new Uint8Array(4 * BLOCK_BYTES);

/** SHA-256 of the padded key and the `length` bytes behind it, with a character for each byte. */
function keyedHash(key: Uint8Array, pad: number, length: number): string {
  input.fill(pad, 0, BLOCK_BYTES);
  for (let k = 0; k < key.length; k += 1) input[k]! ^= key[k]!;
  return hash('sha256', input.subarray(0, BLOCK_BYTES + length), 'binary');
}

function writeHash(to: Uint8Array, start: number, text: string): void {
  for (let k = 0; k < HASH_BYTES; k += 1) to[start + k] = text.charCodeAt(k);
}

/**
 * HMAC of RFC 2104. A backup takes thousands, and `createHmac` spends most of its time on allocating an
 * object and a buffer. The hashes pass through text, which cannot be wiped. But they protect only numbers
 * that are BigInts too.
 */
function hmacSha256(key: Uint8Array, parts: readonly Uint8Array[]): Uint8Array {
  if (key.length > BLOCK_BYTES) return hmacSha256(hash('sha256', key, 'buffer'), parts);
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (input.length < BLOCK_BYTES + length) input = new Uint8Array(BLOCK_BYTES + length);
  let end = BLOCK_BYTES;
  for (const part of parts) {
    input.set(part, end);
    end += part.length;
  }
  const mac = new Uint8Array(HASH_BYTES);
  writeHash(input, BLOCK_BYTES, keyedHash(key, 0x36, length));
  writeHash(mac, 0, keyedHash(key, 0x5c, HASH_BYTES));
  input.fill(0);
  return mac;
}

export const hpkePrimitives: HpkePrimitives = {
  hmacSha256,
  aesGcm: (key, nonce, aad) => ({
    encrypt(plaintext) {
      const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(aad);
      return Buffer.concat([cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
    },
    decrypt(sealed) {
      const decipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES });
      decipher.setAAD(aad).setAuthTag(sealed.subarray(-TAG_BYTES));
      const plaintext = decipher.update(sealed.subarray(0, -TAG_BYTES));
      decipher.final(); // throws when the tag is wrong; adds nothing to the plaintext
      return plaintext;
    },
  }),
  ecdhKey(scalar) {
    const key = createECDH('prime256v1');
    key.setPrivateKey(scalar);
    return key;
  },
  publicKeysOf(scalars, form) {
    const key = createECDH('prime256v1');
    try {
      return scalars.map((scalar) => {
        key.setPrivateKey(scalar);
        return key.getPublicKey(null, form);
      });
    } finally {
      // A new private key makes OpenSSL wipe the one before.
      key.setPrivateKey(Uint8Array.of(1));
    }
  },
};
