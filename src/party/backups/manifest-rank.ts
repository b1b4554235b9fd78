/**
 * Which of the manifests of a key counts (docs/security/protocol.md §10). A valid signature alone shows little:
 * anybody can make up a sharing with one known share, and a thief may have an old share.
 */
import { equalBytes } from '../../core/bytes.js';
import type { Sharing } from '../../protocol/key-share.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { type BackupManifest, confirmedEpoch, isConfirmed } from './manifest-file.js';

/** Whether `one` has the later confirmed epoch, or else the later attributes. */
export function isNewer(one: BackupManifest, other: BackupManifest): boolean {
  const numberIn = ({ attributes }: BackupManifest): number => attributes?.number ?? -1;
  return (confirmedEpoch(one) - confirmedEpoch(other) || numberIn(one) - numberIn(other)) > 0;
}

/**
 * Whether `sharing` lacks the chain code of a `confirmed` one, which all of its successors inherit. It is then
 * a sharing of version 0.1.0, or belongs to another import of the key.
 */
export const lacksChainCodeOf = (sharing: Sharing, { history }: Sharing): boolean =>
  history !== undefined && !(sharing.history && equalBytes(history.chainCode, sharing.history.chainCode));

/**
 * The one of a key's manifests that counts, if any does. `records` are the sharings in its backups.
 *
 * - An unconfirmed manifest counts only if all records of the key are the same.
 * - A confirmed one counts only if every other confirmed sharing is provably earlier.
 */
export function manifestThatCounts<M extends BackupManifest>(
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

/** Why the manifest does not count for a key that is stored. Undefined if it does. */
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
  // A key that was deleted and imported again starts at epoch 0, and may have the same chain code.
  return own.sharing.history?.onceWhole
    ? 'it may belong to an earlier import of its key, so the other holders must confirm its shares'
    : undefined;
}
