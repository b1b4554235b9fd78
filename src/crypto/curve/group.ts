/**
 * The interface of a group of prime order that curve.ts needs. sec1.ts implements it for Weierstrass curves,
 * and ed25519.ts for Ed25519.
 */
import type { CurveName } from './names.js';
import type { HashSuite, NobleField } from './parameters.js';

/** A point as @noble/curves represents it, on either form of curve: x = X/Z. */
export interface GroupPoint {
  readonly X: bigint;
  readonly Z: bigint;
  readonly x: bigint;
  readonly y: bigint;
  add(other: GroupPoint): GroupPoint;
  subtract(other: GroupPoint): GroupPoint;
  negate(): GroupPoint;
  multiplyUnsafe(k: bigint): GroupPoint;
  equals(other: GroupPoint): boolean;
  is0(): boolean;
}

/** All scalars are in [0, q). The multiplications are those of `CurveParameters`. */
export interface Group {
  readonly name: CurveName;
  readonly group: {
    readonly BASE: GroupPoint;
    readonly ZERO: GroupPoint;
    fromAffine(point: { x: bigint; y: bigint }): GroupPoint;
    readonly Fp: NobleField;
    readonly Fn: NobleField;
  };
  /** The hash-to-curve suite. It is optional, because only the pairwise setup of ECDSA hashes to a curve. */
  readonly hashSuite?: HashSuite;
  /** 33 bytes, for a point other than the identity. */
  encode(point: GroupPoint): Uint8Array;
  /** The form in which users get a public key. */
  encodeForUsers(point: GroupPoint): Uint8Array;
  /** Throws unless the 33 bytes are the one encoding of a point of the group, other than the identity. */
  decode(bytes: Uint8Array): GroupPoint;
  /** The same points with Z = 1, except for the identity. */
  normalize(points: GroupPoint[]): GroupPoint[];
  /** k·G for a long-lived secret k ≠ 0. */
  multiplyBase(k: bigint): GroupPoint;
  multiplyBaseAll(scalars: readonly bigint[]): GroupPoint[];
  multiplyBasePublic(scalars: readonly bigint[]): GroupPoint[];
  multiplyAll(points: readonly GroupPoint[], scalars: readonly bigint[]): GroupPoint[];
  xsOfMultiples?(points: readonly GroupPoint[], scalars: readonly bigint[]): bigint[];
  areMultiples?(
    Ps: readonly GroupPoint[],
    ks: readonly bigint[],
    Qs: readonly GroupPoint[],
    ds: readonly bigint[],
  ): boolean;
  multiplyAllPublic(points: readonly GroupPoint[], scalars: readonly bigint[]): GroupPoint[];
}
