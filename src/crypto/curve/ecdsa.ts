/**
 * What surrounds the threshold protocol in ECDSA (FIPS 186-5 §6): signatures in the forms that applications expect, and
 * keys in PEM.
 *
 * (r, s) and (r, q − s) are both valid under the same key. Only the signature with the smaller s is ever made, because
 * many verifiers refuse the other.
 */
import { createPrivateKey, createPublicKey, type JsonWebKey } from 'node:crypto';
import { DER } from '@noble/curves/abstract/weierstrass.js';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bigintToBytes, concatBytes, fromHex, Secret } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import { soundKey } from '../../core/sound-key.js';
import { type Curve, curveByName, type Point, SCALAR_BYTES } from './curve.js';
import { CURVE_NAMES } from './parameters.js';

/** An ECDSA signature with the smaller of its two possible s. */
export class Signature {
  /** `recovery` identifies the nonce point R: bit 0 says whether its y is odd, bit 1 whether its x ≥ q (SEC 1 §4.1.6). */
  constructor(
    readonly r: bigint,
    readonly s: bigint,
    readonly recovery: number,
  ) {}

  /** The signature with nonce point `R` and either of the two s, in (0, q). */
  static of(curve: Curve, R: Point, s: bigint): Signature {
    const r = curve.mod(R.x);
    invariant(r > 0n && s > 0n, 'r and s of a signature are positive');
    const parity = Number(R.y & 1n);
    const isLow = s <= curve.q / 2n;
    const recovery = (isLow ? parity : 1 - parity) + (R.x >= curve.q ? 2 : 0);
    return new Signature(r, isLow ? s : curve.q - s, recovery);
  }

  /** DER of Ecdsa-Sig-Value (RFC 3279 §2.2.3). */
  get der(): Uint8Array {
    return fromHex(DER.hexFromSig(this))!;
  }

  /** r ‖ s, 64 bytes, the form of JWS, SSH and wallets. */
  get compact(): Uint8Array {
    return concatBytes(bigintToBytes(this.r, SCALAR_BYTES), bigintToBytes(this.s, SCALAR_BYTES));
  }

  /** r ‖ s ‖ v with v = 27 + recovery, 65 bytes, the form of `eth_sign`. */
  get ethereum(): Uint8Array {
    return concatBytes(this.compact, Uint8Array.of(27 + this.recovery));
  }
}

/** Whether `der` is a signature of `digest` (32 bytes) under `X`, also with the larger s. */
export const isSignature = ({ name }: Curve, X: Point, digest: Uint8Array, der: Uint8Array): boolean =>
  (name === 'P-256' ? p256 : secp256k1).verify(der, digest, X.toBytes(), {
    prehash: false,
    lowS: false,
    format: 'der',
  });

/** `X` as PEM of its SubjectPublicKeyInfo, which OpenSSL and others read. */
export function publicKeyPem(curve: Curve, X: Point): string {
  const encoded = Buffer.from(X.toUncompressed());
  const x = encoded.toString('base64url', 1, 33);
  const y = encoded.toString('base64url', 33);
  const key = createPublicKey({ key: { kty: 'EC', crv: curve.name, x, y }, format: 'jwk' });
  return key.export({ type: 'spki', format: 'pem' }) as string;
}

/** `x`, 32 bytes, as PEM of its PKCS #8 without a passphrase: the bytes of the file. The caller disposes them. */
export function privateKeyPem(curve: Curve, x: Secret): Secret {
  const publicKey = createPublicKey(publicKeyPem(curve, curve.multiplyBase(x.toBigint())));
  const d = Buffer.from(x.bytes).toString('base64url');
  const key = createPrivateKey({ key: { ...publicKey.export({ format: 'jwk' }), d }, format: 'jwk' });
  return Secret.own(new TextEncoder().encode(key.export({ type: 'pkcs8', format: 'pem' }) as string));
}

/** The key in a PEM public key. Throws `FILE` unless it is one on a curve of this program. */
export function publicKeyFromPem(pem: string): { curve: Curve; point: Point } {
  const { crv, x = '', y = '' } = readPublicKey(pem) ?? {};
  const name = CURVE_NAMES.find((each) => each === crv);
  if (name === undefined) {
    throw new MpcError('FILE', `not a PEM public key on ${CURVE_NAMES.join(' or ')}`, {
      hint: 'give the file that begins with -----BEGIN PUBLIC KEY-----',
    });
  }
  const curve = curveByName(name);
  const sign = Buffer.from(y, 'base64url').at(-1)! % 2 === 0 ? 2 : 3;
  const point = curve.point(Uint8Array.of(sign, ...Buffer.from(x, 'base64url')));
  invariant(point !== undefined, 'OpenSSL accepted a point that is not on the curve');
  return { curve, point };
}

/** `undefined` also for a private key: `createPublicKey` would silently take its public half. */
function readPublicKey(pem: string): JsonWebKey | undefined {
  if (!/^\s*-----BEGIN PUBLIC KEY-----/.test(pem)) return undefined;
  try {
    return soundKey(createPublicKey(pem)).export({ format: 'jwk' });
  } catch {
    return undefined;
  }
}
