/** A public key as a JSON Web Key (RFC 7517), for those who verify tokens. */
import type { CurveName } from '../crypto/curve/curve.js';
import { sha256 } from './kind.js';

export interface Jwk {
  readonly kty: 'EC';
  readonly crv: CurveName;
  readonly x: string;
  readonly y: string;
  /** The thumbprint of RFC 7638, which anybody can compute from the public key. */
  readonly kid: string;
  readonly alg: string;
  readonly use: 'sig';
}

export const ALGORITHMS = { 'P-256': 'ES256', secp256k1: 'ES256K' } satisfies Record<CurveName, string>;

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');

/** `point` is SEC 1 uncompressed. */
export function jwkOf(crv: CurveName, point: Uint8Array): Jwk {
  const [x, y] = [base64url(point.subarray(1, 33)), base64url(point.subarray(33))];
  const kid = base64url(sha256(Buffer.from(JSON.stringify({ crv, kty: 'EC', x, y }))));
  return { kty: 'EC', crv, x, y, kid, alg: ALGORITHMS[crv], use: 'sig' };
}
