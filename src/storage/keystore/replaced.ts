/**
 * What a confirmed sharing replaces at one party (docs/protocol.md §9): everything of the key that was made before it. Epochs
 * tell that order. But a peer can drive them to their limit, and then several sharings have the same epoch.
 */
import type { Sharing } from '../../protocol/key-share.js';
import type { SharingInfo } from './manifest.js';

/**
 * Those of the `stored` sharings, newest stored first, that `confirmed` replaces. `isLast`: the party knows that none of them was
 * made later.
 */
export function replacedBy(
  confirmed: Sharing,
  stored: readonly SharingInfo[],
  isLast: boolean,
): readonly SharingInfo[] {
  const own = stored.findIndex(({ sharing }) => sharing === confirmed);
  // A party stores shares in the order in which they are made, unless it recovers one.
  const isInOrder = own >= 0 && stored[own]!.origin !== 'backup';
  const isEarlier = (at: number): boolean => at !== own && (isLast || (isInOrder && at > own));
  return stored.filter(
    ({ sharing: { epoch } }, at) => epoch < confirmed.epoch || (epoch === confirmed.epoch && isEarlier(at)),
  );
}

/** Whether a noted sharing, of which the party has no share, may still follow `confirmed`. */
export const mayFollow = (confirmed: Sharing, noted: Sharing, isLast: boolean): boolean =>
  noted.epoch > confirmed.epoch || (noted.epoch === confirmed.epoch && noted !== confirmed && !isLast);
