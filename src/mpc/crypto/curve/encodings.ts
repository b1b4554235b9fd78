/**
 * The points of each curve, and their encodings.
 *
 * Weierstrass curves have the encodings of SEC 1. Ed25519 is the subgroup of prime order of edwards25519 (RFC
 * 8032). In messages, files and hashes its points are 0xED and then the 32 bytes of RFC 8032, as long as
 * those of the other curves.
 */
import type { IField } from '@noble/curves/abstract/modular.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bigintToBytes, concatBytes, viewOf } from '../../../core/bytes.js';
import { NUMBER_BYTES } from '../kernel/formula.js';
import { writeNumber } from '../kernel/numbers.js';
import type { Affine } from '../kernel/points.js';
import type { GroupPoint } from './group.js';
import type { CurveName } from './names.js';
import { ED25519_PREFIX } from './public-key.js';

/** noble's class of the points of a curve. */
export interface PointClass {
  readonly BASE: GroupPoint;
  readonly ZERO: GroupPoint;
  readonly Fp: IField<bigint>;
  readonly Fn: IField<bigint>;
  fromAffine(point: Affine): GroupPoint;
}

/** The identity has no encoding. */
export interface Encoding {
  readonly points: PointClass;
  /** 33 bytes. */
  compressed(point: Affine): Uint8Array;
  /** The form in which users get a public key. */
  forUsers(point: Affine): Uint8Array;
}

/** A shared point of Diffie–Hellman is secret, so no second copy is made. */
function sec1(prefix: number, ...coordinates: readonly bigint[]): Uint8Array {
  const bytes = new Uint8Array(1 + NUMBER_BYTES * coordinates.length);
  bytes[0] = prefix;
  for (const [k, coordinate] of coordinates.entries())
    writeNumber(viewOf(bytes), 1 + NUMBER_BYTES * k, coordinate);
  return bytes;
}

const weierstrass = (points: PointClass): Encoding => ({
  points,
  compressed: ({ x, y }) => sec1(2 + Number(y & 1n), x),
  forUsers: ({ x, y }) => sec1(4, x, y),
});

const rfc8032 = ({ x, y }: Affine): Uint8Array => bigintToBytes(y | ((x & 1n) << 255n), 32).reverse();

export const ENCODINGS: Readonly<Record<CurveName, Encoding>> = {
  'P-256': weierstrass(p256.Point),
  secp256k1: weierstrass(secp256k1.Point),
  Ed25519: {
    points: ed25519.Point,
    compressed: (point) => concatBytes(Uint8Array.of(ED25519_PREFIX), rfc8032(point)),
    forUsers: rfc8032,
  },
  'BIP-340': weierstrass(secp256k1.Point),
};
