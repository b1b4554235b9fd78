/**
 * Decides which of a key's backup manifests to trust (docs/security/protocol.md §10). A valid signature alone
 * proves little, because anyone can invent a sharing with one known share, and a thief may have an old share.
 */
import { equalBytes } from '../../core/bytes.js';
import type { Sharing } from '../../protocol/key-share.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { type BackupManifest, confirmedEpoch, isConfirmed } from './manifest-file.js';

/** Whether `one` has a higher confirmed epoch than `other`, or the same one and newer attributes. */
export function isNewer(one: BackupManifest, other: BackupManifest): boolean {
  const numberIn = ({ attributes }: BackupManifest): number => attributes?.number ?? -1;
  return (confirmedEpoch(one) - confirmedEpoch(other) || numberIn(one) - numberIn(other)) > 0;
}

/**
 * Whether `sharing` lacks the chain code of the second argument, a confirmed sharing. All successors of a
 * sharing inherit its chain code. A sharing without it was therefore created by version 0.1.0, or belongs to
 * another import of the key.
 */
export const lacksChainCodeOf = (sharing: Sharing, { history }: Sharing): boolean =>
  history !== undefined && !(sharing.history && equalBytes(history.chainCode, sharing.history.chainCode));

/**
 * Returns the manifest of a key that can be trusted, or undefined if none can. `records` lists the sharings
 * in the key's backups. Only the newest manifest is a candidate:
 *
 * - If it is unconfirmed, it counts only if all manifests and backups have the same sharing.
 * - If it is confirmed, it counts only if every other confirmed sharing is provably earlier.
 */
export function trustedManifest<M extends BackupManifest>(
  manifests: readonly M[],
  records: readonly Sharing[],
): M | undefined {
  if (manifests.length === 0) return undefined;
  const newest = manifests.reduce((a, b) => (isNewer(b, a) ? b : a));
  const isSame = (sharing: Sharing): boolean =>
    sharing === newest.sharing || isSameSharing(sharing, newest.sharing);
  const isEarlier = (sharing: Sharing): boolean =>
    sharing.epoch < newest.sharing.epoch && !lacksChainCodeOf(sharing, newest.sharing);
  const counts = isConfirmed(newest)
    ? manifests.filter(isConfirmed).every(({ sharing }) => isSame(sharing) || isEarlier(sharing))
    : [...manifests.map(({ sharing }) => sharing), ...records].every(isSame);
  return counts ? newest : undefined;
}

/**
 * Returns the reason why the stored state of the key overrules the manifest, or undefined if the manifest
 * counts.
 */
export function whyOverruled(manifest: BackupManifest, key: StoredKey | undefined): string | undefined {
  const others = key?.sharings.filter(({ sharing }) => !isSameSharing(sharing, manifest.sharing)) ?? [];
  if (!isConfirmed(manifest))
    return others.length > 0
      ? 'it is unconfirmed, and the state folder has other shares of its key'
      : undefined;
  const own = others.find(({ confirmed }) => confirmed);
  if (own === undefined) return undefined;
  if (own.sharing.epoch >= manifest.sharing.epoch || lacksChainCodeOf(manifest.sharing, own.sharing))
    return `it does not follow the share of epoch ${own.sharing.epoch} in the state folder`;
  // For an imported key, a higher epoch proves nothing. A key that was deleted and imported again restarts at
  // epoch 0, and may have the same chain code.
  return own.sharing.history?.onceWhole
    ? 'it may belong to an earlier import of its key, so the other holders must confirm its shares'
    : undefined;
}
