/**
 * `ecdsa-mpc backup export`: rebuilds the whole private key from the backups of a quorum, and writes it to a
 * file.
 */

import type { Secret } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { recoverShare } from '../../../mpc/backup/backup.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { isTrusteeBackup } from '../../../mpc/backup/opening.js';
import { fingerprint, type RecipientPrivateKey } from '../../../mpc/backup/recipient.js';
import { quorumOf, rebuildKey } from '../../../mpc/backup/whole-key.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { BackupFile } from '../../../signer/party/backups/restore.js';
import { inFile, readBackup } from '../../../signer/party/recovery/files.js';
import { findInFolders } from '../../../signer/party/recovery/find-quorum.js';
import { checkNewFile, SECRET, writeNewFile } from '../../../signer/storage/files/files.js';
import { Answers } from '../answers.js';
import { formOf, type KeyFormat } from '../exported-key.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { areFolders, onlyBackups, readRecoveryKey } from './backup-files.js';
import { openWithTrustees } from './backup-open.js';

interface BackupExportOptions extends SharedOptions {
  readonly recoveryKey: readonly string[];
  readonly out: string;
  readonly key?: string;
  readonly format?: KeyFormat;
  readonly xprv?: boolean;
}

export async function exportKey(
  paths: readonly string[],
  { recoveryKey, out, json, key: wanted, format, xprv }: BackupExportOptions,
  signal: AbortSignal,
): Promise<void> {
  checkNewFile(out);
  const keys = recoveryKey.map((key) => readRecoveryKey(key));
  const named = onlyBackups(paths);
  const found = areFolders(named)
    ? await findInFolders(named, wanted, keys, format === undefined || format === 'xprv', signal)
    : await readFiles(named, wanted);
  const files = found.map(({ file }) => file);
  const backups = found.map(({ backup }) => backup);
  const quorum = quorumOf(backups);
  const { subject } = backups[0]!;
  const keyId = printId(subject.keyId);
  const form = await formOf(subject, xprv ? 'xprv' : format);
  using answers = new Answers(signal);
  await confirm(keyId, out, answers);

  const shares = new Map<PartyName, Secret>();
  try {
    for (const party of quorum) {
      const index = backups.findIndex((backup) => backup.subject.party === party);
      shares.set(
        party,
        await inFile(files[index]!, () => openBackup(files[index]!, backups[index]!, keys, answers)),
      );
    }
    using x = rebuildKey(subject, shares);
    using file = form.write(x);
    writeNewFile(out, file.bytes, SECRET);
  } finally {
    for (const share of shares.values()) share.dispose();
  }
  const network = subject.history?.network;
  if (json) return printJson({ exported: true, keyId, out, network, note: form.note });
  printLine(`✓ The key ${keyId} is in ${out}`);
  if (form.note !== undefined) printLine(`  ${form.note}`);
  if (network !== undefined)
    printLine(`  The file does not name the key's network: import it with --network ${network}`);
}

async function readFiles(files: readonly string[], wanted: string | undefined): Promise<BackupFile[]> {
  if (wanted !== undefined)
    throw new MpcError('USAGE', '--key is for folders, and these are single backups', {
      hint: 'leave out --key, or name the backup folders',
    });
  return await Promise.all(files.map((file) => inFile(file, () => ({ file, backup: readBackup(file) }))));
}

/**
 * Decrypts the share in a backup. Normally this uses the matching recovery key in `keys`. A backup can
 * instead be encrypted to *trustees*: several people who open it together. In that case the trustees are
 * asked.
 */
async function openBackup(
  file: string,
  backup: Backup,
  keys: readonly RecipientPrivateKey[],
  answers: Answers,
): Promise<Secret> {
  if (isTrusteeBackup(backup)) return openWithTrustees(file, backup, answers);
  const wanted = fingerprint(backup.recipient);
  const key = keys.find(({ recipient }) => fingerprint(recipient) === wanted);
  if (key !== undefined) return recoverShare(backup, key);
  throw new MpcError('BACKUP', `the recovery key of this backup is missing: SHA-256 ${wanted}`, {
    hint: 'name the recovery keys of all backups with --recovery-key',
  });
}

/**
 * Asks the user to confirm the export by typing the first eight digits of the key id. Throws `USAGE` for any
 * other answer.
 */
async function confirm(keyId: string, out: string, answers: Answers): Promise<void> {
  process.stderr.write(
    `This command puts the whole key ${keyId} into ${out}.\n` +
      'Whoever has this file can sign alone, for ever. No refresh and no resharing changes that.\n',
  );
  const answer = await answers.ask('To go on, type the first eight digits of the key id: ');
  if (answer === keyId.slice(0, 8)) return;
  throw new MpcError('USAGE', 'not confirmed; nothing was written', {
    hint: `to export the key, type ${keyId.slice(0, 8)}`,
  });
}
