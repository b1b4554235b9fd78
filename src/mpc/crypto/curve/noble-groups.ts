/**
 * The groups in pure TypeScript, by @noble/curves, whose BigInts are not constant-time. They serve the
 * arithmetic `typescript`, and runtimes without WebAssembly.
 */
import { FpInvertBatch } from '@noble/curves/abstract/modular.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import { p256, p256_hasher } from '@noble/curves/nist.js';
import { secp256k1, secp256k1_hasher } from '@noble/curves/secp256k1.js';
import { bigintToBytes, bytesToBigint } from '../../../core/bytes.js';
import { once } from '../../../core/memoized.js';
import { NUMBER_BYTES, WIDE_BYTES } from '../kernel/formula.js';
import { affineMultiples } from './affine-multiples.js';
import { bigintVectors } from './bigint-vectors.js';
import type { PointClass } from './encodings.js';
import type { Group, GroupPoint, Secrecy } from './group.js';
import type { CurveName } from './names.js';
import { ED25519_PREFIX } from './public-key.js';

interface NoblePoint extends GroupPoint {
  /** Blinds the scalar, which must not be 0. */
  multiply(k: bigint): GroupPoint;
  /** Makes the point keep a table with windows of so many bits. */
  precompute(bits: number): GroupPoint;
}

const WINDOW_BITS = 6;

/** From so many multiples of one point on, affine-multiples.ts is faster than noble. */
const MANY = 16;

/** The same points with Z = 1, except for the identity. They share one inversion. */
function normalized({ Fp, ZERO, fromAffine }: PointClass, points: readonly GroupPoint[]): GroupPoint[] {
  const inverses = FpInvertBatch(
    Fp,
    points.map(({ Z }) => Z),
  );
  return points.map((P, i) =>
    P.is0() ? ZERO : fromAffine({ x: Fp.mul(P.X, inverses[i]!), y: Fp.mul(P.Y, inverses[i]!) }),
  );
}

/** `parse` throws for what is not a point of the group. */
function groupOf(points: PointClass, parse: (bytes: Uint8Array) => GroupPoint | undefined): Group {
  const { BASE, ZERO, Fn } = points;
  const multiple = (P: GroupPoint, k: bigint, secrecy: Secrecy): GroupPoint =>
    secrecy === 'public' || k === 0n ? P.multiplyUnsafe(k) : (P as NoblePoint).multiply(k);
  return {
    sums(sums, secrecy) {
      const results = sums.map(({ ofBase, multiples = [], points = [] }) => {
        const all = ofBase === undefined ? multiples : [[BASE, ofBase] as const, ...multiples];
        const [first = ZERO, ...others] = [...all.map(([P, k]) => multiple(P, k, secrecy)), ...points];
        return others.reduce((sum, P) => sum.add(P), first);
      });
      return normalized(points, results);
    },
    multiplesOf(P, scalars) {
      // The table belongs to a copy, and goes with it.
      const copy = (P.add(ZERO) as NoblePoint).precompute(WINDOW_BITS);
      return normalized(
        points,
        scalars.map((k) => multiple(copy, k, 'secret')),
      );
    },
    agreements(P, scalars) {
      return this.multiplesOf(P, scalars.map(bytesToBigint)).map(({ x }) => bigintToBytes(x, NUMBER_BYTES));
    },
    decode(bytes) {
      try {
        return parse(bytes);
      } catch {
        return undefined;
      }
    },
    withVectors: bigintVectors(Fn.ORDER),
  };
}

function weierstrass({ Point }: typeof p256, hasher: typeof p256_hasher): Group {
  // noble's types expect the element of an extension field here, but a prime field takes the number.
  function map(bytes: Uint8Array): GroupPoint {
    const { x, y } = hasher.mapToCurve(Point.Fp.create(bytesToBigint(bytes)) as unknown as bigint[]);
    return Point.fromAffine({ x, y });
  }
  const group = groupOf(Point, (bytes) => Point.fromBytes(bytes));
  const baseMultiples = once(() => affineMultiples(Point, Point.BASE));
  return {
    ...group,
    multiplesOf(P, scalars) {
      if (scalars.length < MANY || P.is0()) return group.multiplesOf(P, scalars);
      const multiples = P === Point.BASE ? baseMultiples() : affineMultiples(Point, P);
      return multiples(scalars) ?? group.multiplesOf(P, scalars);
    },
    hash: (inputs) =>
      normalized(
        Point,
        inputs.map((uniform) => map(uniform.subarray(0, WIDE_BYTES)).add(map(uniform.subarray(WIDE_BYTES)))),
      ),
  };
}

/**
 * The curve has eight times as many points as the group, and none of the others decodes: a dealer could
 * otherwise pass all checks of a key generation with a key outside the group.
 */
function parseEd25519(bytes: Uint8Array): GroupPoint | undefined {
  // Without ZIP-215, noble takes canonical encodings only.
  const point = ed25519.Point.fromBytes(bytes.subarray(1), false);
  return bytes[0] === ED25519_PREFIX && !point.is0() && point.isTorsionFree() ? point : undefined;
}

const SECP256K1 = weierstrass(secp256k1, secp256k1_hasher);

export const NOBLE_GROUPS: Readonly<Record<CurveName, Group>> = {
  'P-256': weierstrass(p256, p256_hasher),
  secp256k1: SECP256K1,
  Ed25519: groupOf(ed25519.Point, parseEd25519),
  'BIP-340': SECP256K1,
};
