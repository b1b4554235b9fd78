/** Backs up the current share of a stored key. The command works both in a daemon and without one. */

import type { CommandParams, CommandResult } from '../../api/schemas.js';
import {
  type BackupContext,
  backUpStored,
  confirmedOf,
  newTarget,
} from '../../party/backups/stored-backup.js';
import { chooseKey } from '../../party/choose-key.js';
import { describeBackup } from '../describe/describe.js';

export async function createBackup(
  { key, backup }: CommandParams<'backup'>,
  context: BackupContext,
): Promise<CommandResult<'backup'>> {
  const { store } = context;
  const sharing = confirmedOf(chooseKey(store, key));
  const target = newTarget(backup);
  using share = store.loadShare(sharing.keyId, sharing.shid);
  const made = await backUpStored(share, target, context);
  return describeBackup(store.party, sharing, made);
}
