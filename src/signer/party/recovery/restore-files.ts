/**
 * Restores the cluster file, the settings, the approval policy and the prohibitions from the configuration
 * file of a backup folder, for `backup recover`. An existing file is never replaced.
 */
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { MpcError } from '../../../core/errors.js';
import { parseJson } from '../../../core/json-file.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { parseKnownHosts } from '../../../policy/catalog/known-hosts.js';
import { APPROVALS_FILE } from '../../../policy/policy.js';
import { markRestored } from '../../certificates/restored.js';
import {
  type ClusterConfig,
  type ClusterOverrides,
  hostsCopyOf,
  loadCluster,
  parseCluster,
} from '../../config/cluster.js';
import { savedSettings } from '../../config/saved-settings.js';
import { SETTINGS_FILE } from '../../config/settings.js';
import {
  displayPath,
  exists,
  makeFolder,
  PUBLIC,
  readText,
  SECRET,
  writeNewFile,
} from '../../storage/files/files.js';
import type { Journal } from '../../storage/journal/journal.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { readConfigurationText } from '../backups/configuration-copies.js';
import { recoveryStateOf } from '../backups/losses.js';
import { copyRecoveryKey } from '../backups/recipient-copy.js';
import type { KeyLog } from '../key-log.js';
import { type ConfigurationFacts, policyHashOf } from './configuration-facts.js';
import type { Configuration } from './configuration-file.js';
import type { OpenedConfiguration } from './configuration-opening.js';
import { restoreProhibitions } from './configuration-prohibitions.js';

interface RestoreOptions extends ClusterOverrides {
  /** The paths of the cluster file and the settings. By default, the settings are in the state folder. */
  readonly config: string;
  readonly settings?: string | undefined;
}

export class FileRestorer {
  /** The files that have been written. */
  readonly restored: string[] = [];
  readonly facts: ConfigurationFacts;
  /** The cluster file that is there already, or the one that will be written. */
  readonly cluster: ClusterConfig;
  readonly #configuration: Configuration;
  readonly #paths: Readonly<
    Record<'cluster' | 'settings' | 'policy', string> & { hosts: string | undefined }
  >;
  /** What the operator must set again, because the backup folder does not have it. */
  readonly toSetAgain: string[] = [];

  constructor({ configuration, facts }: OpenedConfiguration, state: string, options: RestoreOptions) {
    this.#configuration = configuration;
    this.#paths = {
      cluster: resolve(options.config),
      settings: resolve(options.settings ?? join(state, SETTINGS_FILE)),
      policy: resolve(state, APPROVALS_FILE),
      hosts: hostsPathOf(
        exists(options.config) ? readText(options.config) : configuration.cluster,
        options.config,
      ),
    };
    this.facts = facts;
    const overrides = { ...options, withoutHosts: true } as const;
    this.cluster = exists(options.config)
      ? loadCluster(options.config, overrides)
      : parseCluster(configuration.cluster, options.config, overrides);
  }

  /** Whether the cluster file, the settings or the approval policy would be restored. */
  get lacksFiles(): boolean {
    const { cluster, settings, policy } = this.#paths;
    const lacksPolicy = this.#configuration.approvalPolicy !== null && !exists(policy);
    return !exists(cluster) || !exists(settings) || lacksPolicy;
  }

  /** Writes the cluster file and the `known_hosts` file that it names, if they are missing. */
  restoreCluster(): void {
    const { cluster: path, hosts } = this.#paths;
    const { cluster, knownHosts } = this.#configuration;
    if (hosts !== undefined && knownHosts !== null && !exists(hosts)) this.#write(hosts, knownHosts, PUBLIC);
    if (exists(path)) return;
    makeFolder(dirname(path));
    markRestored(path, cluster);
    this.#write(path, cluster, PUBLIC);
  }

  /** Restores everything else. Call it before the shares are stored, so that no share is there without it. */
  restoreState(store: Keystore, journal: Journal, log: KeyLog): void {
    const { approvalPolicy, prohibitions } = this.#configuration;
    const { settings, policy } = this.#paths;
    restoreProhibitions(store, journal, prohibitions, log);
    if (approvalPolicy !== null && !exists(policy)) this.#write(policy, approvalPolicy, SECRET);
    const isNew = !exists(settings);
    if (isNew) this.#restoreSettings();
    // An earlier run may have written the settings, and been interrupted before it printed the list.
    const isUnfinished = store
      .list()
      .every(({ keyId }) => recoveryStateOf(store).isRecovering(printId(keyId)));
    if (isNew || isUnfinished) this.#listMissingSettings();
  }

  #restoreSettings(): void {
    const { settings, recoveryKey } = this.#configuration;
    const folder = dirname(this.#paths.settings);
    makeFolder(folder);
    const isDeclined = Object(settings.backup).to === null;
    const backup =
      recoveryKey === null
        ? isDeclined
          ? settings.backup
          : undefined
        : { ...Object(settings.backup), to: copyRecoveryKey(recoveryKey, folder).to };
    this.#write(this.#paths.settings, `${JSON.stringify({ ...settings, backup }, null, 2)}\n`, SECRET);
  }

  #listMissingSettings(): void {
    const { settings, omitted, recoveryKey } = this.#configuration;
    const { to, folder }: { to?: string | null; folder?: string } = Object(settings.backup);
    for (const [name, value] of Object.entries(omitted))
      this.toSetAgain.push(
        // The operator must not be told to set a script that a forger has put there.
        !savedSettings({ [name]: value }).omitted[name]
          ? (HOW_TO_SET.get(name) ?? `the setting ${name}`)
          : `the setting "${name}": ${JSON.stringify(value)}, and the files that it names`,
      );
    if (recoveryKey === null && to !== null)
      this.toSetAgain.push('automatic backups: ecdsa-mpc backup setup PUBLIC-KEY');
    else if (folder !== undefined && !exists(resolve(dirname(this.#paths.settings), folder)))
      this.toSetAgain.push(`the backup folder ${folder}: mount or create it`);
    this.toSetAgain.push('API clients, if there were any, with new secrets: ecdsa-mpc clients add');
  }

  #write(path: string, text: string, mode: number): void {
    makeFolder(dirname(path));
    writeNewFile(path, text, mode);
    this.restored.push(displayPath(path));
  }

  /** Yields each existing file that differs from its backup. Either of the two may be the older one. */
  *differingFiles(): Generator<string> {
    const { cluster, settings, knownHosts } = this.#configuration;
    const jsonOf = (text: string): Record<string, unknown> => Object(parseJson(text, 'the file'));
    // The copy of the recovery key may have another name. A different key gets a warning of its own.
    const comparable = (json: Record<string, unknown>): unknown => ({ ...json, backup: undefined });
    const isSame = {
      cluster: (text: string) => isDeepStrictEqual(jsonOf(text), jsonOf(cluster)),
      settings: (text: string) =>
        isDeepStrictEqual(comparable(savedSettings(jsonOf(text)).settings), comparable(settings)),
      policy: (text: string) => policyHashOf(text) === this.facts.policyHash,
      hosts: (text: string) => isDeepStrictEqual(parseKnownHosts(text), parseKnownHosts(knownHosts ?? '')),
    };
    for (const name of ['cluster', 'settings', 'policy', 'hosts'] as const) {
      const path = this.#paths[name];
      if (path === undefined) continue;
      try {
        if (!exists(path) || isSame[name](readConfigurationText(path))) continue;
      } catch (error) {
        if (!(error instanceof MpcError)) throw error;
      }
      yield path;
    }
  }
}

/** Returns where the `known_hosts` file of this cluster file is, or is to be restored. */
function hostsPathOf(cluster: string, clusterPath: string): string | undefined {
  const { known_hosts: name } = Object(parseJson(cluster, displayPath(clusterPath)));
  if (typeof name !== 'string') return undefined;
  const named = resolve(dirname(clusterPath), name);
  // The backup folder must not be able to create other files, such as the settings, nor any in `.ssh`.
  const isLocal = basename(name) === 'known_hosts' && !isAbsolute(name) && !/(^|\/)\.(?!\/)/.test(name);
  return isLocal || exists(named) ? named : hostsCopyOf(clusterPath);
}

/** What to tell the operator about a setting that is not backed up. See `SavedSettings`. */
const HOW_TO_SET: ReadonlyMap<string, string> = new Map([
  ['approval', 'the approval hook, in the setting approval; until then the operator approves manually'],
  ['notify', 'the notification script, in the setting notify'],
  ['notifications', 'the URL of the chat webhook: ecdsa-mpc notifications setup'],
  ['listen', "this machine's own address, in the setting listen, if `status` asks for it"],
  ['proxy', 'the URL of the proxy, in the setting proxy'],
  ['nodes', 'the URLs of the nodes: ecdsa-mpc nodes add'],
  ['api.nodes', 'the URLs of the nodes that were in api.nodes: ecdsa-mpc nodes add'],
]);
