/**
 * `ecdsa-mpc backup setup`: turns on automatic backups, and backs up every share, or records that no backup
 * is wanted. The command works whether or not the daemon is running.
 */

import { systemClock } from '../../../core/clock.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { WorkerPool } from '../../../mpc/protocol/compute/pool.js';
import type { CommandResult } from '../../../signer/api/schemas.js';
import { clusterParty, loadCluster } from '../../../signer/config/cluster.js';
import type { AutoBackup } from '../../../signer/party/backups/auto-backup.js';
import { PartyBackups } from '../../../signer/party/backups/party-backups.js';
import type { PartyEvent } from '../../../signer/party/events.js';
import { backUpAll } from '../../../signer/service/backups/backup-all.js';
import { displayPath } from '../../../signer/storage/files/files.js';
import { isDaemonRunning, runCommand } from '../../endpoints/control/client.js';
import { warn } from '../backup-warnings.js';
import { keyLabel } from '../brief.js';
import type { CommandContext } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { withStore } from '../store.js';
import { printJson, printLine } from '../ui.js';
import { firstOf } from './backup-files.js';
import {
  type BackupPlan,
  type BackupSetupOptions,
  planBackups,
  planNoBackups,
  warnOfSameFileSystem,
  writeBackupSettings,
} from './backup-settings.js';

type BackupAllResult = CommandResult<'backup-all'>;

interface SettingsChange {
  /** Writes the new settings, and returns a function that restores the previous settings. */
  write(): () => void;
  /** Called once the new settings have been loaded, and before any backup is awaited. */
  accepted(): void;
}

/** The maximum number of keys that are listed in the error message about failed backups. */
const MAX_NAMED = 20;

export async function setup(
  file: string | undefined,
  options: BackupSetupOptions & { readonly none?: boolean },
  context: CommandContext,
): Promise<void> {
  if ((file === undefined) !== (options.none === true))
    throw new MpcError('USAGE', `give either a public recovery key or --none${file ? ', not both' : ''}`, {
      hint: '`ecdsa-mpc backup keygen` creates a recovery key; --none says that no backup is wanted',
    });
  const self = requireSelf(options);
  const say = (line: string): void => (options.json ? undefined : printLine(line));
  await asParty(self, options, async () => {
    const cluster = loadCluster(options.config, options);
    clusterParty(cluster, self);
    const plan = await (file === undefined
      ? planNoBackups(options, cluster, self)
      : planBackups(file, options, cluster, self));
    const { folder, recipient } = plan;
    const created: string[] = [];
    const change: SettingsChange = {
      write: () => writeBackupSettings(plan, (path) => created.push(path)),
      accepted() {
        for (const path of created)
          say(`created ${path === folder ? 'the folder ' : ''}${displayPath(path)}`);
        if (recipient !== null) say(`Backing up to the recovery key SHA-256 ${recipient}`);
      },
    };
    const { backedUp, left } = (await isDaemonRunning(plan.control))
      ? await atDaemon(plan, change, context)
      : await inStateFolder(self, change, options, context);
    const names = left.map(({ keyId, name }) => (keyId ? keyLabel({ keyId, name }) : 'a damaged key'));
    for (const key of backedUp) say(`✓ ${keyLabel(key)}: ${displayPath(key.file)}`);
    for (const [at, { reason }] of left.entries()) say(`✗ ${names[at]}: ${reason}`);
    const total = backedUp.length + left.length;
    if (total > 0)
      say(`${backedUp.length} of ${total} ${total === 1 ? 'key has' : 'keys have'} a verified backup`);
    if (recipient === null) for (const line of declinedLines(plan, self)) say(line);
    else say(`Every new share of ${self} will be backed up in ${displayPath(folder)}`);
    const sameFileSystem = recipient !== null && warnOfSameFileSystem(plan);
    if (options.json)
      printJson({
        event: 'result',
        party: self,
        command: 'backup setup',
        recipient,
        folder,
        sameFileSystem,
        created,
        backedUp,
        left,
      });
    if (left.length > 0)
      throw new MpcError('BACKUP', `the backup failed for ${firstOf(names, MAX_NAMED)}`, {
        hint: 'the new settings are saved: fix the causes above, and repeat the command',
      });
  });
}

const declinedLines = ({ hadRecoveryKey, folder }: BackupPlan, self: PartyName): string[] => [
  `No new share of ${self} will be backed up. The other parties and their approvers see that`,
  ...(hadRecoveryKey
    ? [`The backups in ${displayPath(folder)} stay. Each can be used until its key is refreshed or reshared`]
    : []),
];

function warnIfOverruled(event: PartyEvent): void {
  if (event.event !== 'recovery-key-overruled') return;
  warn(
    `the newest recovered backups of ${event.party} are for the recovery key SHA-256 ${event.noted}, and you have chosen SHA-256 ${event.recipient}: if that one was replaced, repeat the command with the right key, and refresh all keys`,
  );
}

/**
 * Writes the settings, reloads the running daemon, and asks the daemon to back up all shares. Restores the
 * old settings in these cases:
 *
 * - The daemon refuses the new settings, for example because the recovery key would open a whole key.
 * - The daemon reads a different settings file.
 * - The daemon cannot write to the backup folder.
 */
async function atDaemon(
  { control: socket, recipient, folder }: BackupPlan,
  { write, accepted }: SettingsChange,
  { signal }: CommandContext,
): Promise<BackupAllResult> {
  const undo = write();
  let isReloaded = false;
  try {
    await runCommand({ socket }, 'reload', {});
    isReloaded = true;
    accepted();
    return await runCommand({ socket, signal, emit: warnIfOverruled }, 'backup-all', { recipient, folder });
  } catch (cause) {
    const { code, message, hint } = asMpcError(cause);
    if (isReloaded && code !== 'CONFIG') throw cause;
    undo();
    // Make the daemon load the old settings again. That can fail, because the old settings may name a
    // recovery key whose file is gone. Ignore the error: the daemon logs it.
    if (isReloaded) await runCommand({ socket }, 'reload', {}).catch(() => {});
    throw new MpcError(code, `the settings were not changed: ${message}`, { hint, cause });
  }
}

/**
 * Writes the settings and backs up all shares without a daemon. Checks the passphrase and locks the state
 * folder before it writes anything.
 */
function inStateFolder(
  self: PartyName,
  { write, accepted }: SettingsChange,
  options: BackupSetupOptions,
  context: CommandContext,
): Promise<BackupAllResult> {
  const { signal } = context;
  return withStore(options, { self, ...context }, async (store, cluster) => {
    const undo = write();
    let auto: AutoBackup | undefined;
    try {
      auto = new PartyBackups(readFiles(options, self).settings.backup, cluster, self).auto;
    } catch (error) {
      undo();
      throw error;
    }
    accepted();
    const pool = new WorkerPool();
    try {
      const backupContext = { store, compute: pool.compute, signal, emit() {}, clock: systemClock };
      const result = await backUpAll(auto, backupContext, warnIfOverruled);
      (await import('../save-configuration.js')).saveConfiguration(store, options);
      return result;
    } finally {
      await pool.close();
    }
  });
}
