/**
 * Decides which of a key's backup manifests to trust (docs/security/protocol.md §10). A manifest is a file
 * that records a key's current sharing and attributes. A party signs it with its share.
 *
 * A valid signature alone proves little. Anyone can invent a sharing in which they know one share, and a
 * thief may have an old share. A manifest counts for more if it is confirmed, which means that it contains a
 * proof from each holder that the holder has stored its share.
 */
import { equalBytes } from '../../core/bytes.js';
import type { Sharing } from '../../protocol/key-share.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { type BackupManifest, confirmedEpoch, isConfirmed } from './manifest-file.js';

/**
 * Whether `one` has a higher confirmed epoch than `other`. If the epochs are equal, the revision numbers of
 * the attributes decide.
 */
export function isNewer(one: BackupManifest, other: BackupManifest): boolean {
  const revisionIn = ({ attributes }: BackupManifest): number => attributes?.number ?? -1;
  return (confirmedEpoch(one) - confirmedEpoch(other) || revisionIn(one) - revisionIn(other)) > 0;
}

/**
 * Whether `sharing` fails to have the same chain code as a confirmed sharing (the second argument). The chain
 * code is the value from which child keys are derived. Returns false if the confirmed sharing has none.
 *
 * Every refresh and resharing keeps the chain code. So a sharing without that chain code cannot descend from
 * the confirmed sharing. It was created by version 0.1.0, or it belongs to another import of the key.
 */
export const lacksChainCodeOf = (sharing: Sharing, { history }: Sharing): boolean =>
  history !== undefined && !(sharing.history && equalBytes(history.chainCode, sharing.history.chainCode));

/**
 * Returns the manifest of a key that can be trusted, or undefined if none can. `records` lists the sharings
 * that appear in the key's backups. Only the newest manifest is a candidate:
 *
 * - If it is unconfirmed, it is trusted only if all manifests and backups have the same sharing.
 * - If it is confirmed, it is trusted only if the sharing of every other confirmed manifest is the same or is
 *   provably earlier.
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
  const isTrusted = isConfirmed(newest)
    ? manifests.filter(isConfirmed).every(({ sharing }) => isSame(sharing) || isEarlier(sharing))
    : [...manifests.map(({ sharing }) => sharing), ...records].every(isSame);
  return isTrusted ? newest : undefined;
}

/**
 * Returns the reason why the manifest must be ignored in favour of what the state folder has stored for the
 * key. Returns undefined if the manifest may be used.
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
  // `onceWhole` means that the key was imported. For such a key, a higher epoch does not prove that the
  // manifest is newer. The key may have been deleted and imported again with the same chain code, and its
  // epochs then start again.
  return own.sharing.history?.onceWhole
    ? 'it may belong to an earlier import of its key, so the other holders must confirm its shares'
    : undefined;
}
