/**
 * A sharing in files and messages: its record, the same at all of its parties (docs/security/protocol.md §9).
 */

import { z } from 'zod';
import { equalBytes } from '../../core/bytes.js';
import { bytesField, decode, decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { leaves, MAX_PARTIES, policyBytes, policyFromPlain } from '../crypto/access/policy.js';
import { isConsistent } from '../crypto/access/sharing.js';
import { TEST_NETWORKS } from '../crypto/curve/bitcoin-networks.js';
import { type Curve, curveByName, POINT_BYTES, type Point } from '../crypto/curve/curve.js';
import { keyIdOf } from '../crypto/curve/key-id.js';
import { CURVE_NAMES } from '../crypto/curve/names.js';
import { type ClaimedSharing, makeSharing, type SharingHistory } from './key-share.js';

export const historySchema = z.strictObject({
  sid: bytesField(32),
  chainCode: bytesField(32),
  onceWhole: z.boolean(),
  network: z.enum(TEST_NETWORKS).exactOptional(),
}) satisfies z.ZodType<SharingHistory>;

/**
 * A schema field for bytes that `decode` converts to a value and `encode` converts back. If `decode` rejects
 * the bytes, validation fails.
 */
export const decodedField = <T>(decode: (bytes: Uint8Array) => T, encode: (value: T) => Uint8Array) =>
  z.codec(
    z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'not a byte string'),
    z.custom<T>(),
    {
      decode: (bytes, context) => {
        try {
          return decode(bytes);
        } catch (error) {
          if (!(error instanceof UndecodableError)) throw error;
          context.issues.push({ code: 'custom', input: bytes, message: error.message });
          return z.NEVER;
        }
      },
      encode,
    },
  );

const POLICY_MAX_BYTES = 8192;

/**
 * A policy as a separately encoded byte string, because a policy can be nested more deeply than a field may
 * be.
 */
export const policyField = decodedField(
  (bytes) => policyFromPlain(decode(bytes, POLICY_MAX_BYTES)),
  policyBytes,
);

export const epochField = z.int().min(0).max(0xffffffff);

export const recordSchema = z.strictObject({
  curve: z.enum(CURVE_NAMES),
  publicKey: bytesField(POINT_BYTES),
  policy: policyField,
  epoch: epochField,
  /** A hash of the other fields, except in sharings of version 0.1.0, which have no history. */
  shid: bytesField(32),
  /** The public shares, in the order of the policy's leaves. */
  publicShares: z.array(bytesField(POINT_BYTES)).max(MAX_PARTIES),
  history: historySchema.nullable(),
});

/**
 * The maximum size of a record, in bytes. A record of 64 parties has about 5 KB, and their policy at most 8
 * KB.
 */
export const RECORD_MAX_BYTES = 16 * 1024;

export const recordOf = (sharing: ClaimedSharing): Uint8Array =>
  encodeAs(recordSchema, {
    curve: sharing.curve.name,
    publicKey: sharing.publicKey.toBytes(),
    policy: sharing.policy,
    epoch: sharing.epoch,
    shid: sharing.shid,
    publicShares: leaves(sharing.policy).map((party) => sharing.publicShares.get(party)!.toBytes()),
    history: sharing.history ?? null,
  });

/**
 * Whether two sharings are the same in every field. Equal shids do not show that: see
 * {@link sharingOfRecord}.
 */
export function isSameSharing(a: ClaimedSharing, b: ClaimedSharing): boolean {
  if (a === b) return true;
  return equalBytes(a.shid, b.shid) && equalBytes(recordOf(a), recordOf(b));
}

/**
 * Decodes the record of a sharing. Throws {@link UndecodableError} unless the record is valid, which requires
 * that its public shares belong to its key. Without a history the shid cannot be recomputed, so a peer can
 * combine any shid with any other fields. Act on such a record only if {@link isSameSharing} finds it equal
 * to one that this party has stored.
 */
export function sharingOfRecord(record: Uint8Array): ClaimedSharing {
  const fields = decodeAs(recordSchema, record, RECORD_MAX_BYTES);
  const { policy, epoch, shid, history } = fields;
  const curve = curveByName(fields.curve);
  const publicKey = pointOf(curve, fields.publicKey);
  const parties = leaves(policy);
  const points = fields.publicShares.map((bytes) => pointOf(curve, bytes));
  const keyId = keyIdOf(curve, publicKey);
  const sharing = sharingFromFile({ curve, publicKey, keyId, policy, parties, epoch, shid }, points, history);
  if (!isConsistent(curve, policy, publicKey, sharing.publicShares))
    throw new UndecodableError('public shares that do not add up to the public key');
  return sharing;
}

/** A record in a message. */
export const recordField = decodedField(sharingOfRecord, recordOf);

/**
 * The sharing with these parts, whose public shares are in the order of `parties`. Throws
 * {@link UndecodableError} unless there is one for each party, and the history is that of the sharing.
 */
export function sharingFromFile(
  parts: Omit<ClaimedSharing, 'publicShares' | 'history'>,
  points: readonly Point[],
  history: SharingHistory | null,
): ClaimedSharing {
  const { parties, shid } = parts;
  if (points.length !== parties.length)
    throw new UndecodableError('publicShares: not one for each party of the policy');
  const publicShares = new Map(parties.map((party, index) => [party, points[index]!]));
  if (history === null) return { ...parts, publicShares, history: undefined };
  const sharing = { ...parts, publicShares, history };
  if (!equalBytes(shid, makeSharing(sharing, history).shid))
    throw new UndecodableError('history: not that of the sharing');
  return sharing;
}

/** The point of `curve` in these bytes. Throws {@link UndecodableError} when there is none. */
export function pointOf(curve: Curve, bytes: Uint8Array): Point {
  const point = curve.point(bytes);
  if (point === undefined) throw new UndecodableError(`not a point of ${curve.name}`);
  return point;
}
