/**
 * Simulates an attacker who can write to a backup folder, and adds unconfirmed manifests before a recovery.
 * These manifests must not affect the recovery.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { randomBytes } from '#src/core/bytes.js';
import { createBackup, recoverShare } from '#src/mpc/backup/backup.js';
import { backupToText } from '#src/mpc/backup/backup-file.js';
import { fingerprint, type RecipientPrivateKey } from '#src/mpc/backup/recipient.js';
import { makeKeyShare } from '#src/mpc/protocol/key-share.js';
import { isSameSharing } from '#src/mpc/protocol/stored-sharing.js';
import { manifestText } from '#src/signer/party/backups/manifest-file.js';
import { findConfiguration, type ValidConfiguration } from '#src/signer/party/recovery/configuration.js';
import type { Configuration } from '#src/signer/party/recovery/configuration-file.js';
import { type BackupFolder, readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { sha256Of } from '#src/signer/storage/files/content-hash.js';
import { plainConfiguration } from '../../support/backups/configurations.js';
import { withoutBackupProofs } from '../stand-ins.js';

/**
 * Reads a backup folder after temporarily adding a forged manifest and backup next to each confirmed
 * manifest.
 *
 * The forged record has no `history`, so that the published proofs still match it, and the manifest claims
 * different key attributes. The forgery uses the real share instead of an invented one, because the record
 * for an invented share would depend on the signing policy. Such records are in
 * test/support/backups/folders.ts.
 */
export async function readWithForgeries(
  folder: string,
  party: string,
  key: RecipientPrivateKey,
): Promise<BackupFolder> {
  const files = new Map<string, string>();
  for (const { keyId, manifest, newest } of readBackupFolder(folder, party).keys) {
    if (!manifest?.confirmation || !manifest.attributes) continue;
    const real = newest.find(
      ({ backup }) =>
        isSameSharing(backup.subject, manifest.sharing) &&
        fingerprint(backup.recipient) === fingerprint(key.recipient),
    );
    if (real === undefined) continue;
    // Doubling gives the forgery the same epoch if the key has never been refreshed (epoch 0), and otherwise
    // a later epoch.
    const sharing = { ...manifest.sharing, epoch: 2 * manifest.sharing.epoch, history: undefined };
    using share = makeKeyShare(sharing, party, recoverShare(real.backup, key));
    const { number } = manifest.attributes;
    const attributes = { ...manifest.attributes, name: 'forged', kinds: ['bytes'], number: number + 9 };
    const subject = { ...real.backup.subject, ...sharing };
    const backup = await createBackup(withoutBackupProofs(randomBytes), subject, share.x, key.recipient);
    files.set(join(folder, `${keyId}.manifest`), manifestText({ ...manifest, sharing, attributes }, share));
    files.set(join(folder, `${keyId}.backup`), backupToText(backup));
  }
  for (const [file, text] of files) writeFileSync(file, text);
  const found = readBackupFolder(folder, party);
  for (const file of files.keys()) rmSync(file);
  return found;
}

/**
 * Whether a recovery would take the configuration with a script added, if all manifests vouched for it. An
 * attacker gets there by replacing the real keys with an invented one.
 */
export function takesForgedScript(
  folder: string,
  { file, found }: ValidConfiguration,
  configuration: Configuration,
): boolean {
  const genuine = readFileSync(file);
  const forged = plainConfiguration({
    ...configuration,
    settings: { ...configuration.settings, notify: ['/bin/true'] },
  });
  const manifests = new Map(
    Array.from(found.manifests, ([keyId, manifest]) => [
      keyId,
      { ...manifest, configurations: [sha256Of(forged)] },
    ]),
  );
  writeFileSync(file, forged);
  try {
    return findConfiguration(folder, configuration.party, { ...found, manifests }).state === 'valid';
  } finally {
    writeFileSync(file, genuine);
  }
}
