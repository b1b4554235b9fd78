/**
 * Public arithmetic on edwards25519 by OpenSSL's X25519 (RFC 7748), which is several times faster than
 * BigInt.
 *
 * X25519 knows a point by u = (1 + y)/(1 − y), which P and −P have in common. It takes only *clamped*
 * scalars: multiples of 8 between 2^254 and 2^255.
 */
import { createPrivateKey, createPublicKey, diffieHellman, type KeyObject } from 'node:crypto';
import type { EdwardsPoint } from '@noble/curves/abstract/edwards.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import { bigintToBytes, bytesToBigint, fromHex } from '../../core/bytes.js';

const { Point } = ed25519;
const { Fp, Fn } = Point;
const { d } = Point.CURVE();

const littleEndian = (value: bigint): Buffer => Buffer.from(bigintToBytes(value, 32).reverse());

const uOf = (y: bigint): bigint => Fp.div(Fp.add(1n, y), Fp.sub(1n, y));

const pointKey = (u: bigint): KeyObject =>
  createPublicKey({
    key: { kty: 'OKP', crv: 'X25519', x: littleEndian(u).toString('base64url') },
    format: 'jwk',
  });

/** The u of a multiple. Throws for the identity. */
const ladder = (privateKey: KeyObject, publicKey: KeyObject): bigint =>
  bytesToBigint(diffieHellman({ privateKey, publicKey }).reverse());

/** The PKCS #8 prefix that precedes the 32 bytes of a private key (RFC 8410 §7). */
const PKCS8_OF_X25519 = fromHex('302e020100300506032b656e04220420')!;

/** The key with the clamped scalar 5q − 1. */
let projection: KeyObject | undefined;

/**
 * Whether q·P is the identity, for a P other than the identity.
 *
 * Write P = P' + T, with P' in the subgroup and 8·T = 0. Then (5q − 1)·P = −P', whose u only P' and −P' have.
 * So it equals the u of P exactly if P is in the subgroup. For P' = 0 OpenSSL throws.
 */
export function isInSubgroup({ y }: EdwardsPoint): boolean {
  projection ??= createPrivateKey({
    key: Buffer.concat([PKCS8_OF_X25519, littleEndian(5n * Fn.ORDER - 1n)]),
    format: 'der',
    type: 'pkcs8',
  });
  const u = uOf(y);
  return ladder(projection, pointKey(u)) === u;
}

const EIGHTH = Fn.inv(8n);

/** The key of a clamped scalar that is k or −k modulo q. One k in 2^126 has none. */
function scalarKey(k: bigint): KeyObject | undefined {
  const eighth = Fn.mul(k, EIGHTH);
  const clamped = [8n * eighth, 8n * Fn.neg(eighth)].find((each) => each >> 254n === 1n);
  if (clamped === undefined) return undefined;
  // OpenSSL reads PKCS #8 more slowly than it multiplies. Node.js wants the field x, and ignores it.
  const key = { kty: 'OKP', crv: 'X25519', d: littleEndian(clamped).toString('base64url'), x: '' };
  return createPrivateKey({ key, format: 'jwk' });
}

/** k·P for a public k, and a P of the subgroup. */
export function publicMultiple(P: EdwardsPoint, k: bigint): EdwardsPoint {
  try {
    return byLadders(P, k) ?? P.multiplyUnsafe(k);
  } catch {
    // The identity has no u, and a version of Node.js may refuse a key without its x.
    return P.multiplyUnsafe(k);
  }
}

/**
 * The ladder gives y_1 = a/b of k·P and y_2 = c/e of k·P + P. The law of addition, y_2 = (y_1·y + x_1·x)/(1 −
 * d·x_1·x·y_1·y), then has one unknown: x_1 = (y_2 − y_1·y)/(x·(1 + d·y·y_1·y_2)). Returns undefined if this
 * method fails.
 */
function byLadders(P: EdwardsPoint, k: bigint): EdwardsPoint | undefined {
  const [first, second] = [scalarKey(k), scalarKey(k + 1n)];
  if (first === undefined || second === undefined) return undefined;
  const { x, y } = P.toAffine();
  const base = pointKey(uOf(y));
  const [u_1, u_2] = [ladder(first, base), ladder(second, base)];
  const [a, b, c, e] = [u_1 - 1n, u_1 + 1n, u_2 - 1n, u_2 + 1n];
  const above = Fp.create(c * b - a * e * y);
  const below = Fp.mul(x, b * e + d * y * a * c);
  const Z = Fp.mul(below, b);
  return Z === 0n ? undefined : new Point(Fp.mul(above, b), Fp.mul(a, below), Z, Fp.mul(above, a));
}
