/**
 * Backs up a new share. This happens before the party proves that it holds the share, and so before the
 * sharing can come into force.
 */
import type { KeyShare } from '../../protocol/key-share.js';
import { backUpStored, type WrittenBackup } from '../backups/stored-backup.js';
import type { BackupInputs, KeyContext } from '../operation.js';

/**
 * Creates the backup that the user requested, and the automatic backup. A failure of the requested backup
 * always aborts the operation. Without a requested backup, a failure of the automatic one aborts it only if
 * `isRequired` is set.
 */
export async function backUpNewShare(
  { keys, session, emit, clock, autoBackup, backupTarget, beforeBackup }: KeyContext & BackupInputs,
  share: KeyShare,
  { isRequired = false }: { readonly isRequired?: boolean } = {},
): Promise<WrittenBackup | undefined> {
  const context = { ...session, store: keys.store, emit, clock, beforeBackup };
  if (backupTarget === undefined)
    return await (isRequired ? autoBackup?.backUp(share, context) : autoBackup?.tryBackUp(share, context));
  const made = await backUpStored(share, backupTarget(share), context);
  // Also keep the configured backup folder up to date. Emit no events for it, because the events describe the
  // backup that the user requested.
  await autoBackup?.tryBackUp(share, { ...context, emit() {} });
  return made;
}
