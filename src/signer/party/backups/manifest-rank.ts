/**
 * Decides which of a key's backup manifests to trust (docs/security/protocol.md §10). A manifest is a file
 * that records a key's current sharing and attributes. A party signs it with its share.
 *
 * A valid signature alone proves little. A forger can invent a sharing, and sign with one of its shares. A
 * thief may have an old share. So a *confirmed* manifest counts for more: it contains a proof from each
 * holder that the holder has stored its share.
 */
import { equalBytes } from '../../../core/bytes.js';
import { type ClaimedSharing, isProven, printId } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { isDeletionDue } from '../../../policy/key-attributes.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { type BackupManifest, confirmedEpoch, isConfirmed } from './manifest-file.js';

/**
 * Whether `one` has a higher epoch than `other`. Only the epoch of a confirmed manifest counts. If the epochs
 * are equal, the revision numbers of the attributes decide.
 */
export function isNewer(one: BackupManifest, other: BackupManifest): boolean {
  const revisionIn = ({ attributes }: BackupManifest): number => attributes?.number ?? -1;
  return (confirmedEpoch(one) - confirmedEpoch(other) || revisionIn(one) - revisionIn(other)) > 0;
}

/**
 * Whether `sharing` lacks the chain code of `confirmed`. Child keys are derived from the chain code. Returns
 * false if `confirmed` has no chain code.
 *
 * Every refresh and resharing keeps the chain code. So if `sharing` lacks it, `sharing` cannot descend from
 * the confirmed sharing. It is unproven, or comes from another import of the key.
 */
export const lacksChainCodeOf = (sharing: ClaimedSharing, confirmed: ClaimedSharing): boolean =>
  isProven(confirmed) &&
  !(isProven(sharing) && equalBytes(confirmed.history.chainCode, sharing.history.chainCode));

export const isDeleted = ({ attributes }: BackupManifest): boolean =>
  attributes !== null && isDeletionDue(attributes, new Date());

/** Whether the manifest proves that `sharing` can never become the current sharing again. */
export function isSuperseded(sharing: ClaimedSharing, manifest: BackupManifest | undefined): boolean {
  if (!manifest || !isConfirmed(manifest) || isSameSharing(sharing, manifest.sharing)) return false;
  if (lacksChainCodeOf(sharing, manifest.sharing)) return true;
  const { epoch } = manifest.sharing;
  return sharing.epoch === epoch ? !manifest.siblings.includes(printId(sharing.shid)) : sharing.epoch < epoch;
}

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
  records: readonly ClaimedSharing[],
): M | undefined {
  if (manifests.length === 0) return undefined;
  // Two manifests of equal rank can vouch for different configurations, so the later one wins.
  const newest = manifests.reduce((a, b) =>
    isNewer(b, a) || (!isNewer(a, b) && b.written > a.written) ? b : a,
  );
  const isSame = (sharing: ClaimedSharing): boolean => isSameSharing(sharing, newest.sharing);
  const isEarlier = (sharing: ClaimedSharing): boolean =>
    sharing.epoch < newest.sharing.epoch && !lacksChainCodeOf(sharing, newest.sharing);
  const isTrusted = isConfirmed(newest)
    ? manifests.filter(isConfirmed).every(({ sharing }) => isSame(sharing) || isEarlier(sharing))
    : [...manifests.map(({ sharing }) => sharing), ...records].every(isSame);
  return isTrusted ? newest : undefined;
}

/**
 * Returns a reason to ignore the manifest, if it conflicts with the shares in the state folder (`key`).
 * Returns undefined if the manifest may be used.
 */
export function whyOverruled(manifest: BackupManifest, key: StoredKey | undefined): string | undefined {
  const others = key?.sharings.filter(({ sharing }) => !isSameSharing(sharing, manifest.sharing)) ?? [];
  if (!isConfirmed(manifest))
    return others.length > 0
      ? 'it is unconfirmed, and the state folder has other shares of its key'
      : undefined;
  const own = others.find(
    ({ sharing, confirmed, origin }) =>
      confirmed || (origin !== 'backup' && sharing.epoch < manifest.sharing.epoch),
  );
  if (own === undefined) return undefined;
  if (own.sharing.epoch >= manifest.sharing.epoch)
    return `it does not follow the share of epoch ${own.sharing.epoch} in the state folder`;
  // Using the manifest would erase `own`. But a sharing does not name its predecessor, and a higher epoch
  // proves nothing: epochs are used again after `backup recover --epoch`, and after a second import of a key.
  // Dates do not help either, because a clock can be wrong.
  return `it may be older than the share of epoch ${own.sharing.epoch} in the state folder, so the other holders must confirm its shares`;
}
