/** Decrypts a configuration file that counts, with a share that is stored or that a backup holds. */
import type { Secret } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { withHint } from '../../../core/with-hint.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { unwrapKey } from '../backups/configuration-cipher.js';
import { unwrapWithStore } from '../backups/configuration-copies.js';
import type { BackupManifest } from '../backups/manifest-file.js';
import type { UnusableConfiguration, ValidConfiguration } from './configuration.js';
import { type ConfigurationFacts, factsOf } from './configuration-facts.js';
import { type Configuration, decryptContent } from './configuration-file.js';
import { allOf, type BackupFolder } from './folder.js';
import type { AskTrustees, OpenedShares } from './opened-shares.js';

export interface OpenedConfiguration {
  readonly state: 'opened';
  readonly configuration: Configuration;
  readonly facts: ConfigurationFacts;
}

export interface ShareSources {
  readonly party: PartyName;
  readonly shares: OpenedShares;
  readonly askTrustees: AskTrustees;
  /** The folder before `--epoch` chose earlier backups. Its shares are used only to decrypt the file. */
  readonly whole: BackupFolder;
  /** The party's state folder, if it has one. A repeated recovery then needs no trustees. */
  readonly store?: Keystore | undefined;
}

export async function openConfiguration(
  saved: ValidConfiguration,
  sources: ShareSources,
): Promise<OpenedConfiguration | UnusableConfiguration> {
  const { file, stored } = saved;
  const failures: MpcError[] = [];
  const check = (read: () => Configuration | undefined) => checked(file, sources.party, read);
  if ('plain' in stored) return check(() => stored.plain)!;
  // A forger's manifest may hold a wrong key, so go on until one fits.
  for await (const each of candidateKeys(saved, sources, failures)) {
    using key = each;
    const opened = check(() => decryptContent(key, stored.encrypted, file));
    if (opened !== undefined) return opened;
  }
  const reason = failures[0]
    ? `no backup that holds its key has opened: ${withHint(failures[0])}`
    : 'it is newer than the backups that can be used';
  return { state: 'locked', file, reason };
}

/** Returns undefined if `read` does. */
function checked(
  file: string,
  party: PartyName,
  read: () => Configuration | undefined,
): OpenedConfiguration | UnusableConfiguration | undefined {
  try {
    const configuration = read();
    if (configuration === undefined) return undefined;
    if (configuration.party !== party)
      return { state: 'damaged', file, reason: `it is the configuration of ${configuration.party}` };
    return { state: 'opened', configuration, facts: factsOf(configuration) };
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    return { state: 'damaged', file, reason: error.message };
  }
}

/** Yields the keys that the manifests hold for the file. Adds to `failures` why a backup did not open. */
async function* candidateKeys(
  { hash, found }: ValidConfiguration,
  { shares, askTrustees, whole, store }: ShareSources,
  failures: MpcError[],
): AsyncGenerator<Secret> {
  if (store !== undefined) yield* storedKeys(store, found.manifests.values(), hash);
  const wrappedFor = ({ subject }: Backup): string | undefined =>
    found.manifests
      .get(printId(subject.keyId))
      ?.wrappedKeys?.find((each) => each.configuration === hash && each.shid === printId(subject.shid))
      ?.wrapped;
  const recovered = backupsIn(found);
  const own = recovered.filter(wrappedFor);
  const later = backupsIn(whole).filter((backup) => wrappedFor(backup) && !own.includes(backup));
  if (own.length + later.length === 0) return;
  await shares.askTrustees(own.length > 0 ? recovered : [...recovered, ...later], askTrustees);
  for (const backup of [...own, ...later]) {
    const share = await shares.open(backup);
    if (share instanceof MpcError) {
      failures.push(share);
      continue;
    }
    const key = unwrapKey(share, hash, wrappedFor(backup)!);
    if (key !== undefined) yield key;
  }
}

const backupsIn = ({ keys }: BackupFolder): Backup[] => keys.flatMap(allOf).map(({ backup }) => backup);

/** Yields the keys of the file `hash` that stored shares unwrap. The caller must dispose of each. */
export function* storedKeys(
  store: Keystore,
  manifests: Iterable<BackupManifest>,
  hash: string,
): Generator<Secret> {
  for (const manifest of manifests) {
    try {
      const key = unwrapWithStore(store, manifest, hash);
      if (key !== undefined) yield key;
    } catch (error) {
      // The stored key is damaged, which may be the reason for the recovery.
      if (!(error instanceof MpcError)) throw error;
    }
  }
}
