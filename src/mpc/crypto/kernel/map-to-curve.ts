/**
 * The simplified Shallue–van de Woestijne–Ulas map in constant time, for p ≡ 3 mod 4: RFC 9380, appendices
 * F.2 and F.2.1.2, with their names. The result is projective, so the map needs no inversion.
 */
import { i64 } from '../../../core/webassembly/instructions.js';
import type { Element } from './field.js';
import { type Formula, type Mask, minus } from './formula.js';
import type { Point } from './shape.js';

/** Coefficients, the constant first. */
type Polynomial = readonly bigint[];

/** A rational map of degree 3 (§6.6.3). */
interface Isogeny {
  readonly xNum: Polynomial;
  readonly xDen: Polynomial;
  readonly yNum: Polynomial;
  readonly yDen: Polynomial;
}

export interface MapSuite {
  /** The map leads to the curve y² = x³ + A·x + B. */
  readonly A: bigint;
  readonly B: bigint;
  readonly Z: bigint;
  /** Either square root of −Z. */
  readonly rootOfMinusZ: bigint;
  /** Leads from that curve to the suite's own, if they differ. */
  readonly isogeny?: Isogeny;
}

/** The point (n/d, y). */
interface Mapped {
  readonly n: Element;
  readonly d: Element;
  readonly y: Element;
}

export function mapToCurve(f: Formula, suite: MapSuite, to: Point, u: Element): void {
  const mapped = simplifiedSwu(f, suite, u);
  if (suite.isogeny) {
    applyIsogeny(f, suite.isogeny, to, mapped);
    return;
  }
  f.reduced([mapped.n], to.X);
  f.product(mapped.y, mapped.d, to.Y);
  f.reduced([mapped.d], to.Z);
}

function simplifiedSwu(f: Formula, suite: MapSuite, u: Element): Mapped {
  const A = f.field.constant(suite.A);
  const B = f.field.constant(suite.B);
  const Z = f.field.constant(suite.Z);

  // Steps 1 to 8: x_1 = tv3/tv4
  const tv1 = f.product(Z, f.product(u, u));
  const tv2 = f.sum(f.product(tv1, tv1), tv1);
  const tv3 = f.product(B, f.sum(tv2, f.field.constant(1n)));
  const tv4 = f.product(A, f.either(f.isZero(tv2), Z, f.sum(minus(tv2))));

  // Steps 9 to 16: x_1³ + A·x_1 + B = numerator/denominator
  const tv4Squared = f.product(tv4, tv4);
  const denominator = f.product(tv4Squared, tv4);
  const numerator = f.twoProducts([f.twoProducts([tv3, tv3], [A, tv4Squared]), tv3], [B, denominator]);

  // Steps 17 to 24: x is x_1 if that is a square, and otherwise tv1·x_1. The sign of y is that of u.
  const { isSquare, root } = sqrtRatio(f, suite, numerator, denominator);
  const n = f.either(isSquare, tv3, f.product(tv1, tv3));
  const y = f.either(isSquare, root, f.product(f.product(tv1, u), root));
  const signsDiffer = i64.xor(f.isOdd(u), f.isOdd(y));
  return { n, d: tv4, y: f.either(signsDiffer, f.sum(minus(y)), y) };
}

/** A root of u/v if that is a square, and otherwise of Z·u/v. */
function sqrtRatio(
  f: Formula,
  { rootOfMinusZ }: MapSuite,
  u: Element,
  v: Element,
): { readonly isSquare: Mask; readonly root: Element } {
  const uv = f.product(u, v);
  const y1 = f.product(f.power(f.product(f.product(v, v), uv), (f.field.p - 3n) / 4n), uv);
  const y2 = f.product(y1, f.field.constant(rootOfMinusZ));
  const isSquare = f.isZero(f.product(f.product(y1, y1), v), minus(u));
  return { isSquare, root: f.either(isSquare, y1, y2) };
}

/** No denominator is 0: only a point of order 3 would have such an x, and both curves have prime order. */
function applyIsogeny(f: Formula, isogeny: Isogeny, to: Point, { n, d, y }: Mapped): void {
  const nn = f.product(n, n);
  const dd = f.product(d, d);
  const monomials = [f.product(dd, d), f.product(dd, n), f.product(nn, d), f.product(nn, n)];
  /** The value at n/d, times d³. */
  const evaluated = (polynomial: Polynomial): Element =>
    f.reduced(polynomial.map((coefficient, k) => f.product(f.field.constant(coefficient), monomials[k]!)));
  const xDen = evaluated(isogeny.xDen);
  const yDen = evaluated(isogeny.yDen);
  f.product(evaluated(isogeny.xNum), yDen, to.X);
  f.product(f.product(y, evaluated(isogeny.yNum)), xDen, to.Y);
  f.product(xDen, yDen, to.Z);
}
