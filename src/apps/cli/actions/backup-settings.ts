/**
 * Validates and writes the `backup` setting, for `backup setup`, `init` and `setup`.
 *
 * The public recovery key is copied into the folder of the settings file, and the setting refers to the copy.
 * The original may be on a removable disk, and the daemon would not start without that disk.
 */
import { realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { isTrusteesText, recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import type { ClusterConfig } from '../../../signer/config/cluster.js';
import { loadSettings, SETTINGS_FILE } from '../../../signer/config/settings.js';
import { defaultBackupFolder } from '../../../signer/party/backups/backup-folder.js';
import { copyRecoveryKey } from '../../../signer/party/backups/recipient-copy.js';
import { readRecipientText } from '../../../signer/party/backups/recipient-text.js';
import { inFile } from '../../../signer/party/recovery/files.js';
import {
  checkWritable,
  displayPath,
  exists,
  makeFolder,
  removeFile,
} from '../../../signer/storage/files/files.js';
import { warn } from '../backup-warnings.js';
import { type SharedOptions, stateFolder } from '../options.js';
import { editSettings } from '../settings-file.js';
import { checkPrivateKeyIsAway } from './exposed-recovery-key.js';

export interface BackupSetupOptions extends SharedOptions {
  readonly folder?: string;
}

interface RecoveryKey {
  /**
   * The public key as PEM. If several people (trustees) must open a backup together, this text lists them
   * with their PEM keys.
   */
  readonly text: string;
  /** The fingerprint of the recovery key. */
  readonly recipient: string;
}

/** Stands for `"to": null`, which says that no backup is wanted. */
const NO_RECOVERY_KEY = { text: null, recipient: null } as const;

/** A change of the `backup` setting that has been validated, but not written yet. */
export type BackupPlan = PlannedFiles & (RecoveryKey | typeof NO_RECOVERY_KEY);

interface PlannedFiles {
  readonly state: string;
  readonly settingsFile: string;
  readonly control: string;
  readonly folder: string;
  /** False if the party wants no backup, and has not named a folder for those of its peers. */
  readonly needsFolder: boolean;
  readonly setsFolder: boolean;
  readonly hadRecoveryKey: boolean;
  /**
   * True if the settings file cannot be written. `planBackups` allows this only if the file already has the
   * planned recovery key and backup folder.
   */
  readonly isReadOnly: boolean;
}

/** Validates the recovery key in `file`, the settings and the folder. Writes nothing. */
export async function planBackups(
  file: string,
  options: BackupSetupOptions,
  cluster: ClusterConfig,
  self: PartyName,
): Promise<BackupPlan & RecoveryKey> {
  const key = await readPublicKey(file);
  const files = await planFiles({ file, ...key }, options, cluster, self);
  checkPrivateKeyIsAway(file, key.text, [dirname(cluster.path), files.state, files.folder]);
  return { ...key, ...files };
}

/** Like {@link planBackups}, for a party that wants no backup. */
export async function planNoBackups(
  options: BackupSetupOptions,
  cluster: ClusterConfig,
  self: PartyName,
): Promise<BackupPlan> {
  return { ...NO_RECOVERY_KEY, ...(await planFiles(null, options, cluster, self)) };
}

async function planFiles(
  key: { readonly file: string; readonly recipient: string } | null,
  options: BackupSetupOptions,
  cluster: ClusterConfig,
  self: PartyName,
): Promise<PlannedFiles> {
  if (options.folder === '') throw new MpcError('USAGE', '--folder is empty', { hint: 'name a folder' });
  const state = stateFolder(options, self);
  const { path, control, backup } = loadSettings({
    stateFolder: state,
    file: options.settings,
    replacesRecoveryKey: true,
  });
  const named = options.folder && resolve(options.folder);
  const folder = named ?? backup?.folder ?? defaultBackupFolder(cluster, self);
  const setsFolder = named !== undefined && named !== backup?.folder;
  const isReadOnly = path !== undefined && ![path, realpathSync(path)].map(dirname).every(isWritable);
  const hasKey = async (): Promise<boolean> =>
    key && backup?.to ? (await readPublicKey(backup.to)).recipient === key.recipient : key === backup?.to;
  if (isReadOnly && (setsFolder || !(await hasKey())))
    throw new MpcError('FILE', `${displayPath(path)} is in a read-only folder`, {
      hint: `add "backup": ${JSON.stringify({ to: key && resolve(key.file), folder })} where that file is managed, and repeat the command`,
    });
  if (named !== undefined) checkFolder(exists(named) ? named : dirname(named));
  else if (key !== null) checkCurrentFolder(folder, backup?.folder === undefined);
  const settingsFile = path ?? resolve(state, SETTINGS_FILE);
  const needsFolder = key !== null || named !== undefined;
  const hadRecoveryKey = typeof backup?.to === 'string';
  return { state, settingsFile, control, folder, needsFolder, setsFolder, hadRecoveryKey, isReadOnly };
}

function checkCurrentFolder(folder: string, isDefault: boolean): void {
  if (!isDefault && !exists(folder))
    throw new MpcError('FILE', `the backup folder ${displayPath(folder)} does not exist`, {
      hint: 'mount it, or name a folder to create with --folder',
    });
  checkFolder(nearestExisting(folder));
}

/**
 * Creates the backup folder, copies the public recovery key, and writes the `backup` setting. Returns a
 * function that restores the previous settings.
 */
export function writeBackupSettings(plan: BackupPlan, created: (path: string) => void): () => void {
  const { folder, settingsFile } = plan;
  if (plan.needsFolder && !exists(folder)) {
    makeFolder(folder);
    created(folder);
  }
  if (plan.isReadOnly) return () => {};
  const { to, added } =
    plan.text === null ? { to: null, added: [] } : copyRecoveryKey(plan.text, dirname(settingsFile));
  const undo = editSettings(settingsFile, (text) => {
    const withKey = setAt(text, ['backup', 'to'], to);
    return plan.setsFolder ? setAt(withKey, ['backup', 'folder'], folder) : withKey;
  });
  for (const path of added) created(path);
  return () => {
    undo();
    added.forEach(removeFile);
  };
}

/**
 * Warns if the backup folder and the state folder are on the same file system, where one disk failure would
 * destroy both. Returns whether it warned.
 */
export function warnOfSameFileSystem({ folder, state }: BackupPlan): boolean {
  const isSame = statSync(folder, { throwIfNoEntry: false })?.dev === statSync(state).dev;
  if (isSame)
    warn(
      `${displayPath(folder)} is on the same file system as the shares: copy it off this machine after every change, or use \`backup setup\` with --folder on a remote mount`,
    );
  return isSame;
}

async function readPublicKey(file: string): Promise<RecoveryKey> {
  const text = readRecipientText(file);
  if (text.includes('PRIVATE KEY-----'))
    throw new MpcError('FILE', `${file} ${isTrusteesText(text) ? 'names' : 'contains'} a private key`, {
      hint: 'give the public recovery key, PREFIX.pub.pem of `backup keygen`, and keep the private key off this machine',
    });
  return { text, recipient: fingerprint(await inFile(file, () => recipientFromText(text))) };
}

export const nearestExisting = (path: string): string =>
  exists(path) ? path : nearestExisting(dirname(path));

/** Throws `FILE` unless `path` is a writable folder. */
export function checkFolder(path: string): void {
  if (exists(path) && !statSync(path).isDirectory())
    throw new MpcError('FILE', `${displayPath(path)} is not a folder`, { hint: 'name another folder' });
  checkWritable(path);
}

function isWritable(folder: string): boolean {
  try {
    checkWritable(folder);
    return true;
  } catch {
    return false;
  }
}
