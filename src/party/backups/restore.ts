/** Puts recovered shares, and what their manifest says, into the key store. Each step may be repeated after a crash. */
import { resolve } from 'node:path';
import type { ClusterConfig } from '../../config/cluster.js';
import type { Secret } from '../../core/bytes.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { fingerprint } from '../../protocol/backup/recipient.js';
import { printId } from '../../protocol/key-share.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { numberOf } from '../../storage/keystore/terms.js';
import type { KeyRing } from '../key-ring.js';
import { lossesOf } from './losses.js';
import type { BackupManifest } from './manifest-file.js';
import { dateInLabel, storeRecovered } from './stored-backup.js';

export interface BackupFile {
  readonly file: string;
  readonly backup: Backup;
}

export interface Opened extends BackupFile {
  readonly share: Secret;
  readonly manifest: BackupManifest | undefined;
  /** Whether the user has named this file, and not its folder. */
  readonly isSingle?: boolean;
}

/** Stores the share, and notes the file as its backup. Throws as {@link storeRecovered} does. */
export function restoreShare(store: Keystore, cluster: ClusterConfig, opened: Opened): void {
  const { file, backup, share, manifest, isSingle } = opened;
  const { keyId, label, epoch, shid } = backup.subject;
  storeRecovered(store, cluster, backup.subject, share, !isSingle, manifest?.pending ?? 'backup');
  const madeAt = dateInLabel(label) ?? store.clock.now().toISOString();
  const recipient = fingerprint(backup.recipient);
  store.recordBackup(keyId, { label, epoch, shid, file: resolve(file), recipient, madeAt });
}

/** Takes attributes and confirmation from the manifest of a stored key, unless the store has newer ones. */
export function restoreManifest(keys: KeyRing, { sharing, confirmation, attributes }: BackupManifest): void {
  const { store } = keys;
  const { keyId } = sharing;
  const key = store.key(keyId);
  if (key === undefined) return;
  const lacksTerms = lossesOf(store).lacksTerms(printId(keyId));
  if (attributes && (lacksTerms || numberOf(attributes, store.clock) > numberOf(key.terms, store.clock))) {
    // A deleted key may have passed its name on.
    const { name } = attributes;
    const isTaken =
      name !== null && name !== key.terms.name && store.find(name).some(({ terms }) => terms.name === name);
    keys.recoverTerms(keyId, { ...attributes, name: isTaken ? null : name });
  }
  if (confirmation !== null && key.sharings.some((info) => isSameSharing(info.sharing, sharing)))
    keys.confirm(sharing, confirmation);
}
