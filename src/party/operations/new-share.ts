/** The backup of a new share. It is made before the party proves the share, and so before the sharing can come into force. */
import type { KeyShare } from '../../protocol/key-share.js';
import { backUpStored, type MadeBackupFile } from '../backups/stored-backup.js';
import type { BackupInputs, KeyContext } from './operation.js';

/** A failed automatic backup ends the operation only if it `isRequired`. A backup that the user has asked for always is. */
export async function backUpNewShare(
  { keys, session, emit, clock, autoBackup, backupTarget, beforeBackup }: KeyContext & BackupInputs,
  share: KeyShare,
  { isRequired = false }: { readonly isRequired?: boolean } = {},
): Promise<MadeBackupFile | undefined> {
  const context = { ...session, store: keys.store, emit, clock, beforeBackup };
  if (backupTarget === undefined)
    return await (isRequired ? autoBackup?.backUp(share, context) : autoBackup?.tryBackUp(share, context));
  const made = await backUpStored(share, backupTarget(share), context);
  // The configured folder must stay current, too. The events are about the backup that the user has asked for.
  await autoBackup?.tryBackUp(share, { ...context, emit() {} });
  return made;
}
