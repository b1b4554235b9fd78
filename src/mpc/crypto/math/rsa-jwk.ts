/** Private RSA keys in the form that OpenSSL imports. */
import type { webcrypto } from 'node:crypto';
import { bigintToBytes } from '../../../core/bytes.js';
import { modPow } from './modpow.js';

function base64url(value: bigint): string {
  const bytes = bigintToBytes(value);
  const text = Buffer.from(bytes.buffer).toString('base64url');
  bytes.fill(0);
  return text;
}

/** The private key with modulus p₁p₂, public exponent `e` and private exponent `d` (RFC 7518 §6.3). */
export const rsaJwk = (p1: bigint, p2: bigint, e: bigint, d: bigint): webcrypto.JsonWebKey => ({
  kty: 'RSA',
  n: base64url(p1 * p2),
  e: base64url(e),
  d: base64url(d),
  p: base64url(p1),
  q: base64url(p2),
  dp: base64url(d % (p1 - 1n)),
  dq: base64url(d % (p2 - 1n)),
  // The inverse of p₂ by Fermat's little theorem, because `modInverse` takes time that depends on the primes.
  qi: base64url(modPow(p2, p1 - 2n, p1)),
});
