/** Backs up the share in force of a stored key: a command of daemons, and one that works without any. */

import { type BackupContext, backUpStored, confirmedOf, newTarget } from '../party/backups/stored-backup.js';
import { chooseKey } from '../party/choose-key.js';
import { describeBackup } from './describe.js';
import type { CommandOrder, CommandResult } from './schemas.js';

export async function createBackup(
  { key, backup }: CommandOrder<'backup'>,
  context: BackupContext,
): Promise<CommandResult<'backup'>> {
  const { store } = context;
  const sharing = confirmedOf(chooseKey(store, key));
  const target = newTarget(backup);
  using share = store.loadShare(sharing.keyId, sharing.shid);
  const made = await backUpStored(share, target, context);
  return describeBackup(store.party, sharing, made);
}
