/**
 * Backs up stored shares to files, and stores shares that were recovered from backups. A sharing is called
 * confirmed once all its holders have proved that they have stored their shares.
 */

import { dirname } from 'node:path';
import type { z } from 'zod';
import { equalBytes, type Secret } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { type BackupSubject, backupToText } from '../../../mpc/backup/backup-file.js';
import { fingerprint, type Recipient } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { isConsistent } from '../../../mpc/crypto/access/sharing.js';
import {
  acceptUnproven,
  type ClaimedSharing,
  isProven,
  type KeyShare,
  makeKeyShare,
  printId,
  type Sharing,
} from '../../../mpc/protocol/key-share.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { defaultKindsOn } from '../../../policy/content/content.js';
import { DEFAULT_ATTRIBUTES } from '../../../policy/key-attributes.js';
import type { ClusterConfig } from '../../config/cluster.js';
import { checkNewFile, displayPath, PUBLIC, readText, writeNewFile } from '../../storage/files/files.js';
import type { Keystore, SharingInfo, StoredKey } from '../../storage/keystore/keystore.js';
import { checkComplete, checkParties } from '../choose-key.js';
import type { EventSink } from '../events.js';
import { networkOfSharing, otherNetwork } from '../key-network.js';
import type { backupField } from './backup-field.js';
import { BackupMaker } from './backup-maker.js';
import { recoveryStateOf } from './losses.js';
import { manifestsOf } from './manifests.js';

export interface BackupTarget {
  readonly recipient: Recipient;
  /** A file that does not exist yet. */
  readonly file: string;
}

/**
 * Validates a backup target. Throws unless `file` can be created and `to` is valid. `to` contains either one
 * public recovery key, or the public keys of several trustees (people who can decrypt the backup together).
 */
export function newTarget({ to, file }: z.output<typeof backupField>): BackupTarget {
  checkNewFile(file);
  return { recipient: recipientFromText(to), file };
}

/** Where the user wants the backups of new shares. */
export interface BackupDestination {
  readonly recipient: Recipient;
  /** Returns a file that does not exist yet. */
  readonly fileOf: (sharing: Sharing) => string;
}

export const destinationOf = ({ recipient, file }: BackupTarget): BackupDestination => ({
  recipient,
  fileOf: () => file,
});

export interface BackupContext {
  readonly clock: Clock;
  readonly store: Keystore;
  readonly compute: Compute;
  readonly signal: AbortSignal;
  readonly emit: EventSink;
  /** Called before a share is backed up to `recipient`. If it throws, no backup is created. */
  readonly beforeBackup?: ((sharing: Sharing, recipient: Recipient, store: Keystore) => void) | undefined;
}

export interface WrittenBackup {
  readonly label: string;
  readonly file: string;
  readonly bytes: number;
}

/** A backup that is not written yet. */
export interface VerifiedBackup {
  readonly recipient: Recipient;
  readonly label: string;
  readonly bytes: Uint8Array;
  readonly madeAt: string;
}

export async function createVerified(
  share: KeyShare,
  recipient: Recipient,
  { store, compute, signal, emit, clock, beforeBackup }: BackupContext,
): Promise<VerifiedBackup> {
  const { sharing, self } = share;
  beforeBackup?.(sharing, recipient, store);
  const now = clock.now();
  const label = `backup-${self}-${Math.floor(now.getTime() / 1000)}`;
  const maker = new BackupMaker({ key: Promise.resolve({ recipient }), compute, label: () => label, signal });
  const made = await maker.create(share);
  const { scheme, bytes, ownKey } = made;
  emit({ event: 'backup', party: self, epoch: sharing.epoch, label, scheme, bytes: bytes.length, ownKey });
  await maker.verify(made, self, sharing);
  return { recipient, label, bytes, madeAt: now.toISOString() };
}

/** Writes a new file, and reads it back. Throws `FILE` or `BACKUP`. */
export function writeBackupFile(file: string, bytes: Uint8Array): void {
  const text = backupToText(bytes);
  writeNewFile(file, text, PUBLIC);
  if (readText(file) !== text)
    throw new MpcError('BACKUP', `${displayPath(file)} differs from what was written`, {
      hint: 'check the disk that holds the file',
    });
}

/**
 * Writes a verified backup of the share to its file, and records it in the key store. Uses `made` if that is
 * encrypted to the target's recipient, and otherwise creates one.
 */
export async function backUpStored(
  share: KeyShare,
  { recipient, file }: BackupTarget,
  context: BackupContext,
  made?: VerifiedBackup,
): Promise<WrittenBackup> {
  const { store, emit } = context;
  const { sharing, self } = share;
  const { keyId, epoch, shid } = sharing;
  const isUsable = made !== undefined && equalBytes(made.recipient.encoded, recipient.encoded);
  const { label, bytes, madeAt } = isUsable ? made : await createVerified(share, recipient, context);
  writeBackupFile(file, bytes);
  emit({ event: 'backup-verified', party: self, epoch, label });
  recoveryStateOf(store).setSource(dirname(file), false);
  store.recordBackup(keyId, { label, epoch, shid, file, recipient: fingerprint(recipient), madeAt });
  manifestsOf(store).update(keyId);
  return { label, file, bytes: bytes.length };
}

/** Returns the sharing to back up, which is the newest confirmed one. Throws `USAGE` if there is none. */
export function confirmedOf(key: StoredKey): Sharing {
  const confirmed = key.sharings.find((info) => info.confirmed);
  if (confirmed !== undefined) return confirmed.sharing;
  checkComplete(key);
  throw new MpcError('USAGE', `the share of the key ${printId(key.keyId)} was recovered from a backup`, {
    hint: 'run `ecdsa-mpc refresh` at all of its parties first: until then that backup is the one to keep',
  });
}

/**
 * Stores the share `x`, which was decrypted from the backup that `subject` describes. A backup does not
 * contain the key's attributes (name, message types and state), so a key that is not yet stored gets
 * placeholders, and signs nothing until the real attributes are known.
 *
 * `newestRecoveryKey` is the fingerprint of the recovery key that the share's newest backup uses (see
 * replaced-key.ts).
 *
 * Throws `BACKUP` if the backup belongs to another party, or if its share is already stored or superseded.
 * Throws `CONFIG` if the key's parties are not all in the cluster.
 */
export function storeRecovered(
  keystore: Keystore,
  cluster: ClusterConfig,
  subject: BackupSubject,
  x: Secret,
  origin: SharingInfo['origin'] = 'backup',
  newestRecoveryKey?: string,
): void {
  checkOwner(subject, keystore.party);
  const sharing = sharingOf(subject, cluster);
  checkNotStoredOrSuperseded(keystore, sharing);
  checkSameNetwork(keystore, sharing);
  using share = makeKeyShare(sharing, keystore.party, x.clone());
  const { keyId, shid, curve } = sharing;
  const losses = recoveryStateOf(keystore);
  const id = printId(keyId);
  const hasAttributes = keystore.key(keyId) !== undefined && !losses.lacksAttributes(id);
  const stage = losses.stageOf(id);
  const stageWithoutAttributes = stage === 'outdated' ? stage : 'unknown';
  losses.noteIfEmpty(keystore.clock.now());
  losses.trust([]);
  if (newestRecoveryKey !== undefined) losses.noteRecoveryKey(newestRecoveryKey);
  losses.setStage(id, hasAttributes ? 'unverified' : stageWithoutAttributes);
  // In the stage `unverified`, the key's attributes come from a manifest, which is a file next to the
  // backups. Without a confirmed sharing, that file could be forged, so it is trusted only for a key with a
  // single sharing. `addSharing` below adds a second sharing, so mark the attributes as outdated.
  if (stage === 'unverified' && !keystore.key(keyId)?.sharings.some(({ confirmed }) => confirmed))
    losses.outdate(id);
  keystore.addSharing(share, origin, undefined, { ...DEFAULT_ATTRIBUTES, kinds: defaultKindsOn(curve.name) });
  // The share is at least as old as its backup.
  const madeAt = dateInLabel(subject.label);
  if (madeAt !== undefined) keystore.backdateSharing(keyId, shid, madeAt);
}

/** Returns the creation time (ISO 8601) in a backup's label, if the label has one. */
export function dateInLabel(label: string): string | undefined {
  const seconds = /^backup-.+-(\d{10})$/.exec(label)?.[1];
  return seconds === undefined ? undefined : new Date(1000 * Number(seconds)).toISOString();
}

/** Throws `BACKUP` if the backup holds another party's share. */
export function checkOwner({ party }: BackupSubject, self: PartyName): void {
  if (party === self) return;
  throw new MpcError('BACKUP', `the backup is of the share of ${party}, not ${self}`, {
    hint: `use ${self}'s own backup, or pass --self ${party} on the machine of ${party}`,
  });
}

function sharingOf(subject: BackupSubject, cluster: ClusterConfig): Sharing {
  const { party: _party, label: _label, ...claimed } = subject;
  // Backups of version 0.1.0 must stay recoverable. The share is stored as unconfirmed, and `replaces` does
  // not trust its epoch.
  const sharing = acceptUnproven(claimed);
  const { curve, policy, publicKey, publicShares } = sharing;
  checkParties(cluster, sharing);
  if (isConsistent(curve, policy, publicKey, publicShares)) return sharing;
  throw new MpcError('BACKUP', 'the public shares in the backup do not add up to its public key', {
    hint: 'use another backup: this backup is forged',
  });
}

/**
 * Whether the `confirmed` sharing supersedes `other`. Normally the epochs decide. But the epoch of an
 * unproven sharing may be forged, so any proven sharing supersedes it.
 */
export const replaces = (confirmed: Sharing, other: ClaimedSharing): boolean =>
  confirmed.epoch >= other.epoch || (isProven(confirmed) && !isProven(other));

/** Throws `BACKUP` if the share is already stored, or if a confirmed sharing has superseded it. */
function checkNotStoredOrSuperseded(keystore: Keystore, recovered: Sharing): void {
  const { keyId, epoch, shid } = recovered;
  const sharings = keystore.key(keyId)?.sharings ?? [];
  const folder = displayPath(keystore.folder);
  const storedWithSameId = sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
  if (storedWithSameId !== undefined && !isSameSharing(storedWithSameId.sharing, recovered))
    throw new MpcError('BACKUP', `${folder} holds another share with the same sharing id, so one is forged`, {
      hint: 'compare the backups with those of another holder, using `ecdsa-mpc backup inspect`',
    });
  if (storedWithSameId !== undefined)
    throw new MpcError('BACKUP', `the share of epoch ${epoch} in this backup is in ${folder} already`, {
      hint: 'nothing has to be recovered, and nothing was changed',
    });
  const inForce = sharings.find((info) => info.confirmed && replaces(info.sharing, recovered));
  if (inForce === undefined) return;
  throw new MpcError(
    'BACKUP',
    `the backup is of epoch ${epoch}, which a refresh has superseded: ${folder} holds a share of epoch ${inForce.sharing.epoch}`,
    { hint: 'nothing has to be recovered, and nothing was changed' },
  );
}

/** Throws `BACKUP` when the key is stored for another Bitcoin network. */
function checkSameNetwork(keystore: Keystore, sharing: Sharing): void {
  const other = otherNetwork(keystore.key(sharing.keyId), sharing);
  if (other === undefined) return;
  throw new MpcError(
    'BACKUP',
    `the backup is for Bitcoin's ${networkOfSharing(sharing)}, and ${displayPath(keystore.folder)} holds the same key for ${other}`,
    { hint: 'use a backup of this cluster: the key was imported twice; nothing was changed' },
  );
}
