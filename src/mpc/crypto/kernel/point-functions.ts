/** Generates the functions on the points of one curve. points.ts calls them. */
import { type Assembler, aligned, type Body, type Variable } from '../../../core/webassembly/assembler.js';
import {
  type Address,
  addressIn,
  after,
  type Code,
  i32,
  v128,
} from '../../../core/webassembly/instructions.js';
import { ELEMENT_BYTES, type Element, elementAt, Field, range, WORD_BYTES, WORDS } from './field.js';
import { Formula, NUMBER_BYTES, not, WIDE_BYTES } from './formula.js';
import type { Point, Shape } from './shape.js';

/** A scalar has signed digits of this many bits, from −16 to 15. */
export const WINDOW_BITS = 5;
/** A table has the multiples of a point by 0 to this number. */
export const MAX_DIGIT = 2 ** (WINDOW_BITS - 1);

/** All parameters are addresses, except `bit`. Numbers are big-endian, except the scalar of `lookUp`. */
export interface PointFunctions {
  /** Reads the coordinates, 32 bytes each. */
  readPoint(to: number, bytes: number): void;
  add(to: number, P: number, Q: number): void;
  double(to: number, P: number): void;
  /** Multiplies P by 2^{@link WINDOW_BITS}. */
  shift(P: number): void;
  /** Multiplies the x of P by the curve's β. */
  applyEndomorphism(P: number): void;
  /** Takes the five bits of a scalar from `bit` on, minus 16, and sets `to` to that multiple in the table. */
  lookUp(to: number, table: number, scalar: number, bit: number): void;
  /** Replaces the coordinate of an encoding by the other one. Returns 0 if there is no such point. */
  lift(bytes: number): number;
  /** Maps a number of 48 bytes to the curve. Only curves with a map have this function. */
  map(to: number, bytes: number): void;

  // Several points share one inversion (Montgomery 1987). `divisor` is an element.
  startDivisor(divisor: number): void;
  /** Copies the divisor to `earlier`, and multiplies it by the Z of P. */
  extendDivisor(divisor: number, earlier: number, P: number): void;
  invert(divisor: number): void;
  /** Writes x and y of the last point of an inverted divisor, and takes it out. Both are 0 at infinity. */
  writeAffine(bytes: number, divisor: number, earlier: number, P: number): void;
}

export const pointBytesOf = ({ coordinates }: Shape): number => aligned(coordinates.length * ELEMENT_BYTES);

const elementIn = (parameter: Variable): Element => elementAt(addressIn(parameter));

function pointAt(address: Address): Point {
  const coordinate = (k: number): Element => elementAt(after(address, k * ELEMENT_BYTES));
  return { X: coordinate(0), Y: coordinate(1), Z: coordinate(2), T: coordinate(3) };
}

const pointIn = (parameter: Variable): Point => pointAt(addressIn(parameter));

export function definePointFunctions(assembler: Assembler, p: bigint, shape: Shape, beta?: bigint): void {
  const field = new Field(assembler, p);
  const formula = (body: Body): Formula => new Formula(field, body);
  const { map } = shape;

  assembler.define('readPoint', (body, to, bytes) => {
    for (const [k, name] of shape.coordinates.entries())
      formula(body).read(after(addressIn(bytes), k * NUMBER_BYTES), NUMBER_BYTES, pointIn(to)[name]);
  });
  assembler.define('add', (body, to, P, Q) => shape.add(formula(body), pointIn(to), pointIn(P), pointIn(Q)));
  const double = assembler.define('double', (body, to, P) =>
    shape.double(formula(body), pointIn(to), pointIn(P), true),
  );
  assembler.define('shift', (body, P) => {
    body.repeat(i32.constant(WINDOW_BITS - 1), () =>
      shape.double(formula(body), pointIn(P), pointIn(P), false),
    );
    body.emit(double(P, P));
  });
  if (beta !== undefined)
    assembler.define('applyEndomorphism', (body, P) =>
      formula(body).product(pointIn(P).X, field.constant(beta), pointIn(P).X),
    );
  assembler.define('lookUp', (body, to, table, scalar, bit) =>
    lookUp(body, shape, to, table, digitOf(scalar, bit)),
  );
  assembler.define('lift', (body, bytes) => {
    const f = formula(body);
    const { other, exists } = shape.lift(f, f.read(addressIn(bytes), NUMBER_BYTES));
    f.write(addressIn(bytes), other);
    body.return(i32.lowHalfOf(exists));
  });
  if (map !== undefined)
    assembler.define('map', (body, to, bytes) =>
      map(formula(body), pointIn(to), formula(body).read(addressIn(bytes), WIDE_BYTES)),
    );
  defineDivision(field);
}

function digitOf(scalar: Variable, bit: Variable): Code {
  const byte = i32.add(scalar, i32.shiftRight(bit, i32.constant(3)));
  const bits = i32.shiftRight(i32.load(addressIn(byte)), i32.and(bit, i32.constant(7)));
  return i32.subtract(i32.and(bits, i32.constant(2 * MAX_DIGIT - 1)), i32.constant(MAX_DIGIT));
}

/** Reads every entry of the table, and keeps by a mask the one that the digit's magnitude names. */
function lookUp(body: Body, shape: Shape, to: Variable, table: Variable, digitCode: Code): void {
  const pointBytes = pointBytesOf(shape);
  const digit = body.let(i32, digitCode);
  const isNegative = body.let(i32, i32.shiftRight(digit, i32.constant(31)));
  const withSign = (value: Code): Code => i32.subtract(i32.xor(value, isNegative), isNegative);
  const magnitude = body.let(i32, withSign(digit));

  let found: readonly Code[] = [];
  for (const entry of range(MAX_DIGIT + 1)) {
    const difference = i32.xor(magnitude, i32.constant(entry));
    const isWanted = i32.shiftRight(i32.subtract(difference, i32.constant(1)), i32.constant(31));
    const mask = body.let(v128, v128.repeated(isWanted));
    found = range(pointBytes / 16).map((k) => {
      const part = v128.and(v128.load(after(addressIn(table), entry * pointBytes + 16 * k)), mask);
      return body.let(v128, entry === 0 ? part : v128.or(found[k]!, part));
    });
    // Without a store after each entry, V8 would first copy the whole table to the stack.
    for (const [k, part] of found.entries()) body.emit(v128.store(after(addressIn(to), 16 * k), part));
  }

  for (const name of shape.negated)
    for (const k of range(WORDS)) {
      const word = after(pointIn(to)[name], WORD_BYTES * k);
      body.emit(i32.store(word, withSign(i32.load(word))));
    }
}

function defineDivision(field: Field): void {
  const { assembler } = field;
  const one = field.constant(1n);
  // The Z of the point at infinity would make the whole divisor 0.
  const nonZero = (f: Formula, Z: Element): Element => f.sum(Z, f.masked(f.isZero(Z), one));

  assembler.define('startDivisor', (body, divisor) =>
    new Formula(field, body).reduced([one], elementIn(divisor)),
  );
  assembler.define('extendDivisor', (body, divisor, earlier, P) => {
    const f = new Formula(field, body);
    f.reduced([elementIn(divisor)], elementIn(earlier));
    f.product(elementIn(divisor), nonZero(f, pointIn(P).Z), elementIn(divisor));
  });
  assembler.define('invert', (body, divisor) => {
    const f = new Formula(field, body);
    f.reduced([f.power(elementIn(divisor), field.p - 2n)], elementIn(divisor));
  });
  assembler.define('writeAffine', (body, bytes, divisor, earlier, P) => {
    const f = new Formula(field, body);
    const { X, Y, Z } = pointIn(P);
    const inverse = f.masked(not(f.isZero(Z)), f.product(elementIn(divisor), elementIn(earlier)));
    f.product(elementIn(divisor), nonZero(f, Z), elementIn(divisor));
    f.write(addressIn(bytes), f.product(X, inverse));
    f.write(after(addressIn(bytes), NUMBER_BYTES), f.product(Y, inverse));
  });
}
