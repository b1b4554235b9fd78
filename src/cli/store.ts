/** Opens the state folder of `--self` for one command. */
import { dirname, join } from 'node:path';
import type { ClusterConfig } from '../config/cluster.js';
import type { PartyName } from '../core/errors.js';
import { terminalSafe } from '../core/untrusted.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import type { CommandContext, SharedOptions } from './options.js';

/** Where the party `self` of the cluster file keeps its keys and its audit log. */
export const stateFolder = ({ state }: SharedOptions, cluster: ClusterConfig, self: PartyName): string =>
  state ?? join(dirname(cluster.path), 'state', self);

export interface StoreOptions extends CommandContext {
  readonly self: PartyName;
  /** Make the folder when there is none, and say so. For commands that begin something. */
  readonly create?: boolean;
  /** Whether the user is told of deleted keys whose shares can be erased. Default: yes. */
  readonly tellsDue?: boolean;
}

/** Opens the state folder of a party of the cluster file, runs `body` with both, and closes it. */
export async function withStore<T>(
  options: SharedOptions,
  { self, create = false, tellsDue = true, signal }: StoreOptions,
  body: (keystore: Keystore, cluster: ClusterConfig) => Promise<T>,
): Promise<T> {
  const [
    { clusterParty, loadCluster },
    { checkStateFolder, isStateFolder, Keystore },
    { readPassphrase },
    { terminalPrompt },
    { displayPath },
    { isDue, nameOf },
  ] = await Promise.all([
    import('../config/cluster.js'),
    import('../storage/keystore/keystore.js'),
    import('../storage/keystore/passphrase.js'),
    import('./prompt.js'),
    import('../storage/files/files.js'),
    import('../storage/keystore/terms.js'),
  ]);
  const cluster = loadCluster(options.config, options);
  clusterParty(cluster, self);
  const folder = stateFolder(options, cluster, self);
  // Before the user is asked for a passphrase.
  if (!create) checkStateFolder(folder);
  const isNew = !isStateFolder(folder);
  const prompt = terminalPrompt(signal);
  using passphrase = await readPassphrase({
    environment: process.env,
    isNew,
    file: options.passphraseFile,
    prompt,
    made: (file) => process.stderr.write(`made ${terminalSafe(displayPath(file))}, a random passphrase\n`),
  });
  using keystore = await Keystore.open({ folder, party: self, passphrase, create });
  if (isNew) process.stderr.write(`made the state folder ${terminalSafe(displayPath(folder))}\n`);
  const due = tellsDue ? keystore.list().filter(({ terms }) => isDue(terms, new Date())) : [];
  for (const name of due.map(nameOf))
    process.stderr.write(
      `the days of the deleted key ${name} are over; if the date is right, run \`ecdsa-mpc keys erase ${name}\`\n`,
    );
  return await body(keystore, cluster);
}
