/**
 * This folder backs up shares and restores them. This file implements automatic backups (the setting
 * `backup`). Each stored share gets a backup in the backup folder, encrypted to the configured recovery key.
 *
 * A backup manifest is a file next to the backups that records a key's current sharing and attributes (name,
 * message types and state).
 */
import { dirname, join, resolve } from 'node:path';
import { equalBytes } from '../../../core/bytes.js';
import { Semaphore } from '../../../core/condition.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { verifyBackup } from '../../../mpc/backup/backup.js';
import { parseBackup } from '../../../mpc/backup/backup-file.js';
import { fingerprint, type Recipient } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { type KeyShare, printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { BackupSettings } from '../../config/settings.js';
import { checkWritable, exists, isPlainFile, makeFolder, readText } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { recoveryStateOf } from './losses.js';
import { manifestsOf } from './manifests.js';
import { readRecipientText } from './recipient-text.js';
import { checkNotReplaced } from './replaced-key.js';
import { type BackupContext, backUpStored, type WrittenBackup } from './stored-backup.js';

export const defaultBackupFolder = (cluster: Pick<ClusterConfig, 'path'>, self: PartyName): string =>
  resolve(dirname(cluster.path), 'backups', self);

/** Returns the file name of a share's backup, without the extension. `shid` is the id of the sharing. */
export const backupStem = (self: PartyName, { keyId, epoch, shid }: Sharing): string =>
  [self, printId(keyId).slice(0, 8), `epoch-${epoch}`, printId(shid).slice(0, 8)].join('-');

/**
 * Returns a path that does not exist yet. A backup is never overwritten, because the existing file may be for
 * an earlier recovery key.
 */
export function freeBackupFile(folder: string, stem: string): string {
  for (let count = 1; ; count++) {
    const file = join(folder, `${stem}${count === 1 ? '' : `-${count}`}.backup`);
    if (!exists(file)) return file;
  }
}

export class AutoBackup {
  readonly folder: string;
  /** The fingerprint of the recovery key. */
  readonly fingerprint: string;
  /** The error of each key whose last backup failed, by key id in hex. */
  readonly failures = new Map<string, MpcError>();
  failed: () => void = () => {};
  readonly #recipient: Recipient;
  readonly #isDefault: boolean;
  readonly #backupLock = new Semaphore(1);
  /** The files that {@link verifyKey} has found to be invalid. */
  readonly #invalid = new Set<string>();

  /** Throws `FILE` or `BACKUP` if the recovery key cannot be loaded. The folder need not exist. */
  constructor({ to, folder }: BackupSettings, cluster: Pick<ClusterConfig, 'path'>, self: PartyName) {
    this.#recipient = recipientFromText(readRecipientText(to));
    this.fingerprint = fingerprint(this.#recipient);
    this.folder = folder ?? defaultBackupFolder(cluster, self);
    this.#isDefault = folder === undefined;
  }

  /**
   * Throws `FILE` unless backups can be written. Creates the default folder if it is missing, but not a
   * folder that the settings name. Such a folder may be missing because its disk is not mounted. Creating it
   * would put the backups on the wrong disk.
   */
  prepareFolder(): void {
    if (this.#isDefault) makeFolder(this.folder);
    checkWritable(this.folder);
  }

  /**
   * Checks that a backup of the key can be created. If not, adds the error to {@link failures}, and throws
   * `FILE` or `CONFIG`.
   */
  checkFolder(store: Keystore, keyId: Uint8Array): void {
    try {
      checkNotReplaced(store, this.fingerprint);
      if (manifestsOf(store).hanging === this.folder)
        throw new MpcError('FILE', `${this.folder} does not answer`, { hint: 'check its mount' });
      this.prepareFolder();
    } catch (error) {
      if (isBackupFailure(error)) this.#fail(keyId, error);
      throw error;
    }
  }

  /** Returns the backup of `share` in the folder, and creates it if it does not exist. */
  async backUp(share: KeyShare, context: BackupContext): Promise<WrittenBackup> {
    using _lock = await this.#backupLock.enter(context.signal);
    this.checkFolder(context.store, share.sharing.keyId);
    try {
      const file = freeBackupFile(this.folder, backupStem(share.self, share.sharing));
      this.#invalid.delete(file);
      return (
        this.find(context.store, share.sharing) ??
        (await backUpStored(share, { recipient: this.#recipient, file }, context))
      );
    } catch (error) {
      if (isBackupFailure(error)) this.#fail(share.sharing.keyId, error);
      throw error;
    }
  }

  /**
   * Like {@link backUp}, but returns undefined on failure, for operations that continue without the backup.
   * The error is in {@link failures}.
   */
  async tryBackUp(share: KeyShare, context: BackupContext): Promise<WrittenBackup | undefined> {
    try {
      return await this.backUp(share, context);
    } catch (error) {
      if (isBackupFailure(error)) return undefined;
      throw error;
    }
  }

  /**
   * Creates the missing backups of a key, and updates the key's manifests. Returns the new backups. If a
   * backup fails, the error is added to {@link failures} and is not thrown.
   */
  async backUpKey(keyId: Uint8Array, context: BackupContext): Promise<WrittenBackup[]> {
    const { store } = context;
    const made: WrittenBackup[] = [];
    try {
      checkNotReplaced(store, this.fingerprint);
      recoveryStateOf(store).setSource(this.folder, false);
      for (const { sharing, origin, confirmed } of store.key(keyId)?.sharings.toReversed() ?? []) {
        // Skip a share that was restored from a backup and is not yet confirmed by all holders. It already
        // has a backup, and a refresh may have made it obsolete.
        if ((origin === 'backup' && !confirmed) || this.find(store, sharing)) continue;
        // Skip a share that was erased while the previous backup was being written.
        if (!store.key(keyId)?.sharings.some((each) => equalBytes(each.sharing.shid, sharing.shid))) continue;
        using share = store.loadShare(keyId, sharing.shid);
        made.push(await this.backUp(share, context));
      }
      manifestsOf(store).update(keyId);
      this.failures.delete(printId(keyId));
    } catch (error) {
      if (!isBackupFailure(error)) throw error;
      this.#fail(keyId, error);
    }
    return made;
  }

  /**
   * Reads the key's backups from the folder, and verifies their proofs. An invalid one counts as missing from
   * then on, so that a new backup is created.
   */
  async verifyKey(keyId: Uint8Array, { store, compute, signal }: BackupContext): Promise<void> {
    for (const { sharing } of store.key(keyId)?.sharings ?? [])
      for (let found = this.find(store, sharing); found; found = this.find(store, sharing)) {
        try {
          await verifyBackup(compute, parseBackup(readText(found.file)), {}, { signal });
          break;
        } catch (error) {
          if (!isBackupFailure(error)) throw error;
          this.#invalid.add(found.file);
        }
      }
  }

  /**
   * Looks in the folder for a readable backup of this party's share. Only a backup that is encrypted to the
   * configured recovery key counts.
   */
  find(store: Keystore, sharing: Sharing): WrittenBackup | undefined {
    const { keyId, shid } = sharing;
    for (const { file, label, ...record } of store.key(keyId)?.backups.toReversed() ?? []) {
      if (!equalBytes(record.shid, shid) || dirname(file) !== this.folder || !isPlainFile(file)) continue;
      if (this.#invalid.has(file)) continue;
      try {
        const { subject, recipient, bytes } = parseBackup(readText(file));
        const isOwn = subject.party === store.party && isSameSharing(subject, sharing);
        if (isOwn && fingerprint(recipient) === this.fingerprint) return { label, file, bytes };
      } catch (error) {
        if (!isBackupFailure(error)) throw error;
      }
    }
    return undefined;
  }

  #fail(keyId: Uint8Array, error: MpcError): void {
    this.failures.set(printId(keyId), error);
    this.failed();
  }
}

/**
 * Whether the error means that a backup failed. The code `CONFIG` counts too. It means that the recovery key
 * may be out of date, for one of these reasons:
 *
 * - The settings were reloaded with another recovery key while the backup was being made.
 * - The party was recovered from backups that use another recovery key (see replaced-key.ts).
 */
const isBackupFailure = (error: unknown): error is MpcError =>
  error instanceof MpcError && ['FILE', 'BACKUP', 'CONFIG'].includes(error.code);
