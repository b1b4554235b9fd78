/** Decodes points with OpenSSL, which takes the square root in a third of noble's time. */
import { ECDH } from 'node:crypto';
import { bytesToBigint } from '../../core/bytes.js';

/**
 * The coordinates in an uncompressed encoding of 65 bytes that OpenSSL has produced. They are not checked
 * again.
 */
export const affineOf = (encoded: Uint8Array) => ({
  x: bytesToBigint(encoded.subarray(1, 33)),
  y: bytesToBigint(encoded.subarray(33)),
});

/**
 * The 65 bytes of a compressed point (SEC 1) of the curve that OpenSSL calls `curve`. Throws when `bytes` are
 * no point.
 */
export const uncompressed = (curve: string, bytes: Uint8Array): Uint8Array =>
  ECDH.convertKey(bytes, curve, undefined, undefined, 'uncompressed') as Buffer;
