/**
 * Backs up a new share. This happens before this party proves to its peers that it holds the share, and so
 * before the new sharing can replace the old one.
 */
import type { KeyShare } from '../../../mpc/protocol/key-share.js';
import { backUpStored, type WrittenBackup } from '../backups/stored-backup.js';
import type { BackupInputs, KeyContext } from '../operation.js';

/**
 * Creates the backup that the user requested (`backupTarget`), and the automatic backup (`autoBackup`).
 * Either can be absent.
 *
 * A failure of the requested backup is always thrown. A failure of the automatic backup is thrown only if no
 * backup was requested and `isRequired` is set.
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
  // Also make the automatic backup. Emit no events for it, because the user should see only the events of the
  // requested backup.
  await autoBackup?.tryBackUp(share, { ...context, emit() {} });
  return made;
}
