/**
 * A holder keeps the backup of each peer that the others cannot do without. These copies are in a subfolder
 * of its backup folder that is named after the peer, where a recovery of that peer looks for them.
 */
import { join } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import type { Sharing } from '../../../mpc/protocol/key-share.js';
import { makeFolder } from '../../storage/files/files.js';
import { type BackupFolder, backupStem, freeBackupFile } from './backup-folder.js';
import { writeBackupFile } from './stored-backup.js';

export const peerFolderOf = ({ path }: BackupFolder, peer: PartyName): string => join(path, peer);

/** Writes a verified backup of the share of `peer`. Throws `FILE` or `BACKUP`. */
export function storePeerCopy(
  folder: BackupFolder,
  peer: PartyName,
  sharing: Sharing,
  backup: Uint8Array,
): void {
  const subfolder = peerFolderOf(folder, peer);
  makeFolder(subfolder);
  writeBackupFile(freeBackupFile(subfolder, backupStem(peer, sharing)), backup);
}
