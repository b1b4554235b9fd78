/** A public key as a JSON Web Key (RFC 7517; RFC 8037 for Ed25519), for those who verify tokens. */
import { MpcError } from '../core/errors.js';
import type { CurveName } from '../crypto/curve/curve.js';
import { sha256 } from './kind.js';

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

/** The algorithms of tokens that a key signs, the usual one first. RFC 9864 has given EdDSA on Ed25519 a second name. */
export const ALGORITHMS: Readonly<Record<CurveName, readonly string[]>> = {
  'P-256': ['ES256'],
  secp256k1: ['ES256K'],
  Ed25519: ['EdDSA', 'Ed25519'],
  'BIP-340': [],
};

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');

/** `point` is the public key as users get it. Throws `USAGE` for a key that signs no tokens. */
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
