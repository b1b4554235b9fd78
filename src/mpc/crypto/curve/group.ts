/**
 * What curve.ts needs of a group of prime order. noble-groups.ts and kernel-groups.ts implement it, with the
 * same results and the same class of points.
 */
import type { Affine, Projective, Sum } from '../kernel/points.js';
import type { WithVectors } from '../kernel/vectors.js';

/** A point as @noble/curves represents it, on either form of curve. */
export interface GroupPoint extends Projective, Affine {
  add(other: GroupPoint): GroupPoint;
  subtract(other: GroupPoint): GroupPoint;
  negate(): GroupPoint;
  multiplyUnsafe(k: bigint): GroupPoint;
  equals(other: GroupPoint): boolean;
  is0(): boolean;
}

/** The time of a computation may depend on public scalars. */
export type Secrecy = 'secret' | 'public';

/** All scalars are in [0, q). All results have Z = 1, except for the identity. */
export interface Group {
  sums(sums: readonly Sum<GroupPoint>[], secrecy: Secrecy): GroupPoint[];
  /** k_i·P for many k_i, which are secret by default. */
  multiplesOf(P: GroupPoint, scalars: readonly bigint[], secrecy?: Secrecy): GroupPoint[];
  /** The x of each k_i·P. Scalars and results have 32 bytes, which their owner can wipe. */
  agreements(P: GroupPoint, scalars: readonly Uint8Array[], secrecy?: Secrecy): Uint8Array[];
  /**
   * `undefined` unless the 33 bytes are the one encoding of a point of the group, other than the identity.
   */
  decode(bytes: Uint8Array): GroupPoint | undefined;
  /** hash_to_curve of RFC 9380, for outputs of expand_message. Only the curves of ECDSA have it. */
  readonly hash?: (inputs: readonly Uint8Array[]) => GroupPoint[];
  readonly withVectors: WithVectors;
}
