/**
 * Stores recovered shares in the key store, together with the data from their manifests. Each step can safely
 * be repeated after a crash.
 */
import { dirname, resolve } from 'node:path';
import type { Secret } from '../../../core/bytes.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { effectiveRevisionOf } from '../../../policy/key-attributes.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { KeyRing } from '../key-ring.js';
import { recoveryStateOf } from './losses.js';
import { type BackupManifest, isConfirmed, isRetired } from './manifest-file.js';
import { whyOverruled } from './manifest-rank.js';
import { dateInLabel, storeRecovered } from './stored-backup.js';

export interface BackupFile {
  readonly file: string;
  readonly backup: Backup;
}

export interface DecryptedBackup extends BackupFile {
  readonly share: Secret;
  readonly manifest: BackupManifest | undefined;
  /** A backup of the same share that uses a newer recovery key. See replaced-key.ts. */
  readonly newer: BackupFile | undefined;
}

/**
 * Stores the share, and records the file as a backup of that share. Throws the errors of
 * {@link storeRecovered}.
 */
export function restoreShare(store: Keystore, cluster: ClusterConfig, opened: DecryptedBackup): void {
  const { backup, share, manifest, newer } = opened;
  const { keyId } = backup.subject;
  const isManifestUsable = manifest !== undefined && whyOverruled(manifest, store.key(keyId)) === undefined;
  const origin = (isManifestUsable && manifest.pending) || 'backup';
  const lastKey = fingerprint((newer ?? opened).backup.recipient);
  storeRecovered(store, cluster, backup.subject, share, origin, lastKey);
  recordFound(store, opened);
  if (newer !== undefined) recordFound(store, newer);
}

/**
 * Records in the key store that the file is a backup of a stored share. The recovery must have decrypted or
 * verified the backup.
 */
export function recordFound(store: Keystore, { file, backup }: BackupFile): void {
  const { keyId, label, epoch, shid } = backup.subject;
  const madeAt = dateInLabel(label) ?? store.clock.now().toISOString();
  const recipient = fingerprint(backup.recipient);
  recoveryStateOf(store).setSource(dirname(resolve(file)), true);
  store.recordBackup(keyId, { label, epoch, shid, file: resolve(file), recipient, madeAt });
}

/**
 * Applies a manifest to a stored key, unless the store has newer data. The manifest provides the key's
 * attributes, and the proofs that all holders have stored their shares (the confirmation). If the store
 * contradicts the manifest, takes no attributes and returns the reason. Otherwise returns undefined.
 */
export function restoreManifest(keys: KeyRing, manifest: BackupManifest): string | undefined {
  const { store } = keys;
  const { sharing, attributes } = manifest;
  const { keyId } = sharing;
  const key = store.key(keyId);
  const overruled = whyOverruled(manifest, key);
  if (key === undefined || overruled !== undefined) return overruled;
  const isStored = key.sharings.some((info) => isSameSharing(info.sharing, sharing));
  if (isStored && isConfirmed(manifest)) keys.confirm(manifest.sharing, manifest.confirmation);
  const lacksAttributes = recoveryStateOf(store).lacksAttributes(printId(keyId));
  if (attributes === null) return undefined;
  const isLater =
    isStored && effectiveRevisionOf(attributes, store.clock) > effectiveRevisionOf(key.terms, store.clock);
  if (!lacksAttributes && !isLater) return undefined;
  // Drop the name if another key has it. That can happen if this key was deleted and its name was reused.
  const { name } = attributes;
  const isTaken =
    name !== null &&
    name !== key.terms.name &&
    store.find(name).some(({ terms: keyAttributes }) => keyAttributes.name === name);
  if (isTaken && !isRetired(manifest))
    return `another key here has the name ${name}, so one of them is outdated or forged`;
  const keyAttributes = { ...attributes, name: isTaken ? null : name };
  if (isStored) keys.recoverAttributes(keyId, keyAttributes);
  else keys.recoverOutdatedAttributes(keyId, keyAttributes);
  return undefined;
}
