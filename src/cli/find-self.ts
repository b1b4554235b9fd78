/** Finds the party of a command without `--self`: in the environment, or by the files of this machine. A doubt names no party. */
import { dirname, join, resolve, sep } from 'node:path';
import { type ClusterConfig, loadCluster, partiesOf } from '../config/cluster.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { didYouMean } from '../core/similar.js';
import { quoted } from '../core/untrusted.js';
import { displayPath, exists, readText } from '../storage/files/files.js';
import { HEADER_FILE, parseHeader } from '../storage/keystore/header.js';
import { SELF_VARIABLE, type SharedOptions } from './options.js';
import { stateFolder } from './party-files.js';

/** What may name the party, besides the environment: nothing, its private TLS key, or also its state folder. */
export type Evidence = 'none' | 'key' | 'all';

/** The party; or the error for a command that needs one; or undefined, where nothing speaks of a party. */
export function findSelf(
  options: SharedOptions,
  named: string | undefined,
  evidence: Evidence,
): PartyName | MpcError | undefined {
  try {
    if (named) return checked(named, options);
    return evidence === 'none' ? undefined : byFiles(options, evidence);
  } catch (error) {
    if (error instanceof MpcError) return error;
    throw error;
  }
}

/** The party that the environment names. Throws `USAGE` if the files contradict. */
function checked(named: string, { state, config }: SharedOptions): PartyName {
  const owner = state === undefined ? undefined : ownerOf(state);
  if (owner !== undefined && owner !== named)
    throw new MpcError(
      'USAGE',
      `${SELF_VARIABLE} names ${quoted(named)}, but ${displayPath(state!)} is the state folder of ${owner}`,
      { hint: `say --self ${owner}, or leave --state out` },
    );
  const parties = exists(config) ? partiesOf(loadCluster(config)) : [named];
  if (parties.includes(named)) return named;
  throw new MpcError(
    'USAGE',
    `${SELF_VARIABLE} names ${quoted(named)}, which is not a party of ${displayPath(config)}`,
    { hint: `${didYouMean(named, parties)}set it, or say --self, with one of: ${parties.join(', ')}` },
  );
}

function byFiles(options: SharedOptions, evidence: Evidence): PartyName | undefined {
  const { state, config } = options;
  const owner = state === undefined ? undefined : ownerOf(state);
  if (owner !== undefined || !exists(config)) return owner;
  const cluster = loadCluster(config);
  const withKey = cluster.parties.filter(({ keyPath }) => exists(keyPath)).map(({ name }) => name);
  const withState = partiesOf(cluster).filter((name) =>
    exists(stateFolder({ ...options, state: undefined }, cluster, name)),
  );
  // A trial has the keys of all parties in one folder. The only state folder then tells, unless the command uses another one.
  const stateTells =
    evidence === 'all' && state === undefined && withState.some((name) => withKey.includes(name));
  const here = [...withState, ...(stateTells ? [] : withKey)];
  if (here.length === 0) return undefined;
  const found = [...new Set([...here, ...namedByPaths(options, cluster)])];
  if (found.length === 1) return found[0];
  const all = partiesOf(cluster).filter((name) => found.includes(name) || withKey.includes(name));
  throw new MpcError(
    'USAGE',
    `--self is missing, and there are files of several parties: ${all.join(', ')}`,
    {
      hint: `name this party, for example --self ${all[0]}, or set ${SELF_VARIABLE}`,
    },
  );
}

/** The parties whose folders the command line seems to name: `--state state/bob` is not for alice, even if it is new. */
function namedByPaths({ state, settings }: SharedOptions, cluster: ClusterConfig): PartyName[] {
  const folders = [state, settings && dirname(settings)].filter((folder) => folder !== undefined);
  const names = folders.map((folder) => ownerOf(folder) ?? resolve(folder).split(sep).at(-1));
  return partiesOf(cluster).filter((name) => names.includes(name));
}

/** The party that the header of a state folder names. Throws `FILE` for a damaged header. */
function ownerOf(folder: string): PartyName | undefined {
  const path = join(folder, HEADER_FILE);
  return exists(path) ? parseHeader(new TextEncoder().encode(readText(path)), path).party : undefined;
}
