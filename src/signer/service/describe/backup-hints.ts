/**
 * Builds the hints that say which command fixes missing backups. They appear in `status`, in the console and
 * in warnings.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { isProven } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import type { BackupFolderState } from '../../daemon/keys/backup-coverage.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey, PublicStore } from '../../storage/keystore/keystore.js';

const HINTS = {
  none: (at, there) => `backups are not set up at ${at}: run \`ecdsa-mpc backup setup PUBLIC-KEY\`${there}`,
  ready: (at, there) =>
    `to create the missing backups at ${at}, run \`ecdsa-mpc backup create --all\`${there}`,
  failing: (at, there) =>
    `restore the backup folder at ${at}, or run \`ecdsa-mpc backup setup PUBLIC-KEY --folder DIR\`${there}`,
  unknown: (at, there) => `no report on backups has come from ${at}: run \`ecdsa-mpc status\`${there}`,
} satisfies Record<BackupFolderState | 'unknown', (at: string, there: string) => string>;

/** Groups `parties` by the state of their backup folder, and returns one hint for each group. */
export function backupHints(
  self: PartyName,
  parties: readonly PartyName[],
  folderOf: (party: PartyName) => BackupFolderState | undefined,
): string[] {
  const distinct = [...new Set(parties)].toSorted();
  return Object.entries(HINTS).flatMap(([state, hint]) => {
    const at = distinct.filter((party) => (folderOf(party) ?? 'unknown') === state);
    return at.length === 0 ? [] : [hint(at.join(', '), at.every((party) => party === self) ? '' : ' there')];
  });
}

/** The maximum number of keys that a hint names. */
const MAX_NAMED = 10;

/**
 * Returns a hint to refresh the keys whose shares were created by version 0.1.0.
 *
 * Such a key could lose its attributes, such as its name, in a recovery. The attributes are backed up in a
 * "manifest" file, which a recovery may ignore unless it proves that all holders have stored their shares.
 * For shares from 0.1.0, there is no such proof.
 */
export function refreshHints(store: PublicStore, keys: readonly ListedKey[]): string[] {
  const names = keys.filter((key) => hasVersion010Shares(store, key)).map(nameOf);
  if (names.length === 0) return [];
  const more = names.length > MAX_NAMED ? `, and ${names.length - MAX_NAMED} more` : '';
  return [
    `a recovery may not restore the attributes of keys whose shares are from version 0.1.0 (${names.slice(0, MAX_NAMED).join(', ')}${more}): run \`ecdsa-mpc refresh --key KEY\` for each`,
  ];
}

function hasVersion010Shares(store: PublicStore, key: ListedKey): boolean {
  const { isDateEstimated, origin } = inForce(key);
  // Loading a whole key is slow, so rule out most keys first. Version 0.1.0 stored no date with a share. So
  // only a share that was restored from a backup can be that old and have an exact date.
  if (key.terms.deletedAt !== null || (!isDateEstimated && origin !== 'backup')) return false;
  try {
    return !isProven(inForce(store.key(key.keyId)!).sharing);
  } catch (error) {
    // A damaged key is reported separately.
    if (error instanceof MpcError && error.code === 'FILE') return false;
    throw error;
  }
}
