/**
 * P-256: its parameters, and multiplication of its points by secrets. OpenSSL does it in constant time, and in a tenth
 * of the time that BigInt takes.
 *
 * Node.js offers no multiplication of points, only the Diffie–Hellman function, which returns the x-coordinate of the
 * multiple. The x-coordinates of k·P and (k + 1)·P together determine the y-coordinate of k·P (Okeya–Sakurai 2001; here
 * for the Weierstrass form: take the chord through P and k·P, and solve for y(k·P)). This divides by 2·y(P), which is
 * neither 0 nor secret.
 *
 * Multiplying two points by one scalar takes three Diffie–Hellman calls instead of four: see {@link multiplyPairs}.
 */
import { createECDH, type ECDH } from 'node:crypto';
import { normalizeZ } from '@noble/curves/abstract/curve.js';
import { FpInvertBatch } from '@noble/curves/abstract/modular.js';
import { p256 } from '@noble/curves/nist.js';
import { bigintToBytes, bytesToBigint } from '../../core/bytes.js';
import { affineOf } from './decoder.js';
import type { CurveParameters, NoblePoint, PairMultiples } from './parameters.js';
import { quotients } from './quotients.js';

const { Fp } = p256.Point;
const ONE = Uint8Array.of(1);
const { a, b, n: q, p } = p256.Point.CURVE();

/** Making it takes as long as a multiple of G. */
const ecdh = createECDH('prime256v1');

/** The result of `act`. The object of OpenSSL lives on, so the last secret scalar is replaced. */
function withEcdh<T>(act: (ecdh: ECDH) => T): T {
  try {
    return act(ecdh);
  } finally {
    ecdh.setPrivateKey(ONE);
  }
}

function setScalar(ecdh: ECDH, k: bigint): void {
  const scalar = bigintToBytes(k, 32);
  try {
    ecdh.setPrivateKey(scalar);
  } finally {
    scalar.fill(0);
  }
}

/** k·G, for the scalar k that was set. */
const multipleOfBase = (ecdh: ECDH): NoblePoint => p256.Point.fromAffine(affineOf(ecdh.getPublicKey()));

/** x(k·P), for the scalar k that was set and the encoding of P. */
function xOfMultiple(ecdh: ECDH, encoded: Uint8Array): bigint {
  const shared = ecdh.computeSecret(encoded);
  const x = bytesToBigint(shared);
  shared.fill(0);
  return x;
}

/** k_i·G for 0 ≤ k_i < q. */
const baseMultiples = (scalars: readonly bigint[]): NoblePoint[] =>
  withEcdh((ecdh) =>
    scalars.map((k) => {
      if (k === 0n) return p256.Point.ZERO;
      setScalar(ecdh, k);
      return multipleOfBase(ecdh);
    }),
  );

/** k_i·P_i for 0 ≤ k_i < q. All of them share two divisions. */
function multiplyAll(points: readonly NoblePoint[], scalars: readonly bigint[]): NoblePoint[] {
  const affine = normalizeZ(p256.Point, [...points]);
  const inverses = FpInvertBatch(
    Fp,
    affine.map(({ y }) => Fp.add(y, y)),
  );
  return withEcdh((ecdh) => affine.map((P, i) => multiple(ecdh, P, scalars[i]!, inverses[i])));
}

const xsOfMultiples = (points: readonly NoblePoint[], scalars: readonly bigint[]): bigint[] =>
  withEcdh((ecdh) =>
    points.map((P, i) => {
      setScalar(ecdh, scalars[i]!);
      return xOfMultiple(ecdh, P.toBytes(false));
    }),
  );

/** k·P, given the inverse of 2·y(P). */
function multiple(ecdh: ECDH, P: NoblePoint, k: bigint, inverse: bigint | undefined): NoblePoint {
  if (P.is0() || inverse === undefined || k === 0n) return p256.Point.ZERO;
  // k + 1 = q is no private key for OpenSSL.
  if (k === q - 1n) return P.negate();
  const { x } = P.toAffine();
  const encoded = P.toBytes(false);
  setScalar(ecdh, k);
  const x1 = xOfMultiple(ecdh, encoded);
  setScalar(ecdh, k + 1n);
  const x2 = xOfMultiple(ecdh, encoded);
  const difference = x - x1;
  const numerator = 2n * b + (a + x * x1) * (x + x1) - x2 * Fp.create(difference * difference);
  return p256.Point.fromAffine({ x: x1, y: Fp.mul(Fp.create(numerator), inverse) });
}

/**
 * All k_i·G, k_i·P_i and k_i·Q_i for 0 ≤ k_i < q. OpenSSL gives A = k·G and the x-coordinates of S = k·P, T = k·Q and
 * W = k·(P + Q + G) = S + T + A. The y-coordinates of S and T follow from them.
 */
function multiplyPairs(
  Ps: readonly NoblePoint[],
  Qs: readonly NoblePoint[],
  scalars: readonly bigint[],
): PairMultiples<NoblePoint> {
  const affine = (points: readonly NoblePoint[]) => normalizeZ(p256.Point, [...points]);
  const sums = Ps.map((P, i) => P.add(Qs[i]!).add(p256.Point.BASE));
  const [affinePs, affineQs, affineSums] = [affine(Ps), affine(Qs), affine(sums)];
  const triples = affineSums.map((sum, i) => [affinePs[i]!, affineQs[i]!, sum]);
  if (scalars.includes(0n) || !triples.every(isGeneral))
    return [baseMultiples(scalars), multiplyAll(Ps, scalars), multiplyAll(Qs, scalars)];

  const known = withEcdh((ecdh) =>
    scalars.map((k, i) => {
      setScalar(ecdh, k);
      const [x_S, x_T, x_W] = triples[i]!.map((point) => xOfMultiple(ecdh, point.toBytes(false)));
      return { A: multipleOfBase(ecdh), x_S: x_S!, x_T: x_T!, x_W: x_W! };
    }),
  );
  const fractions = known.map(ordinates);
  // The divisors are secret, and the time of a division depends on its divisor. But this divides only by their product.
  const ys = quotients(
    Fp,
    fractions.flatMap(({ numerators }) => numerators),
    fractions.flatMap(({ divisors }) => divisors),
  );
  return [
    known.map(({ A }) => A),
    known.map(({ x_S }, i) => p256.Point.fromAffine({ x: x_S, y: ys[2 * i]! })),
    known.map(({ x_T }, i) => p256.Point.fromAffine({ x: x_T, y: ys[2 * i + 1]! })),
  ];
}

/** Whether none of these points and G is the identity, and no two are equal or opposite. Then this holds for their multiples. */
const isGeneral = (points: readonly NoblePoint[]): boolean =>
  points.every((point) => !point.is0()) &&
  new Set([...points, p256.Point.BASE].map(({ x }) => x)).size === points.length + 1;

interface Known {
  readonly A: NoblePoint;
  readonly x_S: bigint;
  readonly x_T: bigint;
  readonly x_W: bigint;
}

/** y² of the points with this x. */
const squareAt = (x: bigint): bigint => (x * x * x + a * x + b) % p;

/**
 * y(S) and y(T) as fractions, where W = S + T + A.
 *
 * S, T, A and −W add up to the identity, so a parabola y = α + β·x + γ·x² goes through them. Therefore the third divided
 * difference of their y-coordinates is 0. Without its denominators, this is s + t + e + w = 0, where s = ±c·y(S) and c is the
 * product of the differences of the other three x; likewise t, e and w for T, A and −W. Known are e and all four squares.
 * (s + t + e)² = w² gives r = 2·(s·t + s·e + t·e), and the square of r/2 − t·e = s·(t + e) gives
 *
 *     4·t·e·(r + 2·s²) = r² + 4·(t²·e² − s²·(t² + e²)).
 *
 * The divisor is not 0: r + 2·s² = 2·(s + t)·(s + e). If s + t were 0, then e + w, too, so a parabola would also go through
 * S, T, −A and W. Then S + T = A − W = −(S + T), and S and T would be opposite. The same holds for s + e.
 */
function ordinates({ A, x_S, x_T, x_W }: Known) {
  const [ST, SA, SW] = [x_S - x_T, x_S - A.x, x_S - x_W];
  const [TA, TW, AW] = [x_T - A.x, x_T - x_W, A.x - x_W];
  const c_S = (TA * TW * AW) % p;
  const c_T = (-SA * SW * AW) % p;
  const e = (ST * SW * TW * A.y) % p;
  const ss = (c_S * c_S * squareAt(x_S)) % p;
  const tt = (c_T * c_T * squareAt(x_T)) % p;
  const ee = (e * e) % p;
  const ww = ((ST * SA * TA) ** 2n * squareAt(x_W)) % p;
  const r = ww - ss - tt - ee;
  return {
    numerators: [r * r + 4n * (ss * ee - tt * (ss + ee)), r * r + 4n * (tt * ee - ss * (tt + ee))],
    divisors: [4n * c_S * e * (r + 2n * tt), 4n * c_T * e * (r + 2n * ss)],
  };
}

export const P256: CurveParameters = {
  name: 'P-256',
  openSslName: 'prime256v1',
  group: p256.Point,
  hashSuite: { name: 'P256_XMD:SHA-256_SSWU_RO_', Z: -10n, A: a, B: b }, // RFC 9380 §8.2
  multiplyBaseAll: baseMultiples,
  multiplyBasePublic: baseMultiples,
  multiplyAll,
  xsOfMultiples,
  multiplyAllPublic: multiplyAll,
  multiplyPairs,
};
