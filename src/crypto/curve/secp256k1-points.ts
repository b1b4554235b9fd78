/**
 * Sums of points of secp256k1, by the formulas of Renes, Costello and Batina (ePrint 2015/1060, algorithms 7
 * to 9). They hold for all points, including the identity and equal or opposite points, so nothing branches.
 *
 * All coordinates have size 1 (see secp256k1-field.ts). The comments give the sizes of sums, and of what is
 * reduced: at most 10.
 */
import {
  addProduct,
  addTimes,
  type Element,
  element,
  multiply,
  reduce,
  scale,
  times,
} from './secp256k1-field.js';

/** The point (X/Z, Y/Z). The identity has Z = 0. */
export interface Projective {
  readonly X: Element;
  readonly Y: Element;
  readonly Z: Element;
}

export const blank = (): Projective => ({ X: element(), Y: element(), Z: element() });

/** 3·b. */
const B3 = 21;

const { X: xx, Y: yy, Z: zz } = blank();
const { X: xy, Y: yz, Z: xz } = blank();
const { X: sum, Y: difference, Z: spare } = blank();

/** Wipes the intermediate values that the formulas have left behind. */
export function wipeIntermediates(): void {
  for (const each of [xx, yy, zz, xy, yz, xz, sum, difference, spare]) each.fill(0);
}

/** a·b + c·d. */
function products(to: Element, a: Element, b: Element, c: Element, d: Element): void {
  addProduct(a, b);
  addProduct(c, d);
  reduce(to);
}

/** a_1·b_2 + a_2·b_1, given aa = a_1·a_2 and bb = b_1·b_2. Size 3. */
function cross(
  to: Element,
  a_1: Element,
  b_1: Element,
  a_2: Element,
  b_2: Element,
  aa: Element,
  bb: Element,
): void {
  addTimes(to, a_1, 1, b_1);
  addTimes(spare, a_2, 1, b_2);
  multiply(to, to, spare); // 2·2
  addTimes(to, to, -1, aa);
  addTimes(to, to, -1, bb);
}

/** P + Q. `to` may be one of them. */
export function add(to: Projective, P: Projective, Q: Projective): void {
  multiply(xx, P.X, Q.X);
  multiply(yy, P.Y, Q.Y);
  multiply(zz, P.Z, Q.Z);
  cross(xy, P.X, P.Y, Q.X, Q.Y, xx, yy);
  cross(yz, P.Y, P.Z, Q.Y, Q.Z, yy, zz);
  cross(xz, P.X, P.Z, Q.X, Q.Z, xx, zz);
  finishSum(to);
}

/** P + (x, y), which takes a product less. P may be the identity; `to` may be P. */
export function addAffine(to: Projective, P: Projective, x: Element, y: Element): void {
  multiply(xx, P.X, x);
  multiply(yy, P.Y, y);
  times(zz, 1, P.Z);
  cross(xy, P.X, P.Y, x, y, xx, yy);
  multiply(yz, P.Z, y);
  addTimes(yz, yz, 1, P.Y); // 2
  multiply(xz, P.Z, x);
  addTimes(xz, xz, 1, P.X); // 2
  finishSum(to);
}

/**
 * The sum of two points, from the products of their coordinates: xx, yy and zz of size 1, and xy, yz and xz
 * of size 3.
 */
function finishSum(to: Projective): void {
  scale(xx, 3, xx);
  scale(zz, B3, zz);
  scale(xz, B3, xz);
  addTimes(sum, yy, 1, zz); // 2
  addTimes(difference, yy, -1, zz); // 2
  times(spare, -1, xz);
  products(to.X, xy, difference, yz, spare); // 3·2 + 3·1
  products(to.Y, sum, difference, xz, xx); // 2·2 + 1·1
  products(to.Z, yz, sum, xy, xx); // 3·2 + 3·1
}

/** 2·P. `to` may be P. */
export function double(to: Projective, { X, Y, Z }: Projective): void {
  multiply(yy, Y, Y);
  multiply(zz, Z, Z);
  multiply(xy, X, Y);
  multiply(yz, Y, Z);
  scale(zz, B3, zz);
  addTimes(sum, yy, 1, zz); // 2
  addTimes(difference, yy, -3, zz); // 4
  scale(yy, 8, yy);
  times(xy, 2, xy); // 2
  multiply(to.X, difference, xy); // 4·2
  products(to.Y, difference, sum, zz, yy); // 4·2 + 1·1
  multiply(to.Z, yz, yy);
}
