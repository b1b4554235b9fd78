/** Finds the state folder of a party, and reads its cluster file and settings. */
import { dirname, join } from 'node:path';
import { type ClusterConfig, clusterParty, loadCluster } from '../config/cluster.js';
import { loadSettings } from '../config/settings.js';
import type { PartyName } from '../core/errors.js';
import type { ServeFiles } from '../doors/serve.js';
import type { SharedOptions } from './options.js';

/** Where the party `self` of the cluster file keeps its keys and its audit log. */
export const stateFolder = ({ state }: SharedOptions, cluster: ClusterConfig, self: PartyName): string =>
  state ?? join(dirname(cluster.path), 'state', self);

/** Reads the cluster file, and the settings of its party `self`. */
export function readFiles(options: SharedOptions, self: PartyName): ServeFiles {
  const cluster = loadCluster(options.config, options);
  clusterParty(cluster, self);
  const folder = stateFolder(options, cluster, self);
  return { cluster, settings: loadSettings({ stateFolder: folder, file: options.settings }) };
}
