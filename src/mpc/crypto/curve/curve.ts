/**
 * Elliptic curves, their points and their scalars, over @noble/curves (SEC 1, SEC 2; NIST SP 800-186; RFC
 * 8032).
 *
 * Three rules differ from noble's: the identity neither encodes nor decodes, multiplying by 0 gives the
 * identity instead of throwing, and an encoding has exactly 33 bytes (compressed). Every group has prime
 * order, and only its own points decode. To add a curve of 256 bits, name it in names.ts, and add it to the
 * tables that the compiler then asks for.
 *
 * Scalars are BigInts, whose arithmetic is not constant time. Points are multiplied by the kernel
 * (kernel-groups.ts), and G by the long-lived secrets of P-256 and secp256k1 by OpenSSL. With the arithmetic
 * `typescript` (core/arithmetic-choice.ts), noble does both (noble-groups.ts).
 *
 * This folder has the curve arithmetic and the formats of keys and ECDSA signatures.
 */
import { FpInvertBatch } from '@noble/curves/abstract/modular.js';
import { platform } from '#platform';
import { arithmeticName } from '../../../core/arithmetic-choice.js';
import { bigintToBytes, bytesToBigint, type Random, Secret } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { checkArithmetic, usesKernel } from '../../../core/webassembly/availability.js';
import { type Affine, type Sum, UNIFORM_BYTES } from '../kernel/points.js';
import type { WithVectors } from '../kernel/vectors.js';
import { mod } from '../math/modular.js';
import { sampleBelow } from '../math/sample.js';
import { ENCODINGS, type PointClass } from './encodings.js';
import type { Group, GroupPoint, Secrecy } from './group.js';
import { KERNEL_GROUPS } from './kernel-groups.js';
import type { CurveName } from './names.js';
import { NOBLE_GROUPS } from './noble-groups.js';

export type { CurveName } from './names.js';

/** The group that computes in this thread's arithmetic. Throws `USAGE` if that cannot take secrets. */
export function groupOf(name: CurveName, secrecy: Secrecy = 'secret'): Group {
  if (secrecy === 'secret') checkArithmetic();
  return (usesKernel() ? KERNEL_GROUPS : NOBLE_GROUPS)[name];
}

/** Length of a compressed point and of a scalar on every curve. */
export const POINT_BYTES = 33;
export const SCALAR_BYTES = 32;

/** A point as plain data, for another thread. `null` is the identity. */
export type Coordinates = readonly [x: bigint, y: bigint] | null;

/** The equations k_i·P_i = Q_i + d_i·G. */
export interface Equations {
  readonly Ps: readonly Point[];
  readonly ks: readonly bigint[];
  readonly Qs: readonly Point[];
  readonly ds: readonly bigint[];
}

/** An element of a curve's group, including the identity. Immutable. */
export class Point {
  readonly curve: Curve;
  #value: GroupPoint;

  /** Only {@link Curve} may call this constructor. All other code gets its points from a curve. */
  constructor(curve: Curve, value: GroupPoint) {
    this.curve = curve;
    this.#value = value;
  }

  get isIdentity(): boolean {
    return this.#value.is0();
  }

  /** The affine x-coordinate, 0 ≤ x < p. Throws `BUG` for the identity, which has none. */
  get x(): bigint {
    return this.#affine().x;
  }

  /** The affine y-coordinate, 0 ≤ y < p. Throws `BUG` for the identity. */
  get y(): bigint {
    return this.#affine().y;
  }

  add(other: Point): Point {
    return this.#with(this.#value.add(this.#operand(other)));
  }

  subtract(other: Point): Point {
    return this.#with(this.#value.subtract(this.#operand(other)));
  }

  negate(): Point {
    return this.#with(this.#value.negate());
  }

  /**
   * k·P for a small public integer k, in time that depends on k. For larger public integers,
   * {@link Curve.publicSum} is faster.
   */
  multiplyPublic(k: bigint): Point {
    const scalar = this.curve.mod(k);
    // Lagrange coefficients are often small negative numbers. Then −k is much shorter than k mod q.
    const opposite = this.curve.q - scalar;
    return opposite < scalar
      ? this.#with(this.#value.multiplyUnsafe(opposite).negate())
      : this.#with(this.#value.multiplyUnsafe(scalar));
  }

  equals(other: Point): boolean {
    return this.#value.equals(this.#operand(other));
  }

  /**
   * 33 bytes: SEC 1's compressed encoding, or that of encodings.ts. Throws `BUG` for the identity, which no
   * message may contain.
   */
  toBytes(): Uint8Array {
    return ENCODINGS[this.curve.name].compressed(this.#affine());
  }

  /**
   * The encoding that users get: the 65 bytes of SEC 1's uncompressed encoding. Ed25519 has only its 32
   * bytes. Throws `BUG` for the identity.
   */
  toUncompressed(): Uint8Array {
    return ENCODINGS[this.curve.name].forUsers(this.#affine());
  }

  /** The underlying group element of `point`. Only {@link Curve} may call this method. */
  static elementOf(point: Point, curve: Curve): GroupPoint {
    return curve.G.#operand(point);
  }

  /** Keeps the result of the division, because most points are encoded several times. */
  #affine(): Affine {
    invariant(!this.isIdentity, 'the identity has neither coordinates nor an encoding');
    if (this.#value.Z !== 1n) this.#value = this.curve.normalized([this])[0]!.#value;
    return { x: this.#value.X, y: this.#value.Y };
  }

  #with(value: GroupPoint): Point {
    return new Point(this.curve, value);
  }

  #operand(other: Point): GroupPoint {
    invariant(other.curve === this.curve, 'the points are on different curves');
    return other.#value;
  }
}

/**
 * A group of prime order q with base point G. Scalars may be any integers; they are reduced modulo q.
 *
 * Methods that take lists are faster than one call for each element, because the elements share a division.
 */
export class Curve {
  readonly q: bigint;
  readonly G: Point;
  readonly identity: Point;
  readonly #class: PointClass;

  constructor(readonly name: CurveName) {
    this.#class = ENCODINGS[name].points;
    this.q = this.#class.Fn.ORDER;
    this.G = new Point(this, this.#class.BASE);
    this.identity = new Point(this, this.#class.ZERO);
  }

  /** The point with this compressed encoding of 33 bytes, or `undefined`. Never the identity. */
  point(bytes: Uint8Array): Point | undefined {
    if (bytes.length !== POINT_BYTES) return undefined;
    const value = groupOf(this.name, 'public').decode(bytes);
    return value && new Point(this, value);
  }

  /**
   * Points that another thread of this process has computed or decoded. Never use this for a peer's data: see
   * {@link point}.
   */
  uncheckedPoints(list: readonly Coordinates[]): Point[] {
    return list.map((xy) =>
      xy ? new Point(this, this.#class.fromAffine({ x: xy[0], y: xy[1] })) : this.identity,
    );
  }

  /**
   * k·G for a long-lived secret k. That goes to OpenSSL where it can, because V8 promises no constant time.
   */
  multiplyBase(k: bigint): Point {
    const name = OPENSSL_NAMES[this.name];
    if (!name || !platform.publicKeyOf || arithmeticName() !== 'openssl' || this.mod(k) === 0n)
      return this.multiplyBaseAll([k])[0]!;
    using scalar = Secret.own(this.scalarBytes(k));
    const bytes = platform.publicKeyOf(name, scalar.bytes);
    const x = bytesToBigint(bytes.subarray(1, POINT_BYTES));
    const y = bytesToBigint(bytes.subarray(POINT_BYTES));
    return new Point(this, this.#class.fromAffine({ x, y }));
  }

  /** Sums of multiples and points. Unless the scalars are public, they are used in one session only. */
  sums(sums: readonly Sum<Point>[], secrecy: Secrecy = 'secret'): Point[] {
    const reduced = sums.map(({ ofBase, multiples, points }) => ({
      ofBase: ofBase === undefined ? undefined : this.mod(ofBase),
      multiples: multiples?.map(([P, k]) => [Point.elementOf(P, this), this.mod(k)] as const),
      points: points?.map((P) => Point.elementOf(P, this)),
    }));
    return this.#points(groupOf(this.name, secrecy).sums(reduced, secrecy));
  }

  /** One such sum for public scalars, in time that may depend on them. */
  publicSum(sum: Sum<Point>): Point {
    return this.sums([sum], 'public')[0]!;
  }

  /** k_i·G for secret k_i that are used in one session only. */
  multiplyBaseAll(scalars: readonly bigint[]): Point[] {
    return this.sums(scalars.map((k) => ({ ofBase: k })));
  }

  /** k_i·G for public k_i, in time that may depend on them. */
  multiplyBasePublic(scalars: readonly bigint[]): Point[] {
    return this.sums(
      scalars.map((k) => ({ ofBase: k })),
      'public',
    );
  }

  /**
   * k_i·P for dozens of k_i that share a table. With `typescript`, their bytes choose the entries that are
   * read, so they must be used only once (docs/security/side-channels.md).
   */
  multiplesOf(P: Point, scalars: readonly bigint[], secrecy: Secrecy = 'secret'): Point[] {
    const reduced = scalars.map((k) => this.mod(k));
    return this.#points(groupOf(this.name).multiplesOf(Point.elementOf(P, this), reduced, secrecy));
  }

  /** Whether k_i·P_i = Q_i + d_i·G for all i. */
  areMultiples({ Ps, ks, Qs, ds }: Equations, secrecy: Secrecy): boolean {
    const differences = Ps.map((P, i): Sum<Point> => ({ multiples: [[P, ks[i]!]], ofBase: -ds[i]! }));
    return this.sums(differences, secrecy).every((difference, i) => difference.equals(Qs[i]!));
  }

  /**
   * Points whose logarithm nobody knows, each from a hash of {@link UNIFORM_BYTES}, which may be secret. This
   * is hash_to_curve of RFC 9380, with that hash as expand_message. Throws `BUG` on Ed25519.
   */
  pointsOfHashes(hashes: readonly Uint8Array[]): Point[] {
    const { hash } = groupOf(this.name);
    invariant(hash && hashes.every(({ length }) => length === UNIFORM_BYTES), `no such hash to ${this.name}`);
    return this.#points(hash(hashes));
  }

  /** Computes with vectors of scalars. */
  readonly withVectors: WithVectors = (work) => groupOf(this.name).withVectors(work);

  /** The same points, in a form that is encoded without a division. */
  normalized(points: readonly Point[]): Point[] {
    return this.sums(
      points.map((P) => ({ points: [P] })),
      'public',
    );
  }

  /** The sum of `points`; the identity when there are none. */
  sum(points: Iterable<Point>): Point {
    const [first, ...others] = Array.from(points, (P) => Point.elementOf(P, this));
    return first === undefined
      ? this.identity
      : new Point(
          this,
          others.reduce((sum, each) => sum.add(each), first),
        );
  }

  /** k mod q, in [0, q). */
  mod(k: bigint): bigint {
    return mod(k, this.q);
  }

  /** 1/k mod q, in time that depends on k. Throws `BUG` when q divides k. */
  invert(k: bigint): bigint {
    invariant(this.mod(k) !== 0n, '0 has no inverse');
    return this.#class.Fn.inv(this.mod(k));
  }

  /**
   * a_i/b_i mod q, which share one division, in time that depends on the b_i. Throws `BUG` when q divides one
   * of them.
   */
  quotients(as: readonly bigint[], bs: readonly bigint[]): bigint[] {
    const divisors = bs.map((b) => this.mod(b));
    invariant(!divisors.includes(0n), 'a division by 0');
    return FpInvertBatch(this.#class.Fn, divisors).map((inverse, i) => this.mod(as[i]! * inverse!));
  }

  /** Uniform in [0, q). */
  randomScalar(random: Random): bigint {
    return sampleBelow(this.q, random);
  }

  /** k mod q as 32 bytes, big-endian. */
  scalarBytes(k: bigint): Uint8Array {
    return bigintToBytes(this.mod(k), SCALAR_BYTES);
  }

  #points(values: readonly GroupPoint[]): Point[] {
    return values.map((value) => new Point(this, value));
  }
}

/** OpenSSL has no multiplication for Ed25519 that takes a plain scalar. */
const OPENSSL_NAMES = {
  'P-256': 'prime256v1',
  secp256k1: 'secp256k1',
  Ed25519: undefined,
  'BIP-340': 'secp256k1',
} as const satisfies Record<CurveName, string | undefined>;

const CURVES: Readonly<Record<CurveName, Curve>> = {
  'P-256': new Curve('P-256'),
  secp256k1: new Curve('secp256k1'),
  Ed25519: new Curve('Ed25519'),
  'BIP-340': new Curve('BIP-340'),
};

export const curveByName = (name: CurveName): Curve => CURVES[name];
