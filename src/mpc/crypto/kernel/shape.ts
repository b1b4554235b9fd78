/** What the kernel needs to know of a form of curve. weierstrass.ts and edwards.ts provide it. */
import type { Element } from './field.js';
import type { Formula, Mask } from './formula.js';

/**
 * A point in projective coordinates, each of size 1: x = X/Z and y = Y/Z. Only Edwards curves use T = XY/Z.
 */
export interface Point {
  readonly X: Element;
  readonly Y: Element;
  readonly Z: Element;
  readonly T: Element;
}

export type Coordinate = keyof Point;

/**
 * The formulas are complete: they hold for all points, including the identity and equal or opposite points.
 * The result may take the place of an operand.
 */
export interface Shape {
  readonly coordinates: readonly Coordinate[];
  /** The coordinates in whose sign a point differs from its opposite. */
  readonly negated: readonly Coordinate[];
  add(f: Formula, to: Point, P: Point, Q: Point): void;
  /** Unless `isLast`, the result is only good for another doubling. */
  double(f: Formula, to: Point, P: Point, isLast: boolean): void;
  /**
   * The other coordinate, with either sign, if the group has a point whose encoding has this one. The
   * identity does not count.
   */
  lift(f: Formula, encoded: Element): { readonly other: Element; readonly exists: Mask };
  /** map_to_curve of RFC 9380 §6. */
  readonly map?: (f: Formula, to: Point, u: Element) => void;
}
