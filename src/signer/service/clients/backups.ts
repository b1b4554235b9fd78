/**
 * Handles the backups that clients request. The daemon's settings determine the folder and the recovery key.
 * Each share gets only one backup, so that no client can fill the disk.
 */

import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import type { CommandResult } from '../../api/schemas.js';
import { backupField } from '../../party/backups/backup-field.js';
import { confirmedOf } from '../../party/backups/stored-backup.js';
import { keyField } from '../../party/request-fields.js';
import { describeBackup } from '../describe/describe.js';
import { parse } from '../parse.js';
import type { CallParams } from './clients.js';
import type { ClientView } from './view.js';

/**
 * The field `backup` in a client's call. A client can set `backup.to` to the public recovery key that it
 * expects. The call then fails if the daemon uses another one.
 */
export const clientBackupField = backupField.pick({ to: true }).partial().optional();

export const clientBackupParams = z.strictObject({ key: keyField, backup: clientBackupField });

/**
 * Throws `FORBIDDEN` in these cases:
 *
 * - `backup` names a file to write.
 * - `backup` names a recovery key that is not the configured one.
 * - No recovery key is configured.
 */
export function checkBackup({ client, service }: ClientView, backup: unknown): void {
  const refused = (what: string, hint: string): MpcError =>
    new MpcError('FORBIDDEN', `the client ${client.name} may not ${what}`, { hint });
  if (typeof backup === 'object' && backup !== null && 'file' in backup)
    throw refused(
      'choose the file of a backup',
      'leave `file` out: the settings of the daemon name a folder',
    );
  const { to } = parse(clientBackupParams, { backup }).backup ?? {};
  const { auto } = service.context.backups;
  if (auto === undefined)
    throw refused(
      'have a backup made: the settings name no recovery key',
      'have the operator run `ecdsa-mpc backup setup`',
    );
  if (to !== undefined && fingerprintIn(to) !== auto.fingerprint)
    throw refused(
      'choose the recovery key',
      'leave `to` out: the settings of the daemon name the recovery key',
    );
}

function fingerprintIn(text: string): string | undefined {
  try {
    return fingerprint(recipientFromText(text));
  } catch (error) {
    if (error instanceof MpcError) return undefined;
    throw error;
  }
}

/** Backs up the current share of one of the client's keys, unless the folder already has that backup. */
export async function backUpFor(
  view: ClientView,
  { backup, ...asked }: CallParams,
): Promise<CommandResult<'backup'>> {
  const { context, daemon } = view.service;
  checkBackup(view, backup);
  const sharing = confirmedOf(view.key(parse(clientBackupParams, asked).key));
  const made = await view.service.backUp(sharing);
  daemon.keyChanged(sharing.keyId);
  return describeBackup(context.self, sharing, made);
}
