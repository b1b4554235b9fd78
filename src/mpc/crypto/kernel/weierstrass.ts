/**
 * Curves y² = x³ + a·x + b of prime order, with a small a and p ≡ 3 mod 4. The group law is that of Renes,
 * Costello and Batina, "Complete addition formulas for prime order elliptic curves" (ePrint 2015/1060), §3.
 */
import type { Element } from './field.js';
import { type Formula, minus, type Term, times } from './formula.js';
import { type MapSuite, mapToCurve } from './map-to-curve.js';
import type { Point, Shape } from './shape.js';

/** Up to this b, a multiple needs no product. */
const SMALL = 64n;

export function weierstrass(a: number, b: bigint, suite: MapSuite): Shape {
  const times3b = (f: Formula, x: Element): Term =>
    b < SMALL ? times(3 * Number(b), x) : f.product(f.field.constant(3n * b), x);

  function add(f: Formula, to: Point, P: Point, Q: Point): void {
    const xx = f.product(P.X, Q.X);
    const yy = f.product(P.Y, Q.Y);
    const zz = f.product(P.Z, Q.Z);
    /** (P_i + P_j)·(Q_i + Q_j), which is a square in a doubling. */
    const ofSums = (i: keyof Point, j: keyof Point): Element => {
      const left = f.sum(P[i], P[j]);
      return f.product(left, P === Q ? left : f.sum(Q[i], Q[j]));
    };
    // xy = X_1·Y_2 + X_2·Y_1, and so on
    const xy = f.sum(ofSums('X', 'Y'), minus(xx), minus(yy));
    const yz = f.sum(ofSums('Y', 'Z'), minus(yy), minus(zz));
    const xz = f.sum(ofSums('X', 'Z'), minus(xx), minus(zz));

    const u = f.reduced([times(a, xz), times3b(f, zz)]);
    const v = f.reduced([times(3, xx), times(a, zz)]);
    const w = f.reduced([times(a, xx), times3b(f, xz), times(-a * a, zz)]);
    const above = f.sum(yy, u);
    const below = f.sum(yy, minus(u));
    f.twoProducts([xy, below], [yz, f.sum(minus(w))], to.X);
    f.twoProducts([above, below], [v, w], to.Y);
    f.twoProducts([yz, above], [xy, v], to.Z);
  }

  /** §3.3, for a = 0. */
  function doubleWithoutA(f: Formula, to: Point, { X, Y, Z }: Point): void {
    const yy = f.product(Y, Y);
    const xy = f.product(X, Y);
    const yz = f.product(Y, Z);
    const u = f.reduced([times3b(f, f.product(Z, Z))]);
    const yy8 = f.reduced([times(8, yy)]);
    const below = f.sum(yy, times(-3, u));
    f.product(below, f.sum(times(2, xy)), to.X);
    f.twoProducts([below, f.sum(yy, u)], [u, yy8], to.Y);
    f.product(yz, yy8, to.Z);
  }

  return {
    coordinates: ['X', 'Y', 'Z'],
    negated: ['Y'],
    add,
    double: (f, to, P) => (a === 0 ? doubleWithoutA(f, to, P) : add(f, to, P, P)),
    lift(f, x) {
      const square = f.sum(f.product(x, f.product(x, x)), times(a, x), f.field.constant(b));
      const y = f.power(square, (f.field.p + 1n) / 4n);
      return { other: y, exists: f.isZero(f.product(y, y), minus(square)) };
    },
    map: (f, to, u) => mapToCurve(f, suite, to, u),
  };
}
