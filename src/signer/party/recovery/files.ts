/** Reads and groups backup files, and names them in messages. */
import { toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { type Backup, parseBackup } from '../../../mpc/backup/backup-file.js';
import type { ClaimedSharing } from '../../../mpc/protocol/key-share.js';
import { recordOf } from '../../../mpc/protocol/stored-sharing.js';
import { isPlainFile, readText } from '../../storage/files/files.js';
import { isFaultOfFile } from '../backups/faults.js';
import type { BackupManifest } from '../backups/manifest-file.js';
import type { BackupFile } from '../backups/restore.js';
import { libraryBackupIn } from './library-file.js';

export type ManifestFile = BackupManifest & { readonly file: string };

export interface FileProblem {
  readonly file: string;
  readonly keyId?: string | undefined;
  readonly reason: string;
}

/** Joins the first ten items, and counts the rest. */
export const listed = (items: readonly string[]): string =>
  `${items.slice(0, 10).join(', ')}${items.length > 10 ? `, and ${items.length - 10} more` : ''}`;

/** Reads and parses a backup file. Does not verify that the backup really contains the share. */
export function readBackup(file: string): Backup {
  const text = readText(file);
  try {
    return parseBackup(text);
  } catch (error) {
    if (!libraryBackupIn(new TextEncoder().encode(text))) throw error;
    throw new MpcError('BACKUP', 'this is a backup of the wallet library, not of a daemon', {
      hint: 'only recoverShare opens it; `ecdsa-mpc backup verify FILE` verifies one such file at a time',
    });
  }
}

/** Like {@link readBackup}, but returns undefined if the file is damaged, or is no backup. */
export function readIfBackup(file: string): Backup | undefined {
  try {
    // Read only a regular file, because reading a named pipe could block forever.
    return isPlainFile(file) ? readBackup(file) : undefined;
  } catch (error) {
    if (isFaultOfFile(error)) return undefined;
    throw error;
  }
}

/** Runs `action`. If it throws an `MpcError`, prefixes the error's message with the file name. */
export async function inFile<T>(file: string, action: () => T | Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw new MpcError(error.code, `${file}: ${error.message}`, { hint: error.hint, cause: error });
  }
}

export const ownersOf = (files: readonly BackupFile[]): PartyName[] =>
  [...new Set(files.map(({ backup }) => backup.subject.party))].toSorted();

export const subjectOf = ({ backup }: BackupFile): ClaimedSharing => backup.subject;

export const labelOf = ({ name, keyId }: { name: string | undefined; keyId: string }): string =>
  name === undefined ? keyId.slice(0, 8) : `${name} (${keyId.slice(0, 8)})`;

export function addTo<T>(groups: Map<string, T[]>, id: string, item: T): void {
  if (!groups.has(id)) groups.set(id, []);
  groups.get(id)!.push(item);
}

/** Groups backups by all fields of their sharing, because a forged sharing may have the id of a real one. */
export function bySharing<F extends BackupFile>(files: readonly F[]): F[][] {
  const groups = new Map<string, F[]>();
  for (const each of files) addTo(groups, toHex(recordOf(subjectOf(each))), each);
  return [...groups.values()];
}
