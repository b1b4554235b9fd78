/** `ecdsa-mpc backup recover`: decrypts a backup, and stores the share. */

import type { Secret } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { recoverShare } from '../../../mpc/backup/backup.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { isTrusteeBackup } from '../../../mpc/backup/opening.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { loadCluster } from '../../../signer/config/cluster.js';
import { isSuperseded } from '../../../signer/party/backups/manifest-rank.js';
import { newerBackupOf } from '../../../signer/party/backups/replaced-key.js';
import type { BackupFile } from '../../../signer/party/backups/restore.js';
import { checkOwner } from '../../../signer/party/backups/stored-backup.js';
import { CommandLog } from '../../../signer/party/key-log.js';
import { readBackup } from '../../../signer/party/recovery/files.js';
import { manifestFacts } from '../../../signer/party/recovery/folder.js';
import { readRelatedFiles, recoverOne } from '../../../signer/party/recovery/one-backup.js';
import { checkTrusted } from '../../../signer/party/recovery/shares.js';
import { displayPath, isFolder, SECRET, writeNewFile } from '../../../signer/storage/files/files.js';
import { Answers } from '../answers.js';
import { warn } from '../backup-warnings.js';
import { hexLine } from '../exported-key.js';
import type { CommandContext } from '../options.js';
import { requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { printLine } from '../ui.js';
import { programVersion } from '../version.js';
import { describeManifest, printOutcome, type RecoverOptions, readRecoveryKey } from './backup-files.js';
import { keysWithoutAttributes, type RecoverResult } from './backup-next-steps.js';
import { openWithTrustees } from './backup-open.js';
import { recoverFolder, warnOfReplacedKey } from './backup-recover-all.js';

export async function recover(
  file: string,
  options: RecoverOptions,
  context: CommandContext,
): Promise<RecoverResult> {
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
  if (self !== undefined) return await recoverIntoStore(self, { file, backup }, share, options, context);
  if (out !== undefined) {
    writeShare(out, share);
    printOutcome(backup, options, { recovered: true, out }, `written to ${out}`);
  } else printOutcome(backup, options, { recovered: true }, 'not written, because of --check');
  return { withoutAttributes: [] };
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
): Promise<RecoverResult> {
  const { manifest: foundManifest, others } = await readRelatedFiles({ file, backup }, warn);
  const newer = await newerBackupOf(backup, others);
  return await withStore(options, { self, create: true, ...context }, async (keystore, cluster) => {
    using log = new CommandLog(keystore, programVersion(), () => {});
    let warning: string | undefined;
    const checkRecoveryKey = (): void => {
      warning = warnOfReplacedKey(keystore, options, self);
    };
    const opened = { file, backup, share, manifest: foundManifest, newer };
    const job = { opened, others, trust: options.trust, warn, checkRecoveryKey };
    const manifest = await recoverOne(keystore, cluster, job, log);
    const keyId = printId(backup.subject.keyId);
    const state = displayPath(keystore.folder);
    const withoutAttributes = keysWithoutAttributes(keystore);
    const digits = keyId.slice(0, 8);
    const first = withoutAttributes.includes(keyId)
      ? `it signs nothing without its attributes: start the daemon and run \`ecdsa-mpc keys confirm\`, or run \`ecdsa-mpc keys terms ${digits} --name NAME --kinds KINDS\` at all holders; `
      : '';
    const next = `stored in ${state}; ${first}next, refresh the key: ecdsa-mpc refresh --key ${digits} --self ${self}`;
    printOutcome(
      backup,
      options,
      { recovered: true, keyId, state, manifest: manifestFacts(manifest), warning, withoutAttributes },
      next,
    );
    if (manifest !== undefined && !options.json) printLine(`  ${describeManifest(manifest)}`);
    if (manifest !== undefined && isSuperseded(backup.subject, manifest))
      warn(`this backup is superseded: its manifest names epoch ${manifest.sharing.epoch}`);
    return { withoutAttributes };
  });
}

function writeShare(file: string, share: Secret): void {
  using text = hexLine(share);
  writeNewFile(file, text.bytes, SECRET);
}
