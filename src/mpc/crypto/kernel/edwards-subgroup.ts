/**
 * Square roots modulo p = 2^255 − 19, and the test for the subgroup of prime order of edwards25519. The test
 * is exact, and takes two powers in the field, a seventh of the time of a multiplication by q.
 * docs/security/protocol.md §8, "The subgroup of Ed25519", derives it, with these symbols.
 */
import { i64 } from '../../../core/webassembly/instructions.js';
import type { Element } from './field.js';
import { type Formula, type Mask, minus, times } from './formula.js';

const ROOT_OF_MINUS_ONE = 0x2b8324804fc1df0b2b4d00993dfbd7a72f431806ad2fe478c4ee1b274a0ea0b0n;
/** A + 2, for the A of Curve25519, and one of its square roots. */
const E = 486_664n;
const ROOT_OF_E = 0x6be4f497f9a9c2afc21fa77ad7f4a6ef635a11c7284a9363e9a248ef9c884415n;

/**
 * A square root of u/v, if there is one: RFC 8032 §5.1.3, whose candidate this is up to a fourth root of 1.
 */
export function rootOfRatio(
  f: Formula,
  u: Element,
  v: Element,
): { readonly root: Element; readonly exists: Mask } {
  const candidate = f.product(u, f.power(f.product(u, v), (f.field.p - 5n) / 8n));
  const square = f.product(v, f.product(candidate, candidate));
  const isRoot = f.isZero(square, minus(u));
  return {
    root: f.either(isRoot, candidate, f.product(candidate, f.field.constant(ROOT_OF_MINUS_ONE))),
    exists: i64.or(isRoot, f.isZero(square, u)),
  };
}

/** Whether the point (x, y) of the curve is in the subgroup, and is not the identity. */
export function isInSubgroup(f: Formula, x: Element, y: Element): Mask {
  const one = f.field.constant(1n);
  const oneMinusY = f.sum(one, minus(y));

  // The point has a half exactly if w = √(1 − y²) exists.
  const { root: w, exists: hasHalf } = rootOfRatio(f, f.product(oneMinusY, f.sum(one, y)), one);

  // Its preimage on the isogenous curve has X − e = N/D, and the tangent has the value L/((1 − y)·D) there.
  const c = f.field.constant(ROOT_OF_E * ROOT_OF_MINUS_ONE);
  const slope = f.field.constant(ROOT_OF_E - 2n);
  const D = f.product(x, oneMinusY);
  const N = f.reduced([times(4, f.product(x, y)), times(2, f.product(c, w))]);
  const XD = f.sum(N, f.product(f.field.constant(E), D));
  const L = f.twoProducts([f.sum(times(2, w)), XD], [f.product(slope, N), f.sum(y, minus(one))]);

  // The pairing is L²·(1 − y)·(x·N)³ to the power (p − 1)/4.
  const xN = f.product(x, N);
  const LxN = f.product(L, xN);
  const pairing = f.power(f.product(f.product(LxN, LxN), f.product(xN, oneMinusY)), (f.field.p - 1n) / 4n);
  return i64.and(hasHalf, f.isZero(pairing, minus(one)));
}
