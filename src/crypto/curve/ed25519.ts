/**
 * The subgroup of prime order of edwards25519 (RFC 8032). The curve has eight times as many points, and none of the others
 * decodes: a dealer could otherwise pass all checks of a key generation with a key outside the group.
 *
 * In messages, files and hashes a point is 0xED and then the 32 bytes of RFC 8032, as long as a point of the other curves.
 * OpenSSL multiplies on this curve by hashed seeds only. So noble multiplies by secrets, which it blinds.
 */
import { createPrivateKey, createPublicKey, diffieHellman, type KeyObject } from 'node:crypto';
import { mulAddUnsafe, normalizeZ } from '@noble/curves/abstract/curve.js';
import type { EdwardsPoint } from '@noble/curves/abstract/edwards.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import { bigintToBytes, concatBytes, fromHex } from '../../core/bytes.js';
import type { Group } from './group.js';
import { ED25519_PREFIX } from './public-key.js';

const group = ed25519.Point;

const multiply = (point: EdwardsPoint, k: bigint): EdwardsPoint =>
  k === 0n ? group.ZERO : point.multiply(k);

const littleEndian = (value: bigint): Buffer => Buffer.from(bigintToBytes(value, 32).reverse());

/** What stands before the 32 bytes of a private key (RFC 8410 §7). */
const PKCS8_OF_X25519 = fromHex('302e020100300506032b656e04220420')!;

/** The key of X25519 with the scalar 5q − 1, which clamping leaves as it is: a multiple of 8 between 2^254 and 2^255. */
let projection: KeyObject | undefined;

/**
 * Whether q·P is the identity, for a P other than the identity. OpenSSL finds that several times faster than BigInt.
 *
 * Write P = P' + T, with P' in the subgroup and 8·T = 0. Then (5q − 1)·P = −P'. X25519 gives the coordinate u = (1 + y)/(1 − y)
 * of that multiple, which only P' and −P' have. So it equals the u of P exactly if P is in the subgroup. For P' = 0 OpenSSL throws.
 */
function isInSubgroup({ y }: EdwardsPoint): boolean {
  const { Fp, Fn } = group;
  const u = littleEndian(Fp.div(Fp.add(1n, y), Fp.sub(1n, y)));
  projection ??= createPrivateKey({
    key: Buffer.concat([PKCS8_OF_X25519, littleEndian(5n * Fn.ORDER - 1n)]),
    format: 'der',
    type: 'pkcs8',
  });
  const publicKey = createPublicKey({
    key: { kty: 'OKP', crv: 'X25519', x: u.toString('base64url') },
    format: 'jwk',
  });
  return diffieHellman({ privateKey: projection, publicKey }).equals(u);
}

export const ED25519: Group = {
  name: 'Ed25519',
  group,
  encode: (point: EdwardsPoint) => concatBytes(Uint8Array.of(ED25519_PREFIX), point.toBytes()),
  encodeForUsers: (point: EdwardsPoint) => point.toBytes(),
  decode(bytes) {
    // Without ZIP-215, noble takes canonical encodings only.
    const point = group.fromBytes(bytes.subarray(1), false);
    if (bytes[0] !== ED25519_PREFIX || point.is0() || !isInSubgroup(point))
      throw new RangeError('not a point of the group');
    return point;
  },
  normalize: (points: EdwardsPoint[]) => normalizeZ(group, points),
  multiplyBase: (k) => multiply(group.BASE, k),
  multiplyBaseAll: (scalars) => scalars.map((k) => multiply(group.BASE, k)),
  multiplyBasePublic: (scalars) => scalars.map((k) => group.BASE.multiplyUnsafe(k)),
  multiplyAll: (points: readonly EdwardsPoint[], scalars) => points.map((P, i) => multiply(P, scalars[i]!)),
  multiplyAllPublic: (points, scalars) => points.map((P, i) => P.multiplyUnsafe(scalars[i]!)),
  sumOfMultiples: (points: EdwardsPoint[], scalars: bigint[]) => mulAddUnsafe(group, points, scalars),
};
