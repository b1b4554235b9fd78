/**
 * A party's side of the protocols' backup step (mpc/protocol/backup-step.ts): it creates and verifies the
 * backups of a new sharing, and writes them to its folder before it proves its share.
 */
import { isDeepStrictEqual } from 'node:util';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { withHint } from '../../../core/with-hint.js';
import { announcementOf } from '../../../mpc/backup/announcement.js';
import { verifyBackup } from '../../../mpc/backup/backup.js';
import { parseBackup } from '../../../mpc/backup/backup-file.js';
import type { Recipient } from '../../../mpc/backup/recipient.js';
import type { Announcement, BackupScheme, SharingBackups } from '../../../mpc/protocol/backup-step.js';
import { type KeyShare, printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import type { BackupInputs, KeyContext } from '../operation.js';
import { inForce, isPending } from '../sharings.js';
import { isBackupFailure } from './auto-backup.js';
import type { PartyBackups } from './party-backups.js';
import { storePeerCopy } from './peer-copies.js';
import { replacedKeyError } from './replaced-key.js';
import {
  type BackupContext,
  type BackupDestination,
  backUpStored,
  createVerified,
  type VerifiedBackup,
  type WrittenBackup,
} from './stored-backup.js';

/** Returns the backups of one session. The ceremony, which stores nothing, has none. */
export function newShareBackups(
  {
    keys: { store },
    session: { compute, signal },
    emit,
    clock,
    backups,
    backupTarget,
    gate,
  }: KeyContext & BackupInputs,
  keyId?: Uint8Array,
): NewShareBackups | undefined {
  const context = { store, compute, signal, emit, clock, beforeBackup: backups?.before };
  return backups && new NewShareBackups(backups, backupTarget, context, keyId, () => gate());
}

/**
 * Stores a new share by `storeShare`, together with its backups. Returns the party's own backup.
 *
 * Any later use of a key may confirm a stored share, so the backups are written first. The exception is the
 * own backup of a first share. A crash would leave that behind without a key, and so without the manifest
 * that a recovery asks of every backup. `PartyBackups.backUpPending` closes that gap.
 */
export async function storeWithBackups(
  backups: NewShareBackups | undefined,
  share: KeyShare,
  made: SharingBackups,
  storeShare: () => void | Promise<void>,
): Promise<WrittenBackup | undefined> {
  await backups?.writeCopies(share.sharing, made);
  if (backups?.isFirst(share.sharing)) {
    await storeShare();
    return await backups.writeOwn(share, made);
  }
  const written = await backups?.writeOwn(share, made);
  await storeShare();
  return written;
}

export class NewShareBackups implements BackupScheme {
  readonly #settings: PartyBackups;
  readonly #requested: BackupDestination | undefined;
  readonly #context: BackupContext;
  readonly #keyId: Uint8Array | undefined;
  /** The peers get the backup to the configured recovery key, unless that is missing or may be replaced. */
  readonly #recipient: Recipient | undefined;
  #made: VerifiedBackup | undefined;

  constructor(
    settings: PartyBackups,
    requested: BackupDestination | undefined,
    context: BackupContext,
    keyId: Uint8Array | undefined,
    readonly beforeSending: () => Promise<void>,
  ) {
    this.#settings = settings;
    this.#requested = requested;
    this.#context = context;
    this.#keyId = keyId;
    const { auto } = settings;
    const isCurrent = auto !== undefined && replacedKeyError(context.store, auto.fingerprint) === undefined;
    this.#recipient = isCurrent ? auto.recipient : (requested ?? auto)?.recipient;
  }

  announce(isRequired: boolean): Announcement | null {
    // Check now, while the request can still fail cleanly. After the gate its outcome would be unknown.
    if (isRequired && this.#requested === undefined) {
      this.#settings.checkDecided();
      this.#settings.auto?.checkFolder(this.#context.store, this.#keyId);
    }
    return this.#recipient === undefined ? null : announcementOf(this.#recipient);
  }

  checkStorage(): void {
    this.#settings.folder.check(this.#context.store);
  }

  async create(share: KeyShare, isRequired: boolean): Promise<Uint8Array | undefined> {
    this.#made = await this.#attempt(share.sharing, isRequired, () =>
      createVerified(share, this.#recipient!, this.#context),
    );
    return this.#made?.bytes;
  }

  async verify(
    bytes: Uint8Array,
    sharing: Sharing,
    holder: PartyName,
    announced: Announcement,
  ): Promise<boolean> {
    const { compute, signal } = this.#context;
    try {
      const backup = parseBackup(bytes);
      if (!isSameSharing(backup.subject, sharing) || !isAnnounced(backup.recipient, announced)) return false;
      await verifyBackup(compute, backup, { shareOf: holder }, { signal });
      return true;
    } catch (error) {
      if (error instanceof MpcError && error.code === 'BACKUP') return false;
      throw error;
    }
  }

  isFirst({ keyId }: Sharing): boolean {
    const key = this.#context.store.key(keyId);
    return key === undefined || isPending(inForce(key));
  }

  async writeCopies(sharing: Sharing, { ofPeers, failed, isRequired }: SharingBackups): Promise<void> {
    const { folder } = this.#settings;
    for (const peer of failed) this.#warn(sharing, `${peer} has sent no valid backup of its new share`);
    if (ofPeers.size === 0) return;
    await this.#attempt(sharing, isRequired, () => {
      this.checkStorage();
      for (const [peer, bytes] of ofPeers) storePeerCopy(folder, peer, sharing, bytes);
    });
  }

  /** A backup that the user has requested stands in for the automatic one, which may then fail. */
  async writeOwn(share: KeyShare, { isRequired }: SharingBackups): Promise<WrittenBackup | undefined> {
    const { sharing } = share;
    const { auto } = this.#settings;
    const requested = this.#requested;
    const made = this.#made;
    if (made === undefined) {
      await this.#attempt(sharing, isRequired, () => this.#settings.checkDecided());
      return undefined;
    }
    if (requested === undefined)
      return await this.#attempt(sharing, isRequired, () => auto!.backUp(share, this.#context, made));
    const written = await this.#attempt(sharing, isRequired, () => {
      const target = { recipient: requested.recipient, file: requested.fileOf(sharing) };
      return backUpStored(share, target, this.#context, made);
    });
    // The user should see only the events of the requested backup.
    await this.#attempt(sharing, false, () => auto?.backUp(share, { ...this.#context, emit() {} }, made));
    return written;
  }

  async #attempt<T>(
    sharing: Sharing,
    isRequired: boolean,
    act: () => T | Promise<T>,
  ): Promise<T | undefined> {
    try {
      return await act();
    } catch (error) {
      if (isRequired || !isBackupFailure(error)) throw error;
      this.#warn(sharing, withHint(error));
      return undefined;
    }
  }

  #warn({ keyId }: Sharing, reason: string): void {
    const { emit, store } = this.#context;
    emit({ event: 'backup-warning', party: store.party, keyId: printId(keyId), reason });
  }
}

function isAnnounced(recipient: Recipient, { recipient: id, openers }: Announcement): boolean {
  const actual = announcementOf(recipient);
  return isDeepStrictEqual([actual.recipient, ...actual.openers].map(printId), [id, ...openers].map(printId));
}
