/** Keeps the configuration file of the backup folder up to date, for commands that run without a daemon. */
import { dirname, join } from 'node:path';
import { MpcError } from '../../core/errors.js';
import { withHint } from '../../core/with-hint.js';
import { APPROVALS_FILE } from '../../policy/policy.js';
import { loadCluster } from '../../signer/config/cluster.js';
import { loadSettings } from '../../signer/config/settings.js';
import { defaultBackupFolder } from '../../signer/party/backups/backup-folder.js';
import { readConfigurationText } from '../../signer/party/backups/configuration-copies.js';
import { recoveryStateOf } from '../../signer/party/backups/losses.js';
import { type BackupManifest, manifestName } from '../../signer/party/backups/manifest-file.js';
import { manifestsOf, validManifest } from '../../signer/party/backups/manifests.js';
import { policyHashOf } from '../../signer/party/recovery/configuration-facts.js';
import {
  type Configuration,
  configurationText,
  decryptContent,
  parseConfigurationFile,
  readOperatorFiles,
} from '../../signer/party/recovery/configuration-file.js';
import { storedKeys } from '../../signer/party/recovery/configuration-opening.js';
import { openJournal, savedProhibitions } from '../../signer/party/recovery/configuration-prohibitions.js';
import { sha256Of } from '../../signer/storage/files/content-hash.js';
import { exists } from '../../signer/storage/files/files.js';
import type { Keystore } from '../../signer/storage/keystore/keystore.js';
import { warn } from './backup-warnings.js';
import type { SharedOptions } from './options.js';

/**
 * Writes the party's configuration beside its backups. A failure is only a warning, because
 * the command itself has succeeded.
 */
export function saveConfiguration(store: Keystore, options: SharedOptions): void {
  const manifests = manifestsOf(store);
  try {
    const cluster = loadCluster(options.config);
    const settings = loadSettings({ stateFolder: store.folder, file: options.settings }, 'backup');
    const policyFile = join(store.folder, APPROVALS_FILE);
    const policy = exists(policyFile) ? readConfigurationText(policyFile) : null;
    using journal = openJournal(store);
    const files = readOperatorFiles(cluster, settings);
    // A freeze works with invalid or missing files. These must not replace a configuration that counts.
    if (policy !== null) policyHashOf(policy);
    if (settings.backup === undefined) checkWithoutSetup(store);
    manifests.configuration.use(
      configurationText(store.party, files, policy, savedProhibitions(store, journal)),
    );
    const folder = settings.backup?.to
      ? (settings.backup.folder ?? defaultBackupFolder(cluster, store.party))
      : undefined;
    if (folder !== undefined) recoveryStateOf(store).setSource(folder, false);
    Array.from(manifests.saveConfiguration(folder));
    if (manifests.configurationProblem !== undefined) warn(manifests.configurationProblem);
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    warn(`the configuration was not backed up: ${withHint(error)}`);
  }
}

/** Throws `CONFIG` if a saved configuration names a recovery key, which the settings at hand do not. */
function checkWithoutSetup(store: Keystore): void {
  const folders = new Set(store.list().flatMap(({ backups }) => backups.map(({ file }) => dirname(file))));
  for (const folder of folders) {
    if (savedIn(folder, store)?.recoveryKey)
      throw new MpcError('CONFIG', 'the settings lack the backups that this party has set up', {
        hint: 'name its settings with --settings, or start its daemon',
      });
  }
}

/** Returns the configuration in `folder`, unless there is none or no stored share decrypts it. */
function savedIn(folder: string, store: Keystore): Configuration | undefined {
  const file = manifestsOf(store).configuration.fileIn(folder);
  if (!exists(file)) return undefined;
  const text = readConfigurationText(file);
  const stored = parseConfigurationFile(text, file);
  if ('plain' in stored) return stored.plain;
  for (const each of storedKeys(store, manifestsIn(folder, store), sha256Of(text))) {
    using key = each;
    return decryptContent(key, stored.encrypted, file);
  }
  return undefined;
}

function* manifestsIn(folder: string, store: Keystore): Generator<BackupManifest> {
  for (const { keyId } of store.list()) {
    const manifest = validManifest(join(folder, manifestName(store.party, keyId)));
    if (manifest !== undefined) yield manifest;
  }
}
