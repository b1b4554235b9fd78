/** The platform in Node.js, where hashes and AES run in OpenSSL. */
import { createCipheriv, createECDH, createHash, createHmac, randomFillSync } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Platform } from './platform.js';

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

export const compilesSchemas: boolean = true;

export const platform: Platform = {
  fillRandom: (bytes) => randomFillSync(bytes),
  toHex: (bytes) => bufferOf(bytes).toString('hex'),
  parseHex(hex) {
    // `Buffer.from(hex, 'hex')` would leave a copy in Node's shared buffer pool, where it cannot be wiped.
    const bytes = new Uint8Array(hex.length / 2);
    Buffer.from(bytes.buffer).write(hex, 'hex');
    return bytes;
  },
  toUtf8: (text) => Buffer.from(text),
  textsIn(bytes) {
    const buffer = bufferOf(bytes);
    return (start, end) => buffer.toString('utf8', start, end);
  },
  sha256: (data) => createHash('sha256').update(data).digest(),
  hmacSha512: (key, data) => createHmac('sha512', key).update(data).digest(),
  shake256: (data, outputLength) => createHash('shake256', { outputLength }).update(data).digest(),
  aesStream: (key, length) =>
    new Uint8Array(createCipheriv('aes-256-ctr', key, new Uint8Array(16)).update(new Uint8Array(length))),
  aesBlocks(key) {
    const cipher = createCipheriv('aes-128-ecb', key, null);
    return (blocks) => cipher.update(blocks);
  },
  publicKeyOf(curve, scalar) {
    // The object keeps the scalar, so it is not reused.
    const key = createECDH(curve);
    key.setPrivateKey(scalar);
    return key.getPublicKey();
  },
  allowManyListeners: (signal) => setMaxListeners(0, signal),
};

export { hpkePrimitives } from './node-hpke.js';
