/** Options and helpers that are shared by the commands that read backup files. */

import { spawnSync } from 'node:child_process';
import { toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import {
  privateKeyFromPem,
  type RecipientPrivateKey,
  recipientFromPem,
  recoveryKeyOf,
} from '../../../mpc/backup/recipient.js';
import { isConfigurationName } from '../../../signer/party/backups/configuration-copies.js';
import { type BackupManifest, isManifestName } from '../../../signer/party/backups/manifest-file.js';
import { isFolder, isPlainFile, readBytes, readText } from '../../../signer/storage/files/files.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

export interface BackupOpenOptions extends SharedOptions {
  readonly recoveryKey: string;
  readonly decryptWith?: string;
  readonly request: string;
  readonly shareOf?: string;
}

export interface RecoverOptions extends SharedOptions {
  readonly recoveryKey?: string;
  readonly decryptWith?: string;
  readonly check?: boolean;
  readonly trust?: readonly string[];
  readonly out?: string;
  readonly yes?: boolean;
  /** The epochs to recover instead of the newest ones, by the first digits of a key id. */
  readonly epoch?: ReadonlyMap<string, number>;
  /** Set by `setup`, which takes the next steps itself, so that they are not printed. */
  readonly isGuided?: boolean;
}

/**
 * Removes the manifests and configuration files from a list of files. They are stored beside the backups, so
 * a shell pattern such as `folder/*` matches them too. A list that has no other files is returned unchanged.
 */
export function onlyBackups(files: readonly string[]): readonly string[] {
  const backups = files.filter((file) => !isManifestName(file) && !isConfigurationName(file));
  return backups.length === 0 ? files : backups;
}

/** Whether the paths are folders. Throws `USAGE` if some are folders and others are files. */
export function areFolders(paths: readonly string[]): boolean {
  if (!paths.some(isFolder)) return false;
  const file = paths.find((path) => isPlainFile(path));
  if (file === undefined) return true;
  throw new MpcError('USAGE', `${file} is a file, and other arguments are folders`, {
    hint: 'name only folders, or only backup files',
  });
}

export function printOutcome(backup: Backup, { json }: SharedOptions, outcome: object, note: string): void {
  const { party, publicKey, epoch, label } = backup.subject;
  const hex = toHex(publicKey.toUncompressed());
  if (json) {
    printJson({ ...outcome, party, publicKey: hex, epoch, label });
    return;
  }
  printLine(`✓ The backup opens to ${party}'s share of the key ${hex} (epoch ${epoch})`);
  printLine(`  ${note}`);
}

/**
 * Reads the private recovery key from a PEM file. If `program` is given (the value of --decrypt-with), the
 * file holds only the public key, and `program` does the decryption.
 */
export function readRecoveryKey(file: string, program?: string): RecipientPrivateKey {
  if (program !== undefined)
    return recoveryKeyOf(recipientFromPem(readText(file)), (input) => runWith(program, input));
  const pem = readBytes(file, {
    hint: 'check the name: give the private key, PREFIX.key.pem, of the pair for which the backups were made; a new key cannot open them',
  });
  try {
    return privateKeyFromPem(pem);
  } finally {
    pem.fill(0);
  }
}

/**
 * Runs `program` with `input` on standard input, and returns its standard output. The program may prompt the
 * user on the terminal.
 */
function runWith(program: string, input: Uint8Array): Uint8Array {
  const { status, stdout, error } = spawnSync(program, {
    input,
    stdio: ['pipe', 'pipe', 'inherit'],
    maxBuffer: 64 * 1024,
  });
  if (status === 0) return new Uint8Array(stdout);
  const why =
    status === null
      ? (error?.message ?? 'the command was killed')
      : `the command exited with status ${status}`;
  throw new MpcError('FILE', `the --decrypt-with command did not decrypt: ${why}`, {
    hint: 'docs/operate/recovery.md describes the input and output of that command',
  });
}

/** Returns the date and the key attributes of a manifest as human-readable text. */
export function describeManifest({ written, attributes, pending }: BackupManifest): string {
  const unfinished = pending === null ? '' : `; its ${pending} was not finished`;
  if (attributes === null) return `manifest of ${written}, without attributes`;
  const { name, kinds, state } = attributes;
  return `manifest of ${written}: ${name ?? 'no name'}, signs ${kinds.join(', ')}, ${state}${unfinished}`;
}

export const firstOf = (items: readonly string[], max: number): string =>
  `${items.slice(0, max).join(', ')}${items.length > max ? ', and more' : ''}`;
