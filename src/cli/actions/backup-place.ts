/** Where a command writes a backup, and for which recovery key. */
import { resolve } from 'node:path';
import { MpcError } from '../../core/errors.js';
import { readRecipientText } from '../../party/backups/recipient-text.js';
import type { CommandOrder, OperationResult } from '../../service/schemas.js';

type Place = CommandOrder<'backup'>['backup'];

/** The recovery key as text, and an absolute path: a daemon runs in another folder, and may not read its user's files. */
export const backupPlace = (to: string, out: string): Place => ({
  to: readRecipientText(to),
  file: resolve(out),
});

/** The options of commands that make a new share, and back it up before it is in force. */
export interface NewShareOptions {
  readonly verbose?: boolean;
  readonly backupTo?: string;
  readonly backupOut?: string;
}

export function backupOf({ backupTo, backupOut }: NewShareOptions): Place | undefined {
  if (backupTo === undefined && backupOut === undefined) return undefined;
  if (backupTo === undefined || backupOut === undefined)
    throw new MpcError('USAGE', '--backup-to and --backup-out belong together', {
      hint: 'give both the recovery key and the file for the backup',
    });
  return backupPlace(backupTo, backupOut);
}

/** Tells where the new share was backed up: as the user has named the file, or as the settings of the daemon have. */
export const backupLines = (
  { epoch, backup }: OperationResult<'refresh' | 'reshare'>,
  { backupOut, verbose }: NewShareOptions,
): string[] =>
  backup === undefined
    ? []
    : [`  Backup${verbose ? ` of epoch ${epoch}` : ''} written to ${backupOut ?? backup.file}`];
