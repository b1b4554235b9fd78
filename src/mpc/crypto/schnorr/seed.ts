/**
 * Converts Ed25519 private keys from the forms in which other software stores them. ecdsa-mpc shares the
 * scalar, and has no seed.
 */
import { createHash } from 'node:crypto';
import { Secret } from '../../../core/bytes.js';
import { curveByName, SCALAR_BYTES } from '../curve/curve.js';

/** The scalar of a seed (RFC 8032 §5.1.5) mod q, big-endian. The caller disposes both. */
export function scalarOfSeed(seed: Uint8Array): Secret {
  using hashed = Secret.own(createHash('sha512').update(seed).digest());
  const { bytes } = hashed;
  bytes[0]! &= 248;
  bytes[31] = (bytes[31]! & 127) | 64;
  return reducedScalar(bytes.subarray(0, SCALAR_BYTES));
}

/**
 * Reduces a little-endian scalar mod q, and returns it big-endian. Other software stores the scalar as it is
 * derived from the seed, and that value is above q.
 */
export function reducedScalar(littleEndian: Uint8Array): Secret {
  using turned = Secret.own(Uint8Array.from(littleEndian).reverse());
  return Secret.fromBigint(curveByName('Ed25519').mod(turned.toBigint()), SCALAR_BYTES);
}
