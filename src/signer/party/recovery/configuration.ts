/**
 * Finds the configuration file in a backup folder, and decides whether it counts. That needs no secret.
 *
 * It counts only if the newest manifest of every recovered key vouches for it. One manifest is not enough:
 * anybody can back up an invented key to a public recovery key, and a thief may have an old share.
 */
import { join } from 'node:path';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { sha256Of } from '../../storage/files/content-hash.js';
import { displayPath, isPlainFile } from '../../storage/files/files.js';
import { configurationName, readConfigurationText } from '../backups/configuration-copies.js';
import { isRetired } from '../backups/manifest-file.js';
import { parseConfigurationFile, type StoredConfiguration } from './configuration-file.js';
import { listed } from './files.js';
import { type BackupFolder, epochOf, type KeyBackups } from './folder.js';

export interface ValidConfiguration {
  readonly state: 'valid';
  readonly file: string;
  /** The SHA-256 of the file, in hex. */
  readonly hash: string;
  readonly stored: StoredConfiguration;
  /** The folder, without the keys that must not be recovered together with this configuration. */
  readonly found: BackupFolder;
  /** Says why the file may be outdated or forged, although it counts. */
  readonly warning: string | undefined;
}

export interface UnusableConfiguration {
  /**
   * The file may be intact if it is `unvouched`, because a key does not vouch for it, or `locked`, because no
   * share that decrypts it was opened.
   */
  readonly state: 'missing' | 'damaged' | 'unvouched' | 'locked';
  readonly file: string;
  readonly reason: string;
}

export type FoundConfiguration = ValidConfiguration | UnusableConfiguration;

/** Looks in `folder`, and in its subfolder that is named after the party. `found` is what they contain. */
export function findConfiguration(folder: string, party: PartyName, found: BackupFolder): FoundConfiguration {
  const file = join(folder, configurationName(party));
  const all = [join(folder, party, configurationName(party)), file]
    .filter((each) => isPlainFile(each))
    .map((each) => checkFile(each, found));
  const reason = `${displayPath(folder)} has no ${configurationName(party)}`;
  return all.find(({ state }) => state === 'valid') ?? all[0] ?? { state: 'missing', file, reason };
}

function checkFile(file: string, found: BackupFolder): FoundConfiguration {
  try {
    const text = readConfigurationText(file);
    const hash = sha256Of(text);
    // Use the newest manifest even for a key of which an earlier epoch is recovered.
    const hashesOf = ({ keyId }: KeyBackups): readonly string[] =>
      found.manifests.get(keyId)?.configurations ?? [];
    const others = found.keys.filter((key) => !hashesOf(key).includes(hash));
    const isVouchedFor = others.length < found.keys.length;
    if (!isVouchedFor && others.some((key) => hashesOf(key).length > 0))
      return { state: 'damaged', file, reason: 'it is not the configuration that the manifests vouch for' };
    const needed = others.filter((key) => !isRetired(key.manifest));
    if (!isVouchedFor || needed.length > 0) return { state: 'unvouched', file, reason: whyUnvouched(needed) };
    const stored = parseConfigurationFile(text, file);
    // Leave the retired keys out. Otherwise an old manifest of a real key could be replayed to excuse
    // that key from vouching.
    const keys = found.keys.filter((key) => !others.includes(key));
    const skipped = others.map(({ keyId, manifest }) => ({ file: manifest!.file, keyId, reason: RETIRED }));
    const rest = { ...found, keys, skipped: [...found.skipped, ...skipped], ignored: found.ignored - 1 };
    const warning = whyDoubtful(file, keys);
    return { state: 'valid', file, hash, stored, found: rest, warning };
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    return { state: 'damaged', file, reason: error.message };
  }
}

const RETIRED = 'its key was deleted or never finished; to recover it anyway, name its backup file';

const named = (keys: readonly KeyBackups[]): string =>
  `the ${keys.length === 1 ? 'key' : 'keys'} ${listed(keys.map(({ keyId }) => keyId.slice(0, 8)))}`;

const whyUnvouched = (keys: readonly KeyBackups[]): string =>
  keys.length === 0
    ? 'no manifest vouches for it'
    : `no manifest of ${named(keys)} vouches for it; copy the folder again, or move away the files of keys that are not in use`;

/**
 * Returns a warning if a key has a later backup than its manifest. A failed refresh leaves that behind, so
 * the file must count. But so does a copying tool that never overwrites a file, and so does a thief who has
 * signed the manifest with an old share.
 */
function whyDoubtful(file: string, keys: readonly KeyBackups[]): string | undefined {
  const ahead = keys.filter(({ manifest, newest }) =>
    newest.some((each) => epochOf(each) > (manifest?.sharing.epoch ?? Infinity)),
  );
  if (ahead.length === 0) return undefined;
  return `${displayPath(file)} may be outdated or forged: the folder has later backups than manifests of ${named(ahead)}. A failed refresh or an earlier recovery with --epoch explains that; otherwise copy the folder again, and overwrite existing files`;
}

export function whyUnusable({ state, file, reason }: UnusableConfiguration): string {
  if (state === 'missing') return reason;
  return `${displayPath(file)} ${state === 'locked' ? 'cannot be decrypted' : 'does not count'}: ${reason}`;
}
