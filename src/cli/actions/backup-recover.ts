/**
 * `ecdsa-mpc backup recover`: decrypts a backup, and stores the share.
 *
 * The command also applies the key's *manifest*, if there is one. That is a file beside the backup which
 * records the key's current sharing and its attributes: name, message types and state.
 */

import { dirname, join } from 'node:path';
import { type ClusterConfig, loadCluster } from '../../config/cluster.js';
import { equalBytes, type Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { hasLeft, manifestName, readManifest } from '../../party/backups/manifest-file.js';
import { trustedManifest } from '../../party/backups/manifest-rank.js';
import { newerBackupOf, noteLaterKeys } from '../../party/backups/replaced-key.js';
import {
  type BackupFile,
  type DecryptedBackup,
  restoreManifest,
  restoreShare,
} from '../../party/backups/restore.js';
import { checkOwner } from '../../party/backups/stored-backup.js';
import { CommandLog, type KeyLog } from '../../party/key-log.js';
import { KeyRing } from '../../party/key-ring.js';
import { recoverShare } from '../../protocol/backup/backup.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { isTrusteeBackup } from '../../protocol/backup/opening.js';
import { printId } from '../../protocol/key-share.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import { displayPath, isFolder, isPlainFile, SECRET, writeNewFile } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { Answers } from '../answers.js';
import { warn } from '../backup-warnings.js';
import { hexLine } from '../exported-key.js';
import type { CommandContext } from '../options.js';
import { requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { printLine } from '../ui.js';
import { programVersion } from '../version.js';
import { inFile, printOutcome, type RecoverOptions, readBackup, readRecoveryKey } from './backup-files.js';
import {
  allOf,
  describeManifest,
  isSuperseded,
  type ManifestFile,
  manifestFacts,
  readBackupFolder,
} from './backup-folder.js';
import { openWithTrustees } from './backup-open.js';
import { checkTrusted, recoverFolder, warnOfReplacedKey } from './backup-recover-all.js';

export async function recover(file: string, options: RecoverOptions, context: CommandContext): Promise<void> {
  if (isFolder(file)) return await recoverFolder(file, options, context);
  const { check, out } = options;
  if (options.epoch !== undefined)
    throw new MpcError('USAGE', '--epoch is for a folder, and this is a single backup', {
      hint: 'name the backup folder',
    });
  if (check && out !== undefined)
    throw new MpcError('USAGE', '--check and --out cannot be combined', {
      hint: 'leave out one of the two options',
    });
  const self = check || out !== undefined ? undefined : requireSelf(options, RECOVER_ELSEWHERE);
  const backup = readBackup(file);
  if (self !== undefined) {
    checkOwner(backup.subject, self);
    checkTrusted(loadCluster(options.config, options), self, options.trust);
  }
  using share = await openBackup(file, backup, options, context);
  if (self !== undefined) await recoverIntoStore(self, { file, backup }, share, options, context);
  else if (out !== undefined) {
    writeShare(out, share);
    printOutcome(backup, options, { recovered: true, out }, `written to ${out}`);
  } else printOutcome(backup, options, { recovered: true }, 'not written, because of --check');
}

async function openBackup(
  file: string,
  backup: Backup,
  { recoveryKey, decryptWith }: RecoverOptions,
  { signal }: CommandContext,
): Promise<Secret> {
  if (isTrusteeBackup(backup)) {
    if (recoveryKey !== undefined)
      throw new MpcError('USAGE', 'this backup has trustees, so --recovery-key cannot open it', {
        hint: 'leave --recovery-key out: each trustee uses their own key, with `ecdsa-mpc backup open`',
      });
    using answers = new Answers(signal);
    return await openWithTrustees(file, backup, answers);
  }
  if (recoveryKey !== undefined) return recoverShare(backup, readRecoveryKey(recoveryKey, decryptWith));
  throw new MpcError('USAGE', 'this backup is encrypted to a recovery key, and --recovery-key is missing', {
    hint: 'name the file of the private recovery key',
  });
}

const RECOVER_ELSEWHERE = '; or --check to write nothing, or --out FILE to write the share elsewhere';

async function recoverIntoStore(
  self: PartyName,
  { file, backup }: BackupFile,
  share: Secret,
  options: RecoverOptions,
  context: CommandContext,
): Promise<void> {
  const { manifest: foundManifest, others } = await readRelatedFiles({ file, backup }, warn);
  const newer = await newerBackupOf(backup, others);
  await withStore(options, { self, create: true, ...context }, async (keystore, cluster) => {
    using log = new CommandLog(keystore, programVersion(), () => {});
    let warning: string | undefined;
    const checkRecoveryKey = (): void => {
      warning = warnOfReplacedKey(keystore, options, self);
    };
    const opened = { file, backup, share, manifest: foundManifest, isSingle: true, newer };
    const job = { opened, others, trust: options.trust, warn, checkRecoveryKey };
    const manifest = await recoverOne(keystore, cluster, job, log);
    const keyId = printId(backup.subject.keyId);
    const state = displayPath(keystore.folder);
    const next = `stored in ${state}; next, refresh the key: ecdsa-mpc refresh --key ${keyId.slice(0, 8)} --self ${self}`;
    printOutcome(
      backup,
      options,
      { recovered: true, keyId, state, manifest: manifestFacts(manifest), warning },
      next,
    );
    if (manifest === undefined) return;
    if (!options.json) printLine(`  ${describeManifest(manifest)}`);
    if (isSuperseded(backup.subject, manifest))
      warn(`this backup is superseded: its manifest names epoch ${manifest.sharing.epoch}`);
  });
}

interface RelatedFiles {
  /** The manifest that applies to the backup, if there is one. */
  readonly manifest: ManifestFile | undefined;
  /** The other backups of the same party and key. */
  readonly others: readonly BackupFile[];
}

/**
 * Reads the key's manifest and the key's other backups from the folder that contains the backup. If the
 * folder has no manifest of the key, returns no other backups either. Throws `BACKUP` if the manifest is
 * damaged.
 */
async function readRelatedFiles(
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
  const ofKey = manifests.filter(({ sharing }) => equalBytes(sharing.keyId, keyId));
  const manifest = trustedManifest(ofKey, [backup.subject]);
  const others = keys.filter((key) => key.keyId === printId(keyId)).flatMap(allOf);
  if (manifest === undefined) warn(`${path} is skipped: other files of its key contradict it`);
  if (manifest === undefined || !hasLeft(manifest)) return { manifest, others };
  if (isSuperseded(backup.subject, manifest))
    warn(`this backup is superseded: its manifest says that ${party} no longer holds the key`);
  return { manifest: undefined, others };
}

function writeShare(file: string, share: Secret): void {
  using text = hexLine(share);
  writeNewFile(file, text.bytes, SECRET);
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
async function recoverOne(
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
  await noteLaterKeys(store, [{ file, backup }, ...others]);
  try {
    if (!(trust && isRepeated)) restoreShare(store, cluster, opened);
  } finally {
    // The warning is useful even if `restoreShare` throws, for example because the share is already stored.
    checkRecoveryKey();
  }
  const overruled = manifest && restoreManifest(new KeyRing(store, log), manifest);
  if (overruled !== undefined) warn(`${manifest!.file} is skipped: ${overruled}`);
  if (trust !== undefined) recoveryStateOf(store).trust(trust);
  return overruled === undefined ? manifest : undefined;
}
