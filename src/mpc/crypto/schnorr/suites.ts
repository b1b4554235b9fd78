/**
 * The differences between the two types of Schnorr signatures: Ed25519 (RFC 8032) and BIP-340. See
 * docs/security/protocol.md §8, Schnorr signatures.
 */
import { createHash, verify } from 'node:crypto';
import { schnorr, secp256k1_hasher } from '@noble/curves/secp256k1.js';
import { bytesToBigint } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import type { Curve, Point } from '../curve/curve.js';
import { type CurveOf, isEcdsa } from '../curve/names.js';
import { publicKeyObject } from '../curve/pem.js';

export interface Suite {
  /** S(tag; m): H1 and H3 of RFC 9591, not yet reduced. */
  readonly toScalar: (tag: 'rho' | 'nonce', bytes: Uint8Array) => bigint;
  /** B(tag; m): H4 and H5. */
  readonly toBytes: (tag: 'msg' | 'com', bytes: Uint8Array) => Uint8Array;
  /** C(m): H2, not yet reduced. */
  readonly challenge: (bytes: Uint8Array) => bigint;
  /** el(P): a point in the inputs of these hashes. */
  readonly element: (point: Point) => Uint8Array;
  /** sc(k) of the big-endian k, as a copy. */
  readonly scalar: (bigEndian: Uint8Array) => Uint8Array;
  /** σ(P): −1 where a verifier takes short(P) for the opposite of P. */
  readonly sign: (point: Point) => 1n | -1n;
  /** Whether M is the whole message. Otherwise M is the digest. */
  readonly signsWhole: boolean;
  /** Whether the key that signs is the output key of Taproot (BIP-86). */
  readonly isTaproot: boolean;
  /** An ordinary verifier, which shares no code with the protocol. It takes short(K) for the key. */
  readonly verify: (signature: Uint8Array, message: Uint8Array, K: Point) => boolean;
}

/** short(P): a point in signatures and public keys, 32 bytes. */
export const short = (point: Point): Uint8Array => point.toBytes().subarray(1);

const hashed = (name: string, prefix: string, bytes: Uint8Array): Uint8Array =>
  createHash(name).update(prefix).update(bytes).digest();

/** Wipes `bytes`, which may be the hash that a nonce is made of. */
function littleEndian(bytes: Uint8Array): bigint {
  const value = bytesToBigint(bytes.reverse());
  bytes.fill(0);
  return value;
}

const ED = 'FROST-ED25519-SHA512-v1';
const TR = 'FROST-secp256k1-SHA256-TR-v1';

const SUITES: Readonly<Record<CurveOf<'schnorr'>, Suite>> = {
  Ed25519: {
    toScalar: (tag, bytes) => littleEndian(hashed('sha512', ED + tag, bytes)),
    toBytes: (tag, bytes) => hashed('sha512', ED + tag, bytes),
    challenge: (bytes) => littleEndian(hashed('sha512', '', bytes)),
    element: short,
    scalar: (bytes) => Uint8Array.from(bytes).reverse(),
    sign: () => 1n,
    signsWhole: true,
    isTaproot: false,
    verify: (signature, message, K) => verify(null, message, publicKeyObject(K.curve, K), signature),
  },
  'BIP-340': {
    toScalar: (tag, bytes) => secp256k1_hasher.hashToScalar(bytes, { DST: TR + tag }),
    toBytes: (tag, bytes) => hashed('sha256', TR + tag, bytes),
    challenge: (bytes) => bytesToBigint(schnorr.utils.taggedHash('BIP0340/challenge', bytes)),
    element: (point) => point.toBytes(),
    scalar: (bytes) => Uint8Array.from(bytes),
    sign: (point) => (point.y & 1n ? -1n : 1n),
    signsWhole: false,
    isTaproot: true,
    verify: (signature, message, K) =>
      signature.length === 64 && schnorr.verify(signature, message, short(K)),
  },
};

export function suiteOf({ name }: Curve): Suite {
  invariant(!isEcdsa(name), `keys on ${name} make no Schnorr signatures`);
  return SUITES[name];
}
