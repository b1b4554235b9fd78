/**
 * `ecdsa-mpc backup export`: rebuilds the whole private key from the backups of a quorum, and writes it to a
 * file.
 */

import type { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import type { BackupManifest } from '../../party/backups/manifest-file.js';
import { trustedManifest } from '../../party/backups/manifest-rank.js';
import type { BackupFile } from '../../party/backups/restore.js';
import { recoverShare } from '../../protocol/backup/backup.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { isTrusteeBackup } from '../../protocol/backup/opening.js';
import { fingerprint, type RecipientPrivateKey } from '../../protocol/backup/recipient.js';
import { quorumOf, rebuildKey } from '../../protocol/backup/whole-key.js';
import { printId } from '../../protocol/key-share.js';
import { checkNewFile, SECRET, writeNewFile } from '../../storage/files/files.js';
import { Answers } from '../answers.js';
import { formOf, type KeyFormat } from '../exported-key.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { BackupEpochs, isOfOtherImport } from './backup-epochs.js';
import { areFolders, inFile, onlyBackups, readBackup, readRecoveryKey } from './backup-files.js';
import { allOf, readBackupFolder } from './backup-folder.js';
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
    ? await findInFolders(named, wanted, keys, xprv || format === 'xprv', signal)
    : await readFiles(named, wanted);
  const [files, backups] = [found.map(({ file }) => file), found.map(({ backup }) => backup)];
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
 * Returns a quorum's backups of the newest epoch that the recovery keys open. Every epoch gives the same key,
 * so the copies may be from different days. An earlier import of the key has other derived keys, so it is
 * left out if `needsChainCode` is set.
 */
export async function findInFolders(
  folders: readonly string[],
  wanted: string | undefined,
  keys: readonly RecipientPrivateKey[],
  needsChainCode: boolean,
  signal: AbortSignal,
): Promise<BackupFile[]> {
  const manifests = keysIn(folders);
  const keyId = chooseKey(
    new Map(Array.from(manifests, ([id, manifest]) => [id, manifest?.attributes?.name ?? undefined])),
    wanted,
  );
  const epochs = new BackupEpochs(folders);
  const current = needsChainCode ? manifests.get(keyId)?.sharing : undefined;
  const quorumAmong = (isUsable: (file: BackupFile) => boolean): Promise<BackupFile[] | undefined> =>
    epochs.newestQuorum(keyId, {
      signal,
      isUsable: (each) => isUsable(each) && !isOfOtherImport(each, current),
    });
  const given = keys.map(({ recipient }) => fingerprint(recipient));
  const opens = ({ backup }: BackupFile): boolean => given.includes(fingerprint(backup.recipient));
  const found =
    (await quorumAmong(opens)) ?? (await quorumAmong((each) => opens(each) || isTrusteeBackup(each.backup)));
  if (found !== undefined) return found;
  if ((await quorumAmong(() => true)) !== undefined)
    throw new MpcError('BACKUP', `the recovery keys open too few backups of the key ${keyId.slice(0, 8)}`, {
      hint: 'name the recovery keys of a quorum with --recovery-key',
    });
  throw new MpcError(
    'BACKUP',
    `the folders have no quorum's backups of one epoch of the key ${keyId.slice(0, 8)}`,
    {
      hint: 'see what is missing: ecdsa-mpc backup verify FOLDER...',
    },
  );
}

/** Returns the trusted manifest of each key that has backups in the folders, by key id in hex. */
function keysIn(folders: readonly string[]): Map<string, BackupManifest | undefined> {
  const keys = new Map<string, { readonly manifests: BackupManifest[]; readonly files: BackupFile[] }>();
  for (const folder of folders)
    for (const party of readBackupFolder(folder, '').others)
      for (const key of readBackupFolder(folder, party).keys) {
        const { manifests = [], files = [] } = keys.get(key.keyId) ?? {};
        keys.set(key.keyId, {
          manifests: manifests.concat(key.manifest ?? []),
          files: [...files, ...allOf(key)],
        });
      }
  return new Map(
    Array.from(keys, ([keyId, { manifests, files }]) => {
      const newest = trustedManifest(
        manifests,
        files.map(({ backup }) => backup.subject),
      );
      return [keyId, newest];
    }),
  );
}

/** Returns the id of the one key that `wanted` names. Throws `USAGE` otherwise. */
function chooseKey(keys: ReadonlyMap<string, string | undefined>, wanted: string | undefined): string {
  if (keys.size === 0)
    throw new MpcError('BACKUP', 'the folders hold no valid backup', {
      hint: 'name the folders of a quorum',
    });
  const named = [...keys].filter(([, name]) => wanted === undefined || name === wanted);
  const fitting = named.length > 0 ? named : [...keys].filter(([id]) => id.startsWith(wanted!.toLowerCase()));
  if (fitting.length === 1) return fitting[0]![0];
  const choices = (fitting.length > 0 ? fitting : [...keys])
    .slice(0, 20)
    .map(([id, name]) => (name === undefined ? id.slice(0, 8) : `${name} (${id.slice(0, 8)})`));
  const what = fitting.length > 0 ? 'several keys' : 'no key';
  throw new MpcError(
    'USAGE',
    `the folders hold ${what}${wanted === undefined ? '' : ` called ${quoted(wanted)}`}`,
    {
      hint: `give a name or id with --key: ${choices.join(', ')}`,
    },
  );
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
