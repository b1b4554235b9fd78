/**
 * The groups that compute in the kernel (mpc/crypto/kernel). Each part of it is generated at its first use.
 */
import { ed25519 } from '@noble/curves/ed25519.js';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bigintToBytes, bytesToBigint } from '../../../core/bytes.js';
import { once } from '../../../core/memoized.js';
import { edwards } from '../kernel/edwards.js';
import { NUMBER_BYTES } from '../kernel/formula.js';
import type { MapSuite } from '../kernel/map-to-curve.js';
import { type KernelCurve, PointKernel } from '../kernel/points.js';
import { kernelVectors } from '../kernel/vectors.js';
import { weierstrass } from '../kernel/weierstrass.js';
import type { PointClass } from './encodings.js';
import type { Group, GroupPoint } from './group.js';
import { P256_MAP, SECP256K1_MAP } from './map-suites.js';
import type { CurveName } from './names.js';
import { ED25519_PREFIX } from './public-key.js';
import { SECP256K1_ENDOMORPHISM } from './secp256k1-endomorphism.js';

type Formulas = Pick<KernelCurve, 'shape' | 'endomorphism'>;

function kernelOf({ Fp, Fn, BASE, ZERO }: PointClass, formulas: Formulas): () => PointKernel {
  return once(() => new PointKernel({ ...formulas, p: Fp.ORDER, q: Fn.ORDER, G: BASE, identity: ZERO }));
}

const bytesOf = (k: bigint): Uint8Array => bigintToBytes(k, NUMBER_BYTES);

function arithmeticOf({ Fn, fromAffine }: PointClass, kernel: () => PointKernel): Omit<Group, 'decode'> {
  const vectors = once(() => kernelVectors(Fn.ORDER));
  return {
    sums: (sums) => kernel().sums(sums).map(fromAffine),
    multiplesOf: (P, scalars, secrecy) =>
      (secrecy === 'public'
        ? kernel().publicMultiplesOf(P, scalars.map(bytesOf))
        : kernel().multiplesOf(P, scalars)
      ).map(fromAffine),
    agreements: (P, scalars, secrecy) =>
      secrecy === 'public' ? kernel().publicAgreements(P, scalars) : kernel().agreements(P, scalars),
    withVectors: (work) => vectors()(work),
  };
}

/** `root` or its opposite, whichever has this lowest bit. */
const withParity = (root: bigint, parity: bigint, p: bigint): bigint =>
  (root & 1n) === parity ? root : p - root;

function weierstrassGroup(
  { Point }: typeof p256,
  a: number,
  suite: MapSuite,
  faster: Pick<Formulas, 'endomorphism'> = {},
): Group {
  const { b, p } = Point.CURVE();
  const kernel = kernelOf(Point, { shape: weierstrass(a, b, suite), ...faster });
  return {
    ...arithmeticOf(Point, kernel),
    hash: (inputs) => kernel().hash(inputs).map(Point.fromAffine),
    // SEC 1 §2.3.4. Every point of the curve is in the group, and none has y = 0.
    decode(bytes): GroupPoint | undefined {
      const x = bytesToBigint(bytes.subarray(1));
      if ((bytes[0] !== 2 && bytes[0] !== 3) || x >= p) return undefined;
      const y = kernel().lift(x);
      return y === undefined ? undefined : Point.fromAffine({ x, y: withParity(y, BigInt(bytes[0] & 1), p) });
    },
  };
}

function ed25519Group(): Group {
  const { Point } = ed25519;
  const { d, p } = Point.CURVE();
  const kernel = kernelOf(Point, { shape: edwards(d) });
  return {
    ...arithmeticOf(Point, kernel),
    // RFC 8032 §5.1.3. No point that the kernel accepts has x = 0.
    decode(bytes): GroupPoint | undefined {
      const encoded = bytesToBigint(Uint8Array.from(bytes.subarray(1)).reverse());
      const y = BigInt.asUintN(255, encoded);
      if (bytes[0] !== ED25519_PREFIX || y >= p) return undefined;
      const x = kernel().lift(y);
      return x === undefined ? undefined : Point.fromAffine({ x: withParity(x, encoded >> 255n, p), y });
    },
  };
}

const SECP256K1 = weierstrassGroup(secp256k1, 0, SECP256K1_MAP, { endomorphism: SECP256K1_ENDOMORPHISM });

export const KERNEL_GROUPS: Readonly<Record<CurveName, Group>> = {
  'P-256': weierstrassGroup(p256, -3, P256_MAP),
  secp256k1: SECP256K1,
  Ed25519: ed25519Group(),
  'BIP-340': SECP256K1,
};
