/**
 * Builds the hints that say which command fixes missing backups. They appear in `status`, in the console and
 * in warnings.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { isProven } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import type { BackupFolderState, ExposedKey, MissingBackups } from '../../daemon/keys/backup-coverage.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey, PublicStore } from '../../storage/keystore/keystore.js';

const HINTS = {
  undecided: (at, there) =>
    `backups are not set up at ${at}, so new shares are refused: run \`ecdsa-mpc backup setup PUBLIC-KEY\`${there}, or with --none to do without`,
  declined: (at, there) =>
    `no backup is wanted at ${at}, so new shares get none: to change that, run \`ecdsa-mpc backup setup PUBLIC-KEY\`${there}`,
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

function namesOf(keys: readonly ListedKey[]): string {
  const more = keys.length > MAX_NAMED ? `, and ${keys.length - MAX_NAMED} more` : '';
  return `${keys.slice(0, MAX_NAMED).map(nameOf).join(', ')}${more}`;
}

const refreshCommand = (keys: readonly ListedKey[]): string =>
  `\`ecdsa-mpc refresh ${keys.length === 1 ? `--key ${nameOf(keys[0]!)}` : '--all'}\``;

/** Returns a hint to refresh the keys of which a holder lacks the copy of a peer's backup. */
export function copiesHints(missing: readonly MissingBackups[]): string[] {
  if (missing.length === 0) return [];
  const keys = missing.map(({ key }) => key);
  const owners = [...new Set(missing.flatMap(({ withoutCopies }) => withoutCopies))].toSorted();
  return [
    `the others cannot sign ${namesOf(keys)} without ${owners.join(' or ')}, and lack a current copy of that party's backup: to give them one, run ${refreshCommand(keys)}`,
  ];
}

/** Describes keys that the same recovery key opens through the same holders. */
export function exposureText(exposed: readonly ExposedKey[]): string {
  const { fingerprint, holders } = exposed[0]!;
  const keys = exposed.map(({ key }) => key);
  return `one recovery key (SHA-256 ${fingerprint}) opens the backups of ${holders.join(', ')}, and so the whole of ${namesOf(keys)}: give each its own with \`ecdsa-mpc backup setup PUBLIC-KEY\`, run ${refreshCommand(keys)}, and delete the old backups`;
}

/**
 * Returns a hint to refresh the keys whose shares were created by version 0.1.0.
 *
 * Such a key could lose its attributes, such as its name, in a recovery. The attributes are backed up in a
 * "manifest" file, which a recovery may ignore unless it proves that all holders have stored their shares.
 * For shares from 0.1.0, there is no such proof.
 */
export function refreshHints(store: PublicStore, keys: readonly ListedKey[]): string[] {
  const old = keys.filter((key) => hasVersion010Shares(store, key));
  if (old.length === 0) return [];
  return [
    `a recovery may not restore the attributes of keys whose shares are from version 0.1.0 (${namesOf(old)}): run \`ecdsa-mpc refresh --key KEY\` for each`,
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
