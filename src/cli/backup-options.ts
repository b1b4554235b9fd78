/** The options of commands that make a new share, and back it up before it is in force. */
import type { Command } from 'commander';
import { MpcError } from '../core/errors.js';
import type { OperationResult } from '../service/schemas.js';
import { backupPlace } from './daemon.js';

export interface NewShareOptions {
  readonly backupTo?: string;
  readonly backupOut?: string;
}

export const withBackupOptions = (command: Command): Command =>
  command
    .option('--backup-to <file>', 'PEM public recovery key to encrypt a backup of the new share to')
    .option('--backup-out <file>', 'where to write that backup; a file that does not exist yet');

export async function backupOf({ backupTo, backupOut }: NewShareOptions) {
  if (backupTo === undefined && backupOut === undefined) return undefined;
  if (backupTo === undefined || backupOut === undefined)
    throw new MpcError('USAGE', '--backup-to and --backup-out belong together', {
      hint: 'say both to whom the backup is encrypted and where it is written',
    });
  return await backupPlace(backupTo, backupOut);
}

/** Tells where the new share was backed up: as the user has named the file, or as the settings of the daemon have. */
export const backupLines = ({ epoch, backup }: OperationResult, { backupOut }: NewShareOptions): string[] =>
  backup === undefined ? [] : [`  Backup of epoch ${epoch} written to ${backupOut ?? backup.file}`];
