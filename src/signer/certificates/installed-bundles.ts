/**
 * Remembers the bundles that a party has installed, in the file `NAME.installed` beside its certificate. Each
 * line has the SHA-256 of a bundle, the party's address in it, and its date if it has one. The last line is
 * the latest.
 */
import { dirname, join } from 'node:path';
import type { PartyName } from '../../core/errors.js';
import { type ClusterConfig, clusterParty } from '../config/cluster.js';
import { exists, readText } from '../storage/files/files.js';
import type { FileChange } from '../storage/files/together.js';

export interface BundleRecord {
  readonly hash: string;
  readonly address: string;
  /** When the bundle was created, in ISO 8601. Bundles of version 1 do not say. */
  readonly created?: string | undefined;
}

type Dated = Pick<BundleRecord, 'created'>;

const timeOf = ({ created }: Dated): number => (created === undefined ? 0 : Date.parse(created));

/** A bundle without a date is older than any that has one. */
export const isOlder = (one: Dated, other: Dated): boolean => timeOf(one) < timeOf(other);

const pathOf = (cluster: ClusterConfig, party: PartyName): string =>
  join(dirname(clusterParty(cluster, party).certPath), `${party}.installed`);

export function installedBundles(cluster: ClusterConfig, party: PartyName): BundleRecord[] {
  const path = pathOf(cluster, party);
  const lines = (exists(path) ? readText(path) : '').matchAll(/^(\S+) (\S+)(?: (\S+))?$/gm);
  return [...lines].map(([, hash = '', address = '', created]) => ({ hash, address, created }));
}

/**
 * Returns the date to record for a bundle that is installed at `now`.
 *
 * - The "Cluster" hash does not cover the date. So one in the future must not block the next bundle, which
 *   may lock out a stolen key.
 * - An older bundle that changes nothing must not admit the bundles in between.
 */
export function dateToRecord(bundle: Dated, previous: Dated | undefined, now: Date): string | undefined {
  if (timeOf(bundle) > now.getTime()) return now.toISOString();
  return previous !== undefined && isOlder(bundle, previous) ? previous.created : bundle.created;
}

export function installedNote(cluster: ClusterConfig, party: PartyName, latest: BundleRecord): FileChange {
  const earlier = installedBundles(cluster, party).filter(({ hash }) => hash !== latest.hash);
  const lines = [...earlier, latest].map(
    ({ hash, address, created }) => `${hash} ${address}${created === undefined ? '' : ` ${created}`}\n`,
  );
  return { path: pathOf(cluster, party), publicText: lines.join('') };
}
