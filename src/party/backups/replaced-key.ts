/**
 * Prevents a recovered party from going back to a recovery key that was replaced. The party's settings may
 * come from an old copy, so a recovery records which recovery key the newest backups use. If the settings
 * name another key, no share is encrypted to it until the operator has run `backup setup`.
 */
import { equalBytes, randomBytes } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { verifyBackup } from '../../protocol/backup/backup.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { fingerprint } from '../../protocol/backup/recipient.js';
import { inlineCompute } from '../../protocol/compute/inline.js';
import type { Sharing } from '../../protocol/key-share.js';
import type { Compute } from '../../protocol/session/run.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import type { Keystore, PublicStore } from '../../storage/keystore/keystore.js';
import { recoveryStateOf } from './losses.js';
import { type BackupFile, recordFound } from './restore.js';
import { dateInLabel } from './stored-backup.js';

/** The use of a recovery key for one backup. `recipient` is the key's fingerprint. */
export interface RecoveryKeyUse {
  readonly recipient: string;
  /** The time of the backup (ISO 8601), or an empty string if its label has no date. */
  readonly madeAt: string;
}

export const useOf = memoized(
  ({ subject, recipient }: Backup): RecoveryKeyUse => ({
    recipient: fingerprint(recipient),
    madeAt: dateInLabel(subject.label) ?? '',
  }),
);

/** Whether `a` is later than `b`. Compares whole seconds, because labels have no finer resolution. */
const isLater = (a: RecoveryKeyUse, b: RecoveryKeyUse): boolean =>
  a.madeAt.slice(0, 19) > b.madeAt.slice(0, 19);

/** The backups of a sharing that were made after `since`, the newest first. */
const laterBackups = (sharing: Sharing, files: readonly BackupFile[], since?: RecoveryKeyUse): BackupFile[] =>
  files
    .filter(({ backup }) => since === undefined || isLater(useOf(backup), since))
    .filter(({ backup }) => isSameSharing(backup.subject, sharing))
    .toSorted((a, b) => useOf(b.backup).madeAt.localeCompare(useOf(a.backup).madeAt));

/**
 * Caches whether each backup is valid. Verifying is slow, and each backup of a share is compared with all
 * later ones.
 */
const verdicts = new WeakMap<Backup, boolean>();

/**
 * Returns the first of `files` that has a valid proof. A backup that is not decrypted counts only with such a
 * proof, which nobody can create without the share.
 */
async function firstProved(
  files: readonly BackupFile[],
  compute: Compute = inlineCompute(randomBytes),
): Promise<BackupFile | undefined> {
  for (const file of files) {
    const { backup } = file;
    try {
      if (verdicts.get(backup) === false) continue;
      if (!verdicts.has(backup)) await verifyBackup(compute, backup);
      verdicts.set(backup, true);
      return file;
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      verdicts.set(backup, false);
    }
  }
  return undefined;
}

/**
 * Returns the newest valid backup in `others` of the same share as `opened`, if it is later than `opened` and
 * uses another recovery key.
 */
export async function newerBackupOf(
  opened: Backup,
  others: readonly BackupFile[],
  compute?: Compute,
): Promise<BackupFile | undefined> {
  const isForOther = ({ backup }: BackupFile): boolean => useOf(backup).recipient !== useOf(opened).recipient;
  const later = laterBackups(opened.subject, others, useOf(opened));
  const newest = later.some(isForOther) ? await firstProved(later, compute) : undefined;
  return newest && isForOther(newest) ? newest : undefined;
}

/**
 * For each stored share of a key, checks whether a later backup uses a recovery key that the store does not
 * know, and records that recovery key. `files` must be backups of one key.
 *
 * Later backups to the share's first recovery key are ignored, because they prove nothing: the store may come
 * from an old copy, and its daemon may have created them with old settings.
 */
export async function noteLaterKeys(
  store: Keystore,
  files: readonly BackupFile[],
  compute?: Compute,
): Promise<void> {
  const key = files[0] && store.key(files[0].backup.subject.keyId);
  if (key === undefined) return;
  for (const { sharing } of key.sharings) {
    const records = key.backups.filter(({ shid }) => equalBytes(shid, sharing.shid));
    const [first] = records;
    const isNew = ({ backup }: BackupFile): boolean =>
      records.every(({ recipient }) => recipient !== useOf(backup).recipient);
    const later = laterBackups(sharing, files, first).filter(
      ({ backup }) => useOf(backup).recipient !== first?.recipient,
    );
    const newest = later.some(isNew) ? await firstProved(later, compute) : undefined;
    if (newest === undefined || !isNew(newest)) continue;
    recoveryStateOf(store).noteRecoveryKey(useOf(newest.backup).recipient);
    // Also record the backup, so that repeating the recovery does not undo the operator's `backup setup`.
    recordFound(store, newest);
  }
}

/**
 * Returns the error that forbids encrypting to `configured`, the recovery key in the settings. Returns
 * undefined if that key may be used.
 */
export function replacedKeyError(store: PublicStore, configured: string): MpcError | undefined {
  const other = recoveryStateOf(store).recoveryKeys.find((each) => each !== configured);
  if (other === undefined) return undefined;
  return new MpcError(
    'CONFIG',
    `the newest recovered backups of ${store.party} are for the recovery key SHA-256 ${other}, so the one in the settings (SHA-256 ${configured}) may have been replaced`,
    {
      hint: 'backups and refreshes fail until you run `ecdsa-mpc backup setup PUBLIC-KEY` with the right one',
    },
  );
}

/** Throws `CONFIG` if the recovery key of the settings may have been replaced. */
export function checkNotReplaced(store: PublicStore, configured: string): void {
  const error = replacedKeyError(store, configured);
  if (error !== undefined) throw error;
  // The settings are up to date, so any later change to them is the operator's own choice, and needs no
  // check.
  recoveryStateOf(store).acceptRecoveryKey();
}
