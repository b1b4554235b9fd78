/**
 * The backups that clients ask for. They go into the folder and to the recovery key that the settings name. There is one for
 * each share, so that no client can fill the disk.
 */

import { z } from 'zod';
import { equalBytes } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import type { BackupFolder } from '../../daemon/keys/backups.js';
import { backupField } from '../../party/backups/backup-field.js';
import { confirmedOf, type MadeBackupFile } from '../../party/backups/stored-backup.js';
import { keyField } from '../../party/operations/fields.js';
import { parseBackup } from '../../protocol/backup/backup-file.js';
import { fingerprint } from '../../protocol/backup/recipient.js';
import { recipientFromText } from '../../protocol/backup/trustees-file.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { exists, readText } from '../../storage/files/files.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { describeBackup } from '../describe.js';
import { parse } from '../parse.js';
import type { CommandResult } from '../schemas.js';
import type { Order } from './clients.js';
import type { ClientView, Run } from './view.js';

/** `backup` in the order of a client. With `to` a client makes sure of the recovery key. */
export const clientBackupField = backupField.pick({ to: true }).partial().optional();

/** The order of the command `backup`. */
export const clientBackupOrder = z.strictObject({ key: keyField, backup: clientBackupField });

/** Where the backup goes. Throws `FORBIDDEN` when `backup` chooses anything else, or the settings name no folder. */
export function checkBackup({ client, service }: ClientView, backup: unknown): BackupFolder {
  const refused = (what: string, hint: string): MpcError =>
    new MpcError('FORBIDDEN', `the client ${client.name} may not ${what}`, { hint });
  if (typeof backup === 'object' && backup !== null && 'file' in backup)
    throw refused(
      'choose the file of a backup',
      'leave `file` out: the settings of the daemon name a folder',
    );
  const { to } = parse(clientBackupOrder, { backup }).backup ?? {};
  const { folder } = service.context.backups;
  if (folder === undefined)
    throw refused(
      'have a backup made: the settings name no folder for it',
      'have the operator write "backup": {"to": "FILE", "folder": "FOLDER"} into settings.json',
    );
  if (to !== undefined && fingerprintIn(to) !== folder.recipient)
    throw refused(
      'choose the recovery key',
      'leave `to` out: the settings of the daemon name the recovery key',
    );
  return folder;
}

function fingerprintIn(text: string): string | undefined {
  try {
    return fingerprint(recipientFromText(text));
  } catch (error) {
    if (error instanceof MpcError) return undefined;
    throw error;
  }
}

/** Backs up the share in force of one of the client's keys, unless its backup is in the folder already. */
export async function backUpFor(
  view: ClientView,
  { backup, ...asked }: Order,
  run: Run<'backup'>,
): Promise<CommandResult<'backup'>> {
  const { self, signal } = view.service.context;
  const folder = checkBackup(view, backup);
  const wanted = parse(clientBackupOrder, asked).key;
  using _turn = await folder.turn.enter(signal);
  const key = view.key(wanted);
  const sharing = confirmedOf(key);
  const made = backupIn(folder, key, sharing);
  if (made !== undefined) return describeBackup(self, sharing, made);
  return await run({ key: printId(key.keyId), backup: { to: folder.to, file: folder.fileOf(sharing) } });
}

/** Throws `BACKUP` for a file that is damaged. */
function backupIn(
  folder: BackupFolder,
  { backups }: StoredKey,
  sharing: Sharing,
): MadeBackupFile | undefined {
  const made = backups.findLast(
    ({ shid, recipient, file }) =>
      equalBytes(shid, sharing.shid) && recipient === folder.recipient && folder.holds(file) && exists(file),
  );
  return made && { label: made.label, file: made.file, bytes: parseBackup(readText(made.file)).bytes };
}
