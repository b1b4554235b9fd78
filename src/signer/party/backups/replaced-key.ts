/**
 * Prevents a recovered party from encrypting new backups to an old recovery key that the operator has
 * replaced.
 *
 * After a recovery, the party's settings may come from an old copy, and so may name the old recovery key. The
 * recovery therefore records which recovery key the newest backups use. If the settings name a different
 * recovery key, the party refuses to use it until the operator has run `backup setup`.
 */
import { equalBytes, randomBytes } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { verifyBackup } from '../../../mpc/backup/backup.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { inlineCompute } from '../../../mpc/protocol/compute/inline.js';
import type { ClaimedSharing } from '../../../mpc/protocol/key-share.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import type { Keystore, PublicStore } from '../../storage/keystore/keystore.js';
import { isFaultOfFile } from './faults.js';
import { recoveryStateOf } from './losses.js';
import { type BackupFile, recordFound } from './restore.js';
import { dateInLabel } from './stored-backup.js';

/**
 * Says which recovery key a backup uses, and when the backup was made. `recipient` is the fingerprint of the
 * recovery key.
 */
export interface RecoveryKeyUse {
  readonly recipient: string;
  /**
   * The time of the backup (ISO 8601), taken from the label inside the backup. Empty if the label has no
   * date.
   */
  readonly madeAt: string;
}

export const recoveryKeyUseOf = memoized(
  ({ subject, recipient }: Backup): RecoveryKeyUse => ({
    recipient: fingerprint(recipient),
    madeAt: dateInLabel(subject.label) ?? '',
  }),
);

/** Whether `a` is later than `b`. Compares whole seconds, because labels have no finer resolution. */
const isLater = (a: RecoveryKeyUse, b: RecoveryKeyUse): boolean =>
  a.madeAt.slice(0, 19) > b.madeAt.slice(0, 19);

/** The backups of a sharing that were made after `since`, the newest first. */
const laterBackups = (
  sharing: ClaimedSharing,
  files: readonly BackupFile[],
  since?: RecoveryKeyUse,
): BackupFile[] =>
  files
    .filter(({ backup }) => since === undefined || isLater(recoveryKeyUseOf(backup), since))
    .filter(({ backup }) => isSameSharing(backup.subject, sharing))
    .toSorted((a, b) => recoveryKeyUseOf(b.backup).madeAt.localeCompare(recoveryKeyUseOf(a.backup).madeAt));

/**
 * Caches whether each backup is valid. Verifying is slow, and a recovery may ask about the same backup many
 * times.
 */
const verdicts = new WeakMap<Backup, boolean>();

/**
 * Returns the first of `files` that is valid. A backup is verified without decrypting it, by the proof that
 * it includes. Only somebody who knows the share can create that proof.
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
      if (!isFaultOfFile(error)) throw error;
      verdicts.set(backup, false);
    }
  }
  return undefined;
}

/**
 * Looks in `others` for a valid backup of the same share as the decrypted backup `opened`, with a newer
 * recovery key. A recovery key is as old as the first valid backup that uses it. Later backups for an old key
 * prove nothing, because a daemon that was restored with old settings may have made them.
 */
export async function newerBackupOf(
  opened: Backup,
  others: readonly BackupFile[],
  compute?: Compute,
): Promise<BackupFile | undefined> {
  const useOf = ({ backup }: BackupFile): RecoveryKeyUse => recoveryKeyUseOf(backup);
  const own = recoveryKeyUseOf(opened);
  const oldestFirst = laterBackups(opened.subject, others).toReversed();
  const forKey = (key: string): BackupFile[] => oldestFirst.filter((file) => useOf(file).recipient === key);
  const earlier = forKey(own.recipient).filter((file) => isLater(own, useOf(file)));
  // Verifying is slow, so first leave out the keys that cannot be newer.
  const later = laterBackups(opened.subject, others, earlier[0] ? useOf(earlier[0]) : own);
  const keys = new Set(later.map((file) => useOf(file).recipient).filter((key) => key !== own.recipient));
  let newest = keys.size === 0 ? undefined : await firstProved(earlier, compute);
  for (const key of keys) {
    const first = await firstProved(forKey(key), compute);
    if (first !== undefined && isLater(useOf(first), newest ? useOf(newest) : own)) newest = first;
  }
  return newest && useOf(newest).recipient !== own.recipient ? newest : undefined;
}

/**
 * Detects that the operator has replaced the recovery key without the key store knowing of it. That can
 * happen if the store was restored from an old copy. All `files` must be backups of the same signing key.
 *
 * For each stored share, this function finds the newest valid backup in `files`. If that backup's recovery
 * key is new for the share, the recovery key is recorded.
 *
 * The search starts from the share's first recorded backup (`first`), and considers only later backups with
 * another recovery key. A later backup with the same recovery key proves nothing: a daemon that was restored
 * with old settings may have made it.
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
      records.every(({ recipient }) => recipient !== recoveryKeyUseOf(backup).recipient);
    const later = laterBackups(sharing, files, first).filter(
      ({ backup }) => recoveryKeyUseOf(backup).recipient !== first?.recipient,
    );
    const newest = later.some(isNew) ? await firstProved(later, compute) : undefined;
    if (newest === undefined || !isNew(newest)) continue;
    recoveryStateOf(store).noteRecoveryKey(recoveryKeyUseOf(newest.backup).recipient);
    // Also record the backup, so that the store knows its recovery key from now on. Otherwise a repeated
    // recovery would block backups again, even after the operator has run `backup setup`.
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
  // The settings name the right recovery key, so stop checking. Any later change of the settings is the
  // operator's own choice.
  recoveryStateOf(store).acceptRecoveryKey();
}
