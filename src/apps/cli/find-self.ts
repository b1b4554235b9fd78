/**
 * Finds out which party a command acts as when `--self` is missing. The evidence is the environment variable
 * `ECDSA_MPC_SELF`, or else the files on this machine. If the evidence is ambiguous, no party is chosen.
 */
import { dirname, join, resolve, sep } from 'node:path';
import { MpcError, type PartyName } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { quoted } from '../../core/untrusted.js';
import { loadParties, partiesOf } from '../../signer/config/cluster.js';
import { displayPath, exists, listFolder } from '../../signer/storage/files/files.js';
import { SELF_VARIABLE, type SharedOptions, stateFolder } from './options.js';
import { hasStateFolder, ownerOf } from './party-files.js';

/**
 * Which files identify the party if the environment variable is not set:
 *
 * - `none`: no files.
 * - `key`: private TLS keys and state folders. If they belong to several parties, no party is chosen.
 * - `all`: the same files, but alice's TLS key and state folder together overrule bob's TLS key (see
 *   `byFiles`). Also, state folders count even without a valid cluster file.
 */
export type Evidence = 'none' | 'key' | 'all';

/**
 * Returns the party that the command acts as, or undefined if there is no evidence. `named` is the value of
 * `ECDSA_MPC_SELF`.
 *
 * If the evidence is ambiguous or invalid, the error is returned and not thrown. Some commands work without a
 * party, so `requireSelf` throws the error later, when a party is needed.
 */
export function findSelf(
  options: SharedOptions,
  named: string | undefined,
  evidence: Evidence,
): PartyName | MpcError | undefined {
  try {
    if (named) return validatedPartyName(named, options);
    return evidence === 'none' ? undefined : byFiles(options, evidence);
  } catch (error) {
    if (error instanceof MpcError) return error;
    throw error;
  }
}

/**
 * Checks and returns `named`, the party in `ECDSA_MPC_SELF`. Throws `USAGE` in two cases:
 *
 * - The folder in `--state` belongs to another party.
 * - The party has no state folder, and the cluster file exists but does not list the party.
 */
function validatedPartyName(named: string, options: SharedOptions): PartyName {
  const { state, config } = options;
  const owner = state === undefined ? undefined : ownerOf(state);
  if (owner !== undefined && owner !== named)
    throw new MpcError(
      'USAGE',
      `${SELF_VARIABLE} names ${quoted(named)}, but ${displayPath(state!)} is the state folder of ${owner}`,
      { hint: `say --self ${owner}, or leave --state out` },
    );
  const parties =
    exists(config) && !hasStateFolder(options, named) ? partiesOf(loadParties(config)) : [named];
  if (parties.includes(named)) return named;
  throw new MpcError(
    'USAGE',
    `${SELF_VARIABLE} names ${quoted(named)}, which is not a party of ${displayPath(config)}`,
    { hint: `${didYouMean(named, parties)}set it, or say --self, with one of: ${parties.join(', ')}` },
  );
}

function byFiles(options: SharedOptions, evidence: Evidence): PartyName | undefined {
  const { state } = options;
  const owner = state === undefined ? undefined : ownerOf(state);
  if (owner !== undefined) return owner;
  const { parties, withKey } = knownParties(options, evidence);
  const withState = parties.filter((name) => exists(stateFolder({ ...options, state: undefined }, name)));
  // A machine may have the TLS keys of several parties, for example because all keys were created on it. So
  // if some party has both its TLS key and its state folder here, only the state folders count. This does not
  // apply with `--state`, because the command then uses another state folder.
  const ignoresTlsKeys =
    evidence === 'all' && state === undefined && withState.some((name) => withKey.includes(name));
  const here = [...withState, ...(ignoresTlsKeys ? [] : withKey)];
  if (here.length === 0) return undefined;
  const found = [...new Set([...here, ...namedByPaths(options, parties)])];
  if (found.length === 1) return found[0];
  const all = parties.filter((name) => found.includes(name) || withKey.includes(name));
  throw new MpcError(
    'USAGE',
    `--self is missing, and there are files of several parties: ${all.join(', ')}`,
    {
      hint: `name this party, for example --self ${all[0]}, or set ${SELF_VARIABLE}`,
    },
  );
}

/**
 * Returns the parties of the cluster file as `parties`. `withKey` lists the parties whose private TLS key is
 * on this machine. Without a valid cluster file, `parties` lists the parties that have a state folder.
 */
function knownParties(
  options: SharedOptions,
  evidence: Evidence,
): Record<'parties' | 'withKey', readonly PartyName[]> {
  try {
    const { parties } = loadParties(options.config);
    const withKey = parties.filter(({ keyPath }) => exists(keyPath));
    return { parties: partiesOf({ parties }), withKey: partiesOf({ parties: withKey }) };
  } catch (error) {
    const parent = stateFolder(options, '');
    const names =
      evidence === 'all' && options.state === undefined && exists(parent) ? listFolder(parent) : [];
    const parties = names.filter((name) => ownerOf(join(parent, name)) === name);
    if (parties.length === 0 && exists(options.config)) throw error;
    return { parties, withKey: [] };
  }
}

/**
 * Returns the parties that seem to own the folder in `--state`, and the folder of the file in `--settings`.
 * If a folder records no owner, its name counts. For example, `--state state/bob` points to bob even before
 * that folder exists.
 */
function namedByPaths({ state, settings }: SharedOptions, parties: readonly PartyName[]): PartyName[] {
  const folders = [state, settings && dirname(settings)].filter((folder) => folder !== undefined);
  const names = folders.map((folder) => ownerOf(folder) ?? resolve(folder).split(sep).at(-1));
  return parties.filter((name) => names.includes(name));
}
