/** Backs up stored keys to files, and stores recovered shares. */

import type { z } from 'zod';
import type { ClusterConfig } from '../../config/cluster.js';
import { equalBytes, type Secret } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isConsistent } from '../../crypto/access/sharing.js';
import type { BackupSubject } from '../../protocol/backup/backup-file.js';
import { fingerprint, type Recipient } from '../../protocol/backup/recipient.js';
import { recipientFromText } from '../../protocol/backup/trustees-file.js';
import { type KeyShare, makeKeyShare, printId, type Sharing } from '../../protocol/key-share.js';
import type { Compute } from '../../protocol/session/run.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import { checkNewFile, displayPath, PUBLIC, writeNewFile } from '../../storage/files/files.js';
import type { Keystore, SharingInfo, StoredKey } from '../../storage/keystore/keystore.js';
import { checkComplete, checkParties } from '../choose-key.js';
import type { EventSink } from '../events.js';
import { networkOfSharing, otherNetwork } from '../key-network.js';
import type { backupField } from './backup-field.js';
import { lossesOf } from './losses.js';
import { manifestsOf } from './manifests.js';
import { recoveredTerms } from './recovered-terms.js';
import { BackupMaker, backupText } from './recovery.js';

/** Where a backup goes. */
export interface BackupTarget {
  readonly recipient: Recipient;
  /** A file that does not exist yet. */
  readonly file: string;
}

/** Throws `FILE` unless `to` is a recipient and `file` can be made. */
export function newTarget({ to, file }: z.output<typeof backupField>): BackupTarget {
  checkNewFile(file);
  return { recipient: recipientFromText(to), file };
}

export interface BackupContext {
  readonly clock: Clock;
  readonly store: Keystore;
  readonly compute: Compute;
  readonly signal: AbortSignal;
  readonly emit: EventSink;
  /** Called before a share is backed up to `recipient`. If it throws, there is no backup. */
  readonly beforeBackup?: ((sharing: Sharing, recipient: Recipient, store: Keystore) => void) | undefined;
}

/** A backup that was written to a file. */
export interface MadeBackupFile {
  readonly label: string;
  readonly file: string;
  readonly bytes: number;
}

/** Makes and verifies a backup of the share, writes it to its file, and records it in the store. */
export async function backUpStored(
  share: KeyShare,
  { recipient, file }: BackupTarget,
  { store, compute, signal, emit, clock, beforeBackup }: BackupContext,
): Promise<MadeBackupFile> {
  const { sharing, self } = share;
  const { keyId, epoch, shid } = sharing;
  beforeBackup?.(sharing, recipient, store);
  const now = clock.now();
  const label = `backup-${self}-${Math.floor(now.getTime() / 1000)}`;
  const maker = new BackupMaker({ key: Promise.resolve({ recipient }), compute, label: () => label, signal });
  const made = await maker.create(share);
  const bytes = made.bytes.length;
  emit({ event: 'backup', party: self, epoch, label, scheme: made.scheme, bytes, ownKey: made.ownKey });
  await maker.verify(made, self, sharing);
  emit({ event: 'backup-verified', party: self, epoch, label });
  writeNewFile(file, backupText(made), PUBLIC);
  const madeAt = now.toISOString();
  store.recordBackup(keyId, { label, epoch, shid, file, recipient: fingerprint(recipient), madeAt });
  manifestsOf(store).update(keyId);
  return { label, file, bytes };
}

/** The newest sharing of the key that all parties are known to hold: the one to back up. Throws `USAGE` for none. */
export function confirmedOf(key: StoredKey): Sharing {
  const confirmed = key.sharings.find((info) => info.confirmed);
  if (confirmed !== undefined) return confirmed.sharing;
  checkComplete(key);
  throw new MpcError('USAGE', `the share of the key ${printId(key.keyId)} was recovered from a backup`, {
    hint: 'run `ecdsa-mpc refresh` at all of its parties first: until then that backup is the one to keep',
  });
}

/**
 * Stores the share `x` that the backup of `subject` was opened to, for use with the parties of the cluster.
 * With `needsTerms` a daemon never signs under the default terms. `lastKey`: see replaced-key.ts.
 * Throws `BACKUP` when the backup is another party's or of no use any more, `CONFIG` when it is of other parties.
 */
export function storeRecovered(
  keystore: Keystore,
  cluster: ClusterConfig,
  subject: BackupSubject,
  x: Secret,
  needsTerms = false,
  origin: SharingInfo['origin'] = 'backup',
  lastKey?: string,
): void {
  checkOwner(subject, keystore.party);
  const sharing = sharingOf(subject, cluster);
  checkUseful(keystore, sharing);
  checkSameNetwork(keystore, sharing);
  using share = makeKeyShare(sharing, keystore.party, x.clone());
  const { keyId, shid, curve } = sharing;
  const [losses, id] = [lossesOf(keystore), printId(keyId)];
  const hasTerms = keystore.key(keyId) !== undefined && !losses.lacksTerms(id);
  const stage = losses.stageOf(id);
  const withoutTerms =
    stage === 'unknown' || stage === 'outdated' ? stage : needsTerms ? 'unknown' : 'single';
  losses.noteIfEmpty(keystore.clock.now());
  losses.trust([]);
  if (lastKey !== undefined) losses.noteRecoveryKey(lastKey);
  losses.setStage(id, hasTerms ? 'unverified' : withoutTerms);
  // An unconfirmed manifest counts only as long as its sharing is the only one.
  if (stage === 'unverified' && !keystore.key(keyId)?.sharings.some(({ confirmed }) => confirmed))
    losses.outdate(id);
  keystore.addSharing(share, origin, undefined, recoveredTerms(curve.name));
  // The share is no younger than its backup.
  const madeAt = dateInLabel(subject.label);
  if (madeAt !== undefined) keystore.backdateSharing(keyId, shid, madeAt);
}

/** When the backup with this label was made, ISO 8601. */
export function dateInLabel(label: string): string | undefined {
  const seconds = /^backup-.+-(\d{10})$/.exec(label)?.[1];
  return seconds === undefined ? undefined : new Date(1000 * Number(seconds)).toISOString();
}

/** Throws `BACKUP` when the backup is of the share of somebody else. */
export function checkOwner({ party }: BackupSubject, self: PartyName): void {
  if (party === self) return;
  throw new MpcError('BACKUP', `the backup is of the share of ${party}, not ${self}`, {
    hint: `use ${self}'s own backup, or pass --self ${party} on the machine of ${party}`,
  });
}

/** The sharing whose share a backup holds. */
function sharingOf(subject: BackupSubject, cluster: ClusterConfig): Sharing {
  const { curve, policy, parties, keyId, epoch, shid, publicKey, publicShares, history } = subject;
  const sharing = { curve, policy, parties, keyId, epoch, shid, publicKey, publicShares, history };
  checkParties(cluster, sharing);
  if (isConsistent(curve, policy, publicKey, publicShares)) return sharing;
  throw new MpcError('BACKUP', 'the public shares in the backup do not add up to its public key', {
    hint: 'use another backup: this backup is forged',
  });
}

/** Whether a `confirmed` sharing is later than another. A record without a history can claim any epoch. */
export const replaces = (confirmed: Sharing, { epoch, history }: Sharing): boolean =>
  confirmed.epoch >= epoch || (confirmed.history !== undefined && history === undefined);

/** Throws `BACKUP` when the share is stored already, or all parties have gone on to a newer one. */
function checkUseful(keystore: Keystore, recovered: Sharing): void {
  const { keyId, epoch, shid } = recovered;
  const sharings = keystore.key(keyId)?.sharings ?? [];
  const folder = displayPath(keystore.folder);
  const namesake = sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
  if (namesake !== undefined && !isSameSharing(namesake.sharing, recovered))
    throw new MpcError('BACKUP', `${folder} holds another share with the same sharing id, so one is forged`, {
      hint: 'compare the backups with those of another holder, using `ecdsa-mpc backup inspect`',
    });
  if (namesake !== undefined)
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
