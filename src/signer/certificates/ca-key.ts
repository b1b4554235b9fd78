/** Finds the CA's private key on a party's machine. Its thief could certify keys for any party. */
import type { ClusterConfig } from '../config/cluster.js';
import { exists } from '../storage/files/files.js';
import { caKeyPath } from './files.js';

/**
 * Returns the path of the CA's key if it is here. A throw-away cluster, as of `dev` or `demo`, is left out:
 * all its parties run on loopback from one folder, whose thief has their keys anyway.
 */
export function exposedCaKey(cluster: ClusterConfig): string | undefined {
  const isThrowAway = cluster.parties.every(
    ({ host, keyPath }) => ['127.0.0.1', '::1', 'localhost'].includes(host) && exists(keyPath),
  );
  return !isThrowAway && exists(caKeyPath(cluster)) ? caKeyPath(cluster) : undefined;
}
