/**
 * Determines which sharings of a key are replaced when a sharing is "confirmed". A sharing is confirmed once
 * all its holders have proved that they stored their shares. It replaces all sharings that were created
 * before it (docs/security/protocol.md §9).
 *
 * Normally the epochs give the order of creation. But a peer can drive the epoch up to its maximum, and all
 * further sharings then have the same epoch. Their order then comes from two lists that this party keeps,
 * both with the newest entry first:
 *
 * - `stored`: the sharings of which this party has a share. A sharing that was recovered from a backup can be
 *   out of order in this list.
 * - `noted`: the sharings that this party helped to create without getting a share. Only their public data
 *   ("records") is kept.
 *
 * Two sharings of the same epoch can be compared only within one list. So a newly stored sharing is also
 * added to `noted` if that list has a sharing of the same epoch.
 */
import { equalBytes } from '../../../core/bytes.js';
import type { ClaimedSharing } from '../../../mpc/protocol/key-share.js';
import { recordOf, sharingOfRecord } from '../../../mpc/protocol/stored-sharing.js';
import type { SharingInfo } from './manifest.js';

export function withoutRecord(
  records: readonly Uint8Array[],
  sharing: ClaimedSharing,
): readonly Uint8Array[] {
  const record = recordOf(sharing);
  return records.filter((each) => !equalBytes(each, record));
}

/**
 * Returns the new list of noted sharings after this party stores a share of `sharing`. The list includes
 * `sharing` only if another noted sharing has the same epoch.
 */
export function notedAfter(records: readonly Uint8Array[], sharing: ClaimedSharing): readonly Uint8Array[] {
  const others = withoutRecord(records, sharing);
  const isTied = others.some((record) => sharingOfRecord(record).epoch === sharing.epoch);
  return isTied ? [recordOf(sharing), ...others] : others;
}

/**
 * Whether `sharing` was noted after `confirmed`. A sharing that is not noted counts as older than all noted
 * sharings of its epoch.
 */
function isNotedLater(
  sharing: ClaimedSharing,
  confirmed: ClaimedSharing,
  noted: readonly ClaimedSharing[],
): boolean {
  const indexOfNote = ({ shid }: ClaimedSharing): number => {
    const at = noted.findIndex((each) => equalBytes(each.shid, shid));
    return at < 0 ? noted.length : at;
  };
  return indexOfNote(sharing) < indexOfNote(confirmed);
}

/**
 * Returns the sharings in `stored` that `confirmed` replaces. `confirmed` must be in `stored` or in `noted`.
 */
export function replacedBy(
  confirmed: ClaimedSharing,
  stored: readonly SharingInfo[],
  noted: readonly ClaimedSharing[],
): readonly SharingInfo[] {
  const own = stored.findIndex(({ sharing }) => sharing === confirmed);
  // Whether a sharing of the same epoch was created before `confirmed`. If `confirmed` was recovered from a
  // backup, its position in `stored` says nothing about its age. No sharing of the same epoch then counts as
  // earlier.
  const isEarlier = (sharing: ClaimedSharing, at: number): boolean =>
    own < 0 ? !isNotedLater(sharing, confirmed, noted) : at > own && stored[own]!.origin !== 'backup';
  return stored.filter(({ sharing }, at) =>
    sharing.epoch === confirmed.epoch ? isEarlier(sharing, at) : sharing.epoch < confirmed.epoch,
  );
}

/** Whether `sharing`, which must be in `noted`, was created after `confirmed`. */
export const isCreatedAfter = (
  sharing: ClaimedSharing,
  confirmed: ClaimedSharing,
  noted: readonly ClaimedSharing[],
): boolean =>
  sharing.epoch === confirmed.epoch
    ? isNotedLater(sharing, confirmed, noted)
    : sharing.epoch > confirmed.epoch;
