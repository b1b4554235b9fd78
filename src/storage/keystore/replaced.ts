/**
 * Determines what a confirmed sharing replaces at one party (docs/security/protocol.md §9): all sharings of
 * the key that were created before it.
 *
 * Normally the epochs give that order. But a peer can drive the epoch to its limit, and several sharings then
 * have the same epoch. In that case the order comes from the party's own two lists, which both have the
 * newest entry first:
 *
 * - The stored sharings. The party stores shares in the order of their creation, except for shares that it
 *   recovers from a backup.
 * - The noted sharings (`successors` in the manifest), which are in the order of creation too. If the party
 *   stores a share while a sharing of the same epoch is noted, it also notes the new sharing, so that the two
 *   can be ordered.
 */
import { equalBytes } from '../../core/bytes.js';
import type { Sharing } from '../../protocol/key-share.js';
import { recordOf, sharingOfRecord } from '../../protocol/stored-sharing.js';
import type { SharingInfo } from './manifest.js';

/** Returns `records` without the record of `sharing`. */
export function withoutRecord(records: readonly Uint8Array[], sharing: Sharing): readonly Uint8Array[] {
  const record = recordOf(sharing);
  return records.filter((each) => !equalBytes(each, record));
}

/** Returns the list of noted records as it must be after a share of `sharing` is stored. */
export function notedAfter(records: readonly Uint8Array[], sharing: Sharing): readonly Uint8Array[] {
  const others = withoutRecord(records, sharing);
  const isTied = others.some((record) => sharingOfRecord(record).epoch === sharing.epoch);
  return isTied ? [recordOf(sharing), ...others] : others;
}

/**
 * Whether `sharing` was noted after `confirmed`. A sharing that is not noted counts as older than all noted
 * sharings of its epoch.
 */
function isNotedLater(sharing: Sharing, confirmed: Sharing, noted: readonly Sharing[]): boolean {
  const indexOfNote = ({ shid }: Sharing): number => {
    const at = noted.findIndex((each) => equalBytes(each.shid, shid));
    return at < 0 ? noted.length : at;
  };
  return indexOfNote(sharing) < indexOfNote(confirmed);
}

/** Returns the `stored` sharings that `confirmed` replaces. `confirmed` must be either stored or `noted`. */
export function replacedBy(
  confirmed: Sharing,
  stored: readonly SharingInfo[],
  noted: readonly Sharing[],
): readonly SharingInfo[] {
  const own = stored.findIndex(({ sharing }) => sharing === confirmed);
  const isEarlier = (sharing: Sharing, at: number): boolean =>
    own < 0 ? !isNotedLater(sharing, confirmed, noted) : at > own && stored[own]!.origin !== 'backup';
  return stored.filter(({ sharing }, at) =>
    sharing.epoch === confirmed.epoch ? isEarlier(sharing, at) : sharing.epoch < confirmed.epoch,
  );
}

/** Whether `sharing`, which must be in `noted`, was created after `confirmed`. */
export const mayFollow = (sharing: Sharing, confirmed: Sharing, noted: readonly Sharing[]): boolean =>
  sharing.epoch === confirmed.epoch
    ? isNotedLater(sharing, confirmed, noted)
    : sharing.epoch > confirmed.epoch;
