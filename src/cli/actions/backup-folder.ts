/** Reads a folder of backups as a daemon writes it, and finds the backups of each key that may hold the share in force. */
import { join } from 'node:path';
import { MpcError, type PartyName } from '../../core/errors.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { printId } from '../../protocol/key-share.js';
import { displayPath, isPlainFile, listFolder } from '../../storage/files/files.js';
import { readBackup } from './backup-files.js';

/** Most files in a folder: monthly backups of a thousand keys for eight years. */
const MAX_FILES = 100_000;

/** Party, first digits of the key id, and epoch in the name that a daemon gives a backup. */
const DAEMON_NAME = /^(.+)-([0-9a-f]{8})-epoch-(\d+)-.*\.backup$/;

export interface BackupFile {
  readonly file: string;
  readonly backup: Backup;
}

export interface KeyBackups {
  readonly keyId: string;
  /** The backups of the highest epoch. */
  readonly newest: readonly BackupFile[];
  /** Those of the epoch before. A daemon backs up a share before it comes into force, so the newest may be of a refresh that failed. */
  readonly earlier: readonly BackupFile[];
}

export interface BackupFolder {
  /** Sorted by key id. */
  readonly keys: readonly KeyBackups[];
  /** Files that cannot be read, and may hold a newest backup. */
  readonly damaged: readonly { readonly file: string; readonly error: MpcError }[];
  /** The other parties that have backups here. */
  readonly others: readonly PartyName[];
  /** How many files are of no use: older backups, those of other parties, and files that are no backups. */
  readonly ignored: number;
}

/** The backups of `party` in `folder`, without its subfolders. Throws `FILE` when the folder cannot be listed. */
export function readBackupFolder(folder: string, party: PartyName): BackupFolder {
  const names = listFolder(folder).toSorted();
  if (names.length > MAX_FILES)
    throw new MpcError('FILE', `${displayPath(folder)} has more than ${MAX_FILES} files`, {
      hint: 'move old backups out of the folder',
    });
  const byKey = new Map<string, BackupFile[]>();
  const others = new Set<PartyName>();
  const unread: { name: string; file: string; error: MpcError }[] = [];
  for (const name of names) {
    const file = join(folder, name);
    // Reading a pipe would never end.
    if (!isPlainFile(file)) continue;
    try {
      const backup = readBackup(file);
      const keyId = printId(backup.subject.keyId);
      if (backup.subject.party !== party) others.add(backup.subject.party);
      else byKey.set(keyId, ofLastEpochs([...(byKey.get(keyId) ?? []), { file, backup }]));
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      if (/^[^.].*\.(backup|hex)$/i.test(name)) unread.push({ name, file, error });
    }
  }
  const keys = [...byKey.keys()].toSorted().map((keyId): KeyBackups => {
    const all = byKey.get(keyId)!;
    const newest = all.filter((each) => epochOf(each) === epochOf(all[0]!));
    return { keyId, newest, earlier: all.slice(newest.length) };
  });
  const epochs = new Map(keys.map(({ keyId, newest }) => [keyId.slice(0, 8), epochOf(newest[0]!)]));
  const damaged = unread.filter(({ name }) => {
    const [, owner = party, key = '', epoch = ''] = DAEMON_NAME.exec(name) ?? [];
    return owner === party && Number(epoch) >= (epochs.get(key) ?? 0);
  });
  const used = [...byKey.values()].flat().length + damaged.length;
  return { keys, damaged, others: [...others].toSorted(), ignored: names.length - used };
}

export const epochOf = ({ backup }: BackupFile): number => backup.subject.epoch;

/** The files of the two highest epochs, the highest first. */
function ofLastEpochs(files: readonly BackupFile[]): BackupFile[] {
  const sorted = files.toSorted((a, b) => epochOf(b) - epochOf(a));
  const epochs = [...new Set(sorted.map(epochOf))].slice(0, 2);
  return sorted.filter((each) => epochs.includes(epochOf(each)));
}

/** The error for a folder without a sound backup of `party`. */
export function noBackups(folder: string, party: PartyName, { others, damaged }: BackupFolder): MpcError {
  const [first] = damaged;
  const what = `${displayPath(folder)} holds no backup of ${party}`;
  if (first !== undefined)
    return new MpcError('BACKUP', `${what} that can be read: ${first.file}: ${first.error.message}`, {
      hint: first.error.hint,
    });
  return new MpcError('BACKUP', others.length === 0 ? what : `${what}, only those of ${others.join(', ')}`, {
    hint: `name the folder with the backups of ${party}; subfolders are not read`,
  });
}
