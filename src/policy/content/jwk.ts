/**
 * Exports a public key as a JSON Web Key (RFC 7517, and RFC 8037 for Ed25519), for applications that verify
 * JWTs.
 */
import { MpcError } from '../../core/errors.js';
import type { CurveName } from '../../mpc/crypto/curve/curve.js';
import { sha256 } from './message-type.js';

export interface Jwk {
  readonly kty: 'EC' | 'OKP';
  readonly crv: CurveName;
  readonly x: string;
  readonly y?: string;
  /** The thumbprint of RFC 7638, which anybody can compute from the public key. */
  readonly kid: string;
  readonly alg: string;
  readonly use: 'sig';
}

/**
 * The JWT algorithms for each curve, with the usual one first. Ed25519 has two, because RFC 9864 adds a
 * second name for EdDSA on that curve.
 */
export const ALGORITHMS: Readonly<Record<CurveName, readonly string[]>> = {
  'P-256': ['ES256'],
  secp256k1: ['ES256K'],
  Ed25519: ['EdDSA', 'Ed25519'],
  'BIP-340': [],
};

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');

/**
 * Returns the JWK of a public key. `point` is the uncompressed SEC 1 point, or the 32 bytes of an Ed25519
 * key. Throws `USAGE` if the curve has no JWT algorithm.
 */
export function jwkOf(crv: CurveName, point: Uint8Array): Jwk {
  const [alg] = ALGORITHMS[crv];
  if (alg === undefined)
    throw new MpcError('USAGE', `JSON Web Keys know no keys on ${crv}`, {
      hint: 'use a key on P-256 or Ed25519',
    });
  const [kty, coordinates] =
    crv === 'Ed25519'
      ? (['OKP', { x: base64url(point) }] as const)
      : (['EC', { x: base64url(point.subarray(1, 33)), y: base64url(point.subarray(33)) }] as const);
  const kid = base64url(sha256(Buffer.from(JSON.stringify({ crv, kty, ...coordinates }))));
  return { kty, crv, ...coordinates, kid, alg, use: 'sig' };
}
