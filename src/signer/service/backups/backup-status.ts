/**
 * Implements the command `backup-status`. It lists the holders that have no backup, for one key or for all
 * keys. The command line calls it right after an operation that creates shares.
 */

import { pause } from '../../../core/clock.js';
import type { CommandParams, CommandResult } from '../../api/schemas.js';
import type { BackupSettings } from '../../config/settings.js';
import type { MissingBackups } from '../../daemon/keys/backup-coverage.js';
import { chooseKey } from '../../party/choose-key.js';
import type { Keystore, ListedKey } from '../../storage/keystore/keystore.js';
import { backupHints, copiesHints, exposureText } from '../describe/backup-hints.js';
import { stateOfKey } from '../describe/describe.js';
import { describeBackupStatus, describeBackups, exposuresOf } from '../describe/describe-backups.js';
import type { DaemonView, ServiceParts, User } from '../parts.js';

type BackupStatusParams = CommandParams<'backup-status'>;
type BackupStatusResult = CommandResult<'backup-status'>;

/**
 * How long the command waits for the peers to report their backups, because a peer may finish later than this
 * party. `pause` is the polling interval, and `most` is the time limit.
 */
const REPORT_MILLIS = { pause: 50, most: 3_000 } as const;

const keysOf = (store: Keystore, { key }: BackupStatusParams): readonly ListedKey[] =>
  store.list(key === undefined ? undefined : [chooseKey(store, key).keyId]);

export async function backupStatus(
  parts: ServiceParts,
  params: BackupStatusParams,
  { signal }: User,
): Promise<BackupStatusResult> {
  const { self, store, clock, isUp } = parts.context;
  const { coverage, backups } = parts.daemon;
  const keys = keysOf(store, params);
  const isExpected = ({ parties, withoutCopies }: MissingBackups): boolean =>
    parties.some(
      (party) =>
        coverage.folderOf(party) === 'ready' && (party === self ? withoutCopies.includes(self) : isUp(party)),
    );
  await backups.checkFolder();
  for (let waited = 0; waited < REPORT_MILLIS.most; waited += REPORT_MILLIS.pause) {
    if (!coverage.missing(keys).some(isExpected)) break;
    await pause(clock, REPORT_MILLIS.pause, signal);
  }
  return { event: 'backup-status', party: self, backups: describeBackupStatus(parts, keys) };
}

/**
 * The result of `backup-status` without a daemon. It covers only this party's backups, because no peer
 * reports are available.
 */
export function ownBackupStatus(
  store: Keystore,
  params: BackupStatusParams,
  setting: BackupSettings | undefined,
): BackupStatusResult {
  const { party } = store;
  const keys = keysOf(store, params);
  const missing = keys
    .filter((key) => stateOfKey(key).backedUp === undefined)
    .map((key) => ({ key, parties: [party], withoutCopies: [], needsRefresh: false }));
  const state = setting === undefined ? 'undecided' : setting.to === null ? 'declined' : 'ready';
  const hints = backupHints(party, missing[0]?.parties ?? [], () => state);
  return { event: 'backup-status', party, backups: { ...describeBackups(missing, keys.length), hints } };
}

/** `reason` is undefined if all backups are current. `key` is set if the backup of one key has failed. */
export function firstBackupProblem({
  context,
  daemon,
}: DaemonView): Record<'key' | 'reason', string | undefined> {
  const [reason] = daemon.backups.problems();
  const [key] = context.backups.auto?.failures.keys() ?? [];
  return { key, reason };
}

/** Says why backups that were written do not protect a key, if there is such a reason. Visits all keys. */
export function firstBackupGap({ context, daemon: { coverage } }: DaemonView): string | undefined {
  const keys = context.store.list();
  const [exposed] = exposuresOf(coverage.exposed(keys));
  if (exposed !== undefined) return exposureText(exposed);
  return copiesHints(coverage.missing(keys).filter(({ needsRefresh }) => needsRefresh))[0];
}
