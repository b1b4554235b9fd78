/** Opens the state folder of `--self` for one command. */

import type { Secret } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { terminalSafe } from '../../core/untrusted.js';
import { isDeletionDue, nameOf } from '../../policy/key-attributes.js';
import type { ClusterConfig } from '../../signer/config/cluster.js';
import { clusterParty, loadCluster } from '../../signer/config/cluster.js';
import { migrateKeyStore } from '../../signer/migrations/migrate.js';
import { displayPath } from '../../signer/storage/files/files.js';
import { checkStateFolder, isStateFolder, Keystore } from '../../signer/storage/keystore/keystore.js';
import { readPassphrase } from '../../signer/storage/keystore/passphrase.js';
import { type CommandContext, type SharedOptions, stateFolder } from './options.js';
import { choosePartyArithmetic } from './party-arithmetic.js';
import { terminalPrompt } from './prompt.js';

export interface StoreOptions extends CommandContext {
  readonly self: PartyName;
  /**
   * Whether to create the state folder if it does not exist. The user is told when that happens. Commands
   * such as `init` set this option, because they may be the first command that a party ever runs.
   */
  readonly create?: boolean;
  /**
   * Whether to remind the user of deleted keys whose shares can be erased. A deleted key's share is kept
   * until a waiting period is over. Default: true.
   */
  readonly tellsDue?: boolean;
  /** Whether to convert the key store's old files. Default: true. A daemon does that later in its start. */
  readonly migrates?: boolean;
  /** The cluster configuration to use if the cluster file has not been written yet. */
  readonly cluster?: ClusterConfig;
  /** The passphrase, if it has been read already. The caller keeps ownership of it. */
  readonly passphrase?: Secret | undefined;
  /** Runs when the passphrase has been read, before the folder is opened or created. */
  readonly beforeOpen?: () => Promise<void>;
}

/**
 * Checks that the party is in the cluster file, and opens its state folder. Runs `body` with the key store
 * and the cluster, and then closes the folder.
 */
export async function withStore<T>(
  options: SharedOptions,
  how: StoreOptions,
  body: (keystore: Keystore, cluster: ClusterConfig) => Promise<T>,
): Promise<T> {
  const { self, cluster = loadCluster(options.config, options) } = how;
  clusterParty(cluster, self);
  return await withKeystore(stateFolder(options, self), options, how, (keystore) => body(keystore, cluster));
}

/** Reads the passphrase of a state folder. For a new folder, creates a passphrase file that is missing. */
export const passphraseOf = (folder: string, options: SharedOptions, signal: AbortSignal): Promise<Secret> =>
  readPassphrase({
    environment: process.env,
    isNew: !isStateFolder(folder),
    file: options.passphraseFile,
    prompt: terminalPrompt(signal),
    made: (file) => process.stderr.write(`made ${terminalSafe(displayPath(file))}, a random passphrase\n`),
  });

/** Like {@link withStore}, but does not read the cluster file. */
export async function withKeystore<T>(
  folder: string,
  options: SharedOptions,
  {
    self,
    create = false,
    tellsDue = true,
    migrates = true,
    signal,
    beforeOpen,
    passphrase: given,
  }: StoreOptions,
  body: (keystore: Keystore) => Promise<T>,
): Promise<T> {
  // The folder is checked before the user is asked for a passphrase.
  if (!create) checkStateFolder(folder);
  await choosePartyArithmetic(options, folder, 'openssl');
  const isNew = !isStateFolder(folder);
  using passphrase = given?.clone() ?? (await passphraseOf(folder, options, signal));
  await beforeOpen?.();
  using keystore = await Keystore.open({ folder, party: self, passphrase, create });
  if (isNew) process.stderr.write(`made the state folder ${terminalSafe(displayPath(folder))}\n`);
  if (migrates) await migrateKeyStore(keystore);
  const due = tellsDue
    ? keystore.list().filter(({ terms: attributes }) => isDeletionDue(attributes, new Date()))
    : [];
  for (const name of due.map(nameOf))
    process.stderr.write(
      `the waiting period of the deleted key ${name} is over; if the date is right, run \`ecdsa-mpc keys erase ${name} --self ${self}\`\n`,
    );
  return await body(keystore);
}
