/** `ecdsa-mpc backup prune --copies FOLDER...`: deletes a party's superseded backups. */
import { MpcError, type PartyName } from '../../../core/errors.js';
import { defaultBackupFolder } from '../../../signer/party/backups/backup-folder.js';
import { listed } from '../../../signer/party/recovery/files.js';
import { isBlocked, pruneFolder } from '../../../signer/party/recovery/prune.js';
import { displayPath } from '../../../signer/storage/files/files.js';
import { keyLabel } from '../brief.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { printJson, printLine } from '../ui.js';
import { onlyParty } from './backup-trustees.js';

interface BackupPruneOptions extends SharedOptions {
  readonly copies: readonly string[];
  readonly folder?: string;
  readonly dryRun?: boolean;
}

export async function prune(options: BackupPruneOptions, { signal }: CommandContext): Promise<void> {
  const { copies, dryRun = false, json } = options;
  const party =
    options.folder === undefined
      ? requireSelf(options)
      : (options.self ?? onlyParty(options.folder, '--self'));
  const folder = options.folder ?? configuredFolder(options, party);
  const keys = await pruneFolder({ party, folder, copies, dryRun, signal });
  const deleted = keys.reduce((sum, key) => sum + key.deleted, 0);
  const say = (line: string): void => (json ? undefined : printLine(line));
  const count = (files: number): string => `${files} superseded ${files === 1 ? 'backup' : 'backups'}`;
  for (const key of keys) {
    const label = keyLabel(key);
    if (key.deleted > 0)
      say(
        `✓ ${label}: ${dryRun ? 'would delete' : 'deleted'} ${count(key.deleted)}; epoch ${key.epoch} is current`,
      );
    if (key.kept > 0) say(`${isBlocked(key) ? '✗' : '-'} ${label}: kept ${count(key.kept)}: ${key.reason}`);
  }
  say(`${dryRun ? 'Would delete' : 'Deleted'} ${count(deleted)} of ${party} in ${displayPath(folder)}`);
  if (json) printJson({ event: 'result', command: 'backup prune', party, folder, dryRun, deleted, keys });
  const blocked = keys.filter(isBlocked).map((key) => keyLabel(key));
  if (blocked.length > 0)
    throw new MpcError('BACKUP', `the superseded backups of ${listed(blocked)} are still needed`, {
      hint: 'copy the backup folders of the holders again, and repeat the command; to replace a damaged backup, move it away and run `ecdsa-mpc backup create --all`',
    });
}

function configuredFolder(options: SharedOptions, self: PartyName): string {
  const { cluster, settings } = readFiles(options, self);
  return settings.backup?.folder ?? defaultBackupFolder(cluster, self);
}
