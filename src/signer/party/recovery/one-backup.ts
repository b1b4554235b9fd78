/** Recovers the share in one backup file, and applies the manifest beside that file, if there is one. */
import { dirname, join } from 'node:path';
import { equalBytes } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import type { ClusterConfig } from '../../config/cluster.js';
import { isPlainFile } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { recoveryStateOf } from '../backups/losses.js';
import { hasLeft, manifestName, readManifest } from '../backups/manifest-file.js';
import { isSuperseded, trustedManifest } from '../backups/manifest-rank.js';
import { noteLaterKeys } from '../backups/replaced-key.js';
import { type BackupFile, type DecryptedBackup, restoreManifest, restoreShare } from '../backups/restore.js';
import type { KeyLog } from '../key-log.js';
import { KeyRing } from '../key-ring.js';
import { inFile, type ManifestFile } from './files.js';
import { allOf, readBackupFolder } from './folder.js';

interface RelatedFiles {
  readonly manifest: ManifestFile | undefined;
  /** The other backups of the same party and key. */
  readonly others: readonly BackupFile[];
}

/**
 * Reads the key's manifest and the key's other backups from the folder that contains the backup. If the
 * folder has no manifest of the key, returns no other backups either. Throws `BACKUP` if the manifest is
 * damaged.
 */
export async function readRelatedFiles(
  { file, backup }: BackupFile,
  warn: (warning: string) => void,
): Promise<RelatedFiles> {
  const { party, keyId } = backup.subject;
  const path = join(dirname(file), manifestName(party, keyId));
  if (!isPlainFile(path)) return { manifest: undefined, others: [] };
  await inFile(path, () => {
    const read = readManifest(path);
    if (read.party === party && equalBytes(read.sharing.keyId, keyId)) return;
    throw new MpcError('BACKUP', 'the manifest is of another party or key', { hint: 'move the file away' });
  });
  const { manifests, keys } = readBackupFolder(dirname(file), party);
  const ofKey = manifests.get(printId(keyId));
  const manifest = ofKey && trustedManifest([ofKey], [backup.subject]);
  const others = keys.filter((key) => key.keyId === printId(keyId)).flatMap(allOf);
  if (manifest === undefined) warn(`${path} is skipped: other files of its key contradict it`);
  if (manifest === undefined || !hasLeft(manifest)) return { manifest, others };
  if (isSuperseded(backup.subject, manifest))
    warn(`this backup is superseded: its manifest says that ${party} no longer holds the key`);
  return { manifest: undefined, others };
}

interface OneBackupJob {
  readonly opened: DecryptedBackup & Pick<RelatedFiles, 'manifest'>;
  readonly others: readonly BackupFile[];
  readonly trust: readonly PartyName[] | undefined;
  readonly warn: (warning: string) => void;
  /** Warns if the backups use another recovery key than the one in the settings. */
  readonly checkRecoveryKey: () => void;
}

/** Stores the share, and applies its manifest. Returns that manifest, unless the store overrules it. */
export async function recoverOne(
  store: Keystore,
  cluster: ClusterConfig,
  { opened, others, trust, warn, checkRecoveryKey }: OneBackupJob,
  log: KeyLog,
): Promise<ManifestFile | undefined> {
  const { file, backup, manifest } = opened;
  // The operator may run the command again just to add --trust, which names the peers to rely on for key
  // attributes, freezes and spend totals. The share is then already stored, and that is not an error.
  const isRepeated = store
    .key(backup.subject.keyId)
    ?.sharings.some(({ sharing }) => isSameSharing(sharing, backup.subject));
  // An interrupted run may have stored the share, but not the attributes, without which it signs nothing.
  const isUnfinished =
    manifest !== undefined && recoveryStateOf(store).lacksAttributes(printId(backup.subject.keyId));
  await noteLaterKeys(store, [{ file, backup }, ...others]);
  try {
    if (!(isRepeated && (trust || isUnfinished))) restoreShare(store, cluster, opened);
  } finally {
    // The warning is useful even if `restoreShare` throws, for example because the share is already stored.
    checkRecoveryKey();
  }
  const overruled = manifest && restoreManifest(new KeyRing(store, log), manifest);
  if (overruled !== undefined) warn(`${manifest!.file} is skipped: ${overruled}`);
  if (trust !== undefined) recoveryStateOf(store).trust(trust);
  return overruled === undefined ? manifest : undefined;
}
