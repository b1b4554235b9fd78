/** Keys in PEM, which OpenSSL and others read. A key on BIP-340 has the files of a key on secp256k1. */
import { createPrivateKey, createPublicKey, type KeyObject, type webcrypto } from 'node:crypto';
import { base64urlnopad } from '@scure/base';
import { Secret } from '../../../core/bytes.js';
import { invariant, MpcError } from '../../../core/errors.js';
import { validatedKey } from '../../../core/validated-key.js';
import { type Curve, curveByName, type Point } from './curve.js';
import { CURVE_NAMES, type CurveName } from './names.js';
import { compressed } from './public-key.js';

/** The name that OpenSSL and JSON Web Keys have for the group of a curve. */
export const groupNameOf = (name: CurveName): CurveName => (name === 'BIP-340' ? 'secp256k1' : name);

export function publicKeyObject({ name }: Curve, X: Point): KeyObject {
  const encoded = Buffer.from(X.toUncompressed());
  const key =
    name === 'Ed25519'
      ? { kty: 'OKP', x: encoded.toString('base64url') }
      : { kty: 'EC', x: encoded.toString('base64url', 1, 33), y: encoded.toString('base64url', 33) };
  return createPublicKey({ key: { ...key, crv: groupNameOf(name) }, format: 'jwk' });
}

export const publicKeyPem = (curve: Curve, X: Point): string =>
  publicKeyObject(curve, X).export({ type: 'spki', format: 'pem' }) as string;

/**
 * `x`, 32 bytes, as PEM of its PKCS #8 without a passphrase: the bytes of the file. The caller disposes them.
 */
export function privateKeyPem(curve: Curve, x: Secret): Secret {
  invariant(curve.name !== 'Ed25519', 'PKCS #8 would take the scalar for a seed, which is another key');
  const publicKey = publicKeyObject(curve, curve.multiplyBase(x.toBigint()));
  // `Buffer.from` would leave the key in Node's shared buffer pool.
  const d = base64urlnopad.encode(x.bytes);
  const key = createPrivateKey({ key: { ...publicKey.export({ format: 'jwk' }), d }, format: 'jwk' });
  return Secret.own(new TextEncoder().encode(key.export({ type: 'pkcs8', format: 'pem' }) as string));
}

/**
 * The key in a PEM public key. Throws `FILE` unless it is a public key on a curve that ecdsa-mpc supports.
 */
export function publicKeyFromPem(pem: string): { curve: Curve; point: Point } {
  const { crv, x = '', y } = readPublicKey(pem) ?? {};
  const name = CURVE_NAMES.find((each) => each === crv);
  const hint = 'give the file that begins with -----BEGIN PUBLIC KEY-----';
  if (name === undefined)
    throw new MpcError('FILE', 'not a PEM public key on P-256 or secp256k1 or Ed25519', { hint });
  const curve = curveByName(name);
  const bytesOf = (text: string): Buffer => Buffer.from(text, 'base64url');
  const point = curve.point(
    compressed(y === undefined ? bytesOf(x) : Uint8Array.of(4, ...bytesOf(x), ...bytesOf(y))),
  );
  if (point === undefined)
    throw new MpcError('FILE', `the public key is not in the group of ${name}`, { hint });
  return { curve, point };
}

/**
 * Returns undefined if `pem` is not a public key. A private key is rejected too, because `createPublicKey`
 * would silently take its public half.
 */
function readPublicKey(pem: string): webcrypto.JsonWebKey | undefined {
  if (!/^\s*-----BEGIN PUBLIC KEY-----/.test(pem)) return undefined;
  try {
    return validatedKey(createPublicKey(pem)).export({ format: 'jwk' });
  } catch {
    return undefined;
  }
}
