/**
 * Remembers the bundles that a party has installed, in the file `NAME.installed` beside its certificate. Each
 * line has the SHA-256 of a bundle, and the party's address in it. The last line is the latest.
 */
import { dirname, join } from 'node:path';
import type { PartyName } from '../../core/errors.js';
import { type ClusterConfig, clusterParty } from '../config/cluster.js';
import { exists, readText } from '../storage/files/files.js';
import type { FileChange } from '../storage/files/together.js';

interface BundleRecord {
  readonly hash: string;
  readonly address: string;
}

const pathOf = (cluster: ClusterConfig, party: PartyName): string =>
  join(dirname(clusterParty(cluster, party).certPath), `${party}.installed`);

export function installedBundles(cluster: ClusterConfig, party: PartyName): BundleRecord[] {
  const path = pathOf(cluster, party);
  const lines = (exists(path) ? readText(path) : '').matchAll(/^(\S+) (\S+)$/gm);
  return [...lines].map(([, hash = '', address = '']) => ({ hash, address }));
}

export function installedNote(cluster: ClusterConfig, party: PartyName, latest: BundleRecord): FileChange {
  const earlier = installedBundles(cluster, party).filter(({ hash }) => hash !== latest.hash);
  const lines = [...earlier, latest].map(({ hash, address }) => `${hash} ${address}\n`);
  return { path: pathOf(cluster, party), publicText: lines.join('') };
}
