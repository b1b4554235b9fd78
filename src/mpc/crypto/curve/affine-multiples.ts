/**
 * Many multiples of one point on a Weierstrass curve, for noble-groups.ts. Backups and base transfers need
 * hundreds, and get them several times as fast as one by one. **This is not constant time:** it computes with
 * BigInt, and the digits of a scalar choose the table entries that are read.
 *
 * All multiples are summed side by side in affine coordinates, where the sums of one step share a division.
 * A scalar is written with odd digits only, so each takes the same number of steps, and none adds the
 * identity.
 */
import { FpInvertBatch } from '@noble/curves/abstract/modular.js';
import { bigintToBytes } from '../../../core/bytes.js';
import type { Affine } from '../kernel/points.js';
import type { PointClass } from './encodings.js';
import type { GroupPoint } from './group.js';

/** A scalar has 32 digits to the base 256. Each is odd, and in −255 … 255. */
const PLACES = 32;
const ODD_DIGITS = 128;

/**
 * P_i + Q_i for all i, by the chord rule. `undefined` if some P_i = ±Q_i, where that rule fails. Coordinates
 * may be negative, and are below p in magnitude.
 */
function sumsOf({ Fp }: PointClass, Ps: readonly Affine[], Qs: readonly Affine[]): Affine[] | undefined {
  const p = Fp.ORDER;
  const runs = Ps.map((P, i) => Fp.create(Qs[i]!.x - P.x));
  if (runs.includes(0n)) return undefined;
  return FpInvertBatch(Fp, runs).map((inverse, i) => {
    const P = Ps[i]!;
    const Q = Qs[i]!;
    const slope = ((Q.y - P.y) * inverse!) % p;
    const x = (slope * slope - P.x - Q.x) % p;
    return { x, y: (slope * (P.x - x) - P.y) % p };
  });
}

/**
 * The entry [b][place] is (2b − 255)·256^place·P. No sum fails, because the group has a large prime order.
 */
function tableOf(points: PointClass, P: GroupPoint): Affine[][] {
  const doubles = [P];
  while (doubles.length < 8 * PLACES) doubles.push(doubles.at(-1)!.add(doubles.at(-1)!));
  const atBit = (bit: number): Affine[] =>
    doubles.filter((_, k) => k % 8 === bit).map(({ x, y }) => ({ x, y }));
  const twice = atBit(1);
  const positive = [atBit(0)];
  while (positive.length < ODD_DIGITS) positive.push(sumsOf(points, positive.at(-1)!, twice)!);
  const negative = positive.map((row) => row.map(({ x, y }) => ({ x, y: -y })));
  return [...negative.reverse(), ...positive];
}

/** The bytes b_i, the lowest first, with k ≡ Σ (2b_i − 255)·256^i = 2b − (2^256 − 1). */
function digitsOf(k: bigint, q: bigint): Uint8Array {
  const half = (q + 1n) / 2n;
  return bigintToBytes(((k + 2n ** 256n - 1n) * half) % q, PLACES).reverse();
}

/**
 * Returns a function that gives k_i·P for P other than the identity. Its result is `undefined` if the last
 * sum of a scalar meets equal or opposite points. That happens for 0, and for very few others.
 */
export function affineMultiples(
  points: PointClass,
  P: GroupPoint,
): (scalars: readonly bigint[]) => GroupPoint[] | undefined {
  const { Fp, Fn } = points;
  const table = tableOf(points, P);
  return (scalars) => {
    const digits = scalars.map((k) => digitsOf(k, Fn.ORDER));
    const entriesAt = (place: number): Affine[] => digits.map((bytes) => table[bytes[place]!]![place]!);
    let sums: Affine[] | undefined = entriesAt(0);
    for (let place = 1; place < PLACES; place += 1) sums &&= sumsOf(points, sums, entriesAt(place));
    for (const bytes of digits) bytes.fill(0);
    return sums?.map(({ x, y }) => points.fromAffine({ x: Fp.create(x), y: Fp.create(y) }));
  };
}
