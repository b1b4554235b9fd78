/** Turns command-line options into the destination of a backup: the file and the recovery key. */
import { resolve } from 'node:path';
import { MpcError } from '../../../core/errors.js';
import type { CommandParams, OperationResult } from '../../../signer/api/schemas.js';
import { readRecipientText } from '../../../signer/party/backups/recipient-text.js';

type BackupDestination = CommandParams<'backup'>['backup'];

/**
 * Returns the destination in the form that the daemon needs. The public recovery key is passed as text, not
 * as a path, because the daemon may be unable to read the user's files. The backup's path is absolute,
 * because the daemon has a different working folder.
 */
export const backupDestination = (to: string, out: string): BackupDestination => ({
  to: readRecipientText(to),
  file: resolve(out),
});

/**
 * The options of commands that create a new share, such as `refresh`. The share is backed up before it takes
 * effect.
 */
export interface NewShareOptions {
  readonly verbose?: boolean;
  readonly backupTo?: string;
  readonly backupOut?: string;
}

export function backupOf({ backupTo, backupOut }: NewShareOptions): BackupDestination | undefined {
  if (backupTo === undefined && backupOut === undefined) return undefined;
  if (backupTo === undefined || backupOut === undefined)
    throw new MpcError('USAGE', '--backup-to and --backup-out belong together', {
      hint: 'give both the recovery key and the file for the backup',
    });
  return backupDestination(backupTo, backupOut);
}

/**
 * Returns the output line that says where the new share was backed up. The line shows the path as the user
 * typed it. If the user gave no path, it shows the path that the daemon chose from its settings.
 */
export const backupLines = (
  { epoch, backup }: OperationResult<'refresh' | 'reshare'>,
  { backupOut, verbose }: NewShareOptions,
): string[] =>
  backup === undefined
    ? []
    : [`  Backup${verbose ? ` of epoch ${epoch}` : ''} written to ${backupOut ?? backup.file}`];
