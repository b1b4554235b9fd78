/** Backs up the share in force of a stored key: a command of daemons, and one that works without any. */

import { type BackupContext, backUpStored, confirmedOf, newTarget } from '../party/backups/stored-backup.js';
import { chooseKey } from '../party/choose-key.js';
import { describeOutcome } from './describe.js';
import type { CommandOrder, OperationResult } from './schemas.js';

export async function createBackup(
  { key, backup }: CommandOrder<'backup'>,
  context: BackupContext,
): Promise<OperationResult> {
  const { store } = context;
  const sharing = confirmedOf(chooseKey(store, key));
  const target = newTarget(backup);
  using share = store.loadShare(sharing.keyId, sharing.shid);
  const made = await backUpStored(share, target, context);
  return describeOutcome(store.party, 'backup create', { sharing, backup: made });
}
