/** The curve edwards25519, −x² + y² = 1 + d·x²·y², with the formulas and letters of RFC 8032 §5.1. */
import { i64 } from '../../../core/webassembly/instructions.js';
import { isInSubgroup, rootOfRatio } from './edwards-subgroup.js';
import type { Element } from './field.js';
import { type Formula, minus, times } from './formula.js';
import type { Point, Shape } from './shape.js';

type Factors = Readonly<Record<'E' | 'F' | 'G' | 'H', Element>>;

/** The last steps of an addition and of a doubling. A doubling does not read T. */
function finish(f: Formula, to: Point, { E, F, G, H }: Factors, needsT: boolean): void {
  f.product(E, F, to.X);
  f.product(G, H, to.Y);
  f.product(F, G, to.Z);
  if (needsT) f.product(E, H, to.T);
}

export const edwards = (d: bigint): Shape => ({
  coordinates: ['X', 'Y', 'Z', 'T'],
  negated: ['X', 'T'],

  // §5.1.4
  add(f, to, P, Q) {
    const A = f.product(f.sum(P.Y, minus(P.X)), f.sum(Q.Y, minus(Q.X)));
    const B = f.product(f.sum(P.Y, P.X), f.sum(Q.Y, Q.X));
    const C = f.product(P.T, f.product(Q.T, f.field.constant(2n * d)));
    const D = times(2, f.product(P.Z, Q.Z));
    finish(f, to, { E: f.sum(B, minus(A)), F: f.sum(D, minus(C)), G: f.sum(D, C), H: f.sum(B, A) }, true);
  },

  double(f, to, { X, Y, Z }, isLast) {
    const A = f.product(X, X);
    const B = f.product(Y, Y);
    const C = times(2, f.product(Z, Z));
    const both = f.sum(X, Y);
    const H = f.sum(A, B);
    const G = f.sum(A, minus(B));
    finish(f, to, { E: f.sum(H, minus(f.product(both, both))), F: f.sum(C, G), G, H }, isLast);
  },

  // §5.1.3
  lift(f, y) {
    const one = f.field.constant(1n);
    const yy = f.product(y, y);
    const { root: x, exists } = rootOfRatio(
      f,
      f.sum(yy, minus(one)),
      f.sum(f.product(f.field.constant(d), yy), one),
    );
    return { other: x, exists: i64.and(exists, isInSubgroup(f, x, y)) };
  },
});
