/**
 * Checks signatures with third-party code. OpenSSL verifies them, and noble recovers the public key from the
 * recovery id.
 */
import assert from 'node:assert/strict';
import { createHash, createPublicKey, verify as opensslVerify } from 'node:crypto';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { toHex } from '#src/core/bytes.js';
import type { Curve, Point } from '#src/mpc/crypto/curve/curve.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';

export const NOBLE = { 'P-256': p256, secp256k1 } as const;

/** A public key, in the form that events and results report. */
export interface ReportedKey {
  readonly curve: string;
  /** The key in uncompressed SEC 1 form, in hex. */
  readonly publicKey: string;
}

/** Whether OpenSSL accepts the signature (hex) of SHA-256 of `message`. */
export function isSigned(
  { curve, publicKey }: ReportedKey,
  message: string | Uint8Array,
  signature: string,
  dsaEncoding: 'der' | 'ieee-p1363' = 'der',
): boolean {
  const point = Buffer.from(publicKey, 'hex');
  const [x, y] = [point.toString('base64url', 1, 33), point.toString('base64url', 33)];
  const key = createPublicKey({ key: { kty: 'EC', crv: curve, x, y }, format: 'jwk' });
  return opensslVerify('sha256', Buffer.from(message), { key, dsaEncoding }, Buffer.from(signature, 'hex'));
}

/** Fails unless OpenSSL accepts the signature (DER) of `message` under the key of `sharing`. */
export function assertSignature(sharing: Sharing, message: Uint8Array, der: Uint8Array | undefined): void {
  const key = { curve: sharing.curve.name, publicKey: toHex(sharing.publicKey.toUncompressed()) };
  assert.ok(der && isSigned(key, message, toHex(der)), 'not signed under the key');
}

/** Recovers the public key from a signature r ‖ s (hex) of `message` and its recovery id. */
export function recoveredKey(
  curve: string,
  message: string | Uint8Array,
  compact: string,
  recovery: number,
): string {
  const digest = createHash('sha256').update(message).digest();
  const signature = NOBLE[curve as keyof typeof NOBLE].Signature.fromHex(compact).addRecoveryBit(recovery);
  return signature.recoverPublicKey(digest).toHex(false);
}

/** r and s of a signature in DER. Throws for any other encoding. */
export const decodeDer = (der: Uint8Array): { readonly r: bigint; readonly s: bigint } =>
  p256.Signature.fromBytes(der, 'der');

/** Whether `der` is the low-s signature of `digest` (32 bytes) under `X`. */
export const verify = (curve: Curve, X: Point, digest: Uint8Array, der: Uint8Array): boolean =>
  NOBLE[curve.name as keyof typeof NOBLE].verify(der, digest, X.toBytes(), {
    prehash: false,
    lowS: true,
    format: 'der',
  });
