/**
 * What a confirmed sharing replaces at one party (docs/security/protocol.md §9): everything of the key that was made before it. Epochs
 * tell that order. But a peer can drive them to their limit, and then several sharings have the same epoch. Of these, the party's
 * own lists tell it, which have the newest first:
 *
 * - It stores shares in the order in which they are made, unless it recovers one.
 * - It notes sharings in that order, too. A share that is stored after a note of the same epoch is noted as well.
 */
import { equalBytes } from '../../core/bytes.js';
import type { Sharing } from '../../protocol/key-share.js';
import { recordOf, sharingOfRecord } from '../../protocol/stored-sharing.js';
import type { SharingInfo } from './manifest.js';

/** Records without that of `sharing`. */
export function withoutRecord(records: readonly Uint8Array[], sharing: Sharing): readonly Uint8Array[] {
  const record = recordOf(sharing);
  return records.filter((each) => !equalBytes(each, record));
}

/** The noted records once a share of `sharing` is stored. */
export function notedAfter(records: readonly Uint8Array[], sharing: Sharing): readonly Uint8Array[] {
  const others = withoutRecord(records, sharing);
  const isTied = others.some((record) => sharingOfRecord(record).epoch === sharing.epoch);
  return isTied ? [recordOf(sharing), ...others] : others;
}

/** Whether `sharing` was noted after `confirmed`. What is not noted is older than all notes of its epoch. */
function isNotedLater(sharing: Sharing, confirmed: Sharing, noted: readonly Sharing[]): boolean {
  const placeOf = ({ shid }: Sharing): number => {
    const at = noted.findIndex((each) => equalBytes(each.shid, shid));
    return at < 0 ? noted.length : at;
  };
  return placeOf(sharing) < placeOf(confirmed);
}

/** Those of the `stored` sharings that `confirmed` replaces, which is one of them or is `noted`. */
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

/** Whether `sharing`, one of those that are `noted`, was made after `confirmed`. */
export const mayFollow = (sharing: Sharing, confirmed: Sharing, noted: readonly Sharing[]): boolean =>
  sharing.epoch === confirmed.epoch
    ? isNotedLater(sharing, confirmed, noted)
    : sharing.epoch > confirmed.epoch;
