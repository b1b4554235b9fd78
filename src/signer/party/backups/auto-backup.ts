/**
 * This folder backs up shares and restores them. This file implements automatic backups (the setting
 * `backup`). Each stored share gets a backup in the backup folder, encrypted to the configured recovery key.
 *
 * A backup manifest is a file next to the backups that records a key's current sharing and attributes (name,
 * message types and state).
 */
import { dirname } from 'node:path';
import { equalBytes } from '../../../core/bytes.js';
import { Semaphore } from '../../../core/condition.js';
import { MpcError } from '../../../core/errors.js';
import { verifyBackup } from '../../../mpc/backup/backup.js';
import { parseBackup } from '../../../mpc/backup/backup-file.js';
import { fingerprint, type Recipient } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { type KeyShare, printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { isPlainFile, readText } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { type BackupFolder, backupStem, freeBackupFile } from './backup-folder.js';
import { recoveryStateOf } from './losses.js';
import { manifestsOf } from './manifests.js';
import { readRecipientText } from './recipient-text.js';
import { checkNotReplaced } from './replaced-key.js';
import {
  type BackupContext,
  backUpStored,
  type VerifiedBackup,
  type WrittenBackup,
} from './stored-backup.js';

export class AutoBackup {
  readonly folder: string;
  readonly recipient: Recipient;
  /** The fingerprint of the recovery key. */
  readonly fingerprint: string;
  /** The error of each key whose last backup failed, by key id in hex. */
  readonly failures = new Map<string, MpcError>();
  failed: () => void = () => {};
  readonly #folder: BackupFolder;
  readonly #backupLock = new Semaphore(1);
  /** The files that {@link verifyKey} has found to be invalid. */
  readonly #invalid = new Set<string>();

  /** Throws `FILE` or `BACKUP` if the recovery key cannot be loaded. The folder need not exist. */
  constructor(to: string, folder: BackupFolder) {
    this.recipient = recipientFromText(readRecipientText(to));
    this.fingerprint = fingerprint(this.recipient);
    this.folder = folder.path;
    this.#folder = folder;
  }

  /**
   * Checks that a backup of the key can be created. If not, adds the error to {@link failures}, and throws
   * `FILE` or `CONFIG`. `keyId` is undefined for a key that does not exist yet.
   */
  checkFolder(store: Keystore, keyId: Uint8Array | undefined): void {
    try {
      checkNotReplaced(store, this.fingerprint);
      this.#folder.check(store);
    } catch (error) {
      if (isBackupFailure(error)) this.#fail(keyId, error);
      throw error;
    }
  }

  /** Returns the backup of `share` in the folder, and writes `made`, or a new one, if there is none. */
  async backUp(share: KeyShare, context: BackupContext, made?: VerifiedBackup): Promise<WrittenBackup> {
    using _lock = await this.#backupLock.enter(context.signal);
    this.checkFolder(context.store, share.sharing.keyId);
    try {
      const file = freeBackupFile(this.folder, backupStem(share.self, share.sharing));
      this.#invalid.delete(file);
      return (
        this.find(context.store, share.sharing) ??
        (await backUpStored(share, { recipient: this.recipient, file }, context, made))
      );
    } catch (error) {
      if (isBackupFailure(error)) this.#fail(share.sharing.keyId, error);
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

  #fail(keyId: Uint8Array | undefined, error: MpcError): void {
    if (keyId !== undefined) this.failures.set(printId(keyId), error);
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
export const isBackupFailure = (error: unknown): error is MpcError =>
  error instanceof MpcError && ['FILE', 'BACKUP', 'CONFIG'].includes(error.code);
