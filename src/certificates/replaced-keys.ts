/**
 * Remembers the TLS keys that this machine has seen replaced, in `replaced-keys.txt` beside the CA's
 * certificate. Each line has the fingerprint of a public key. Such a key may have been stolen, and its CSR or
 * certificate may still be here, so `certs sign` must not pin it again by accident.
 */
import { dirname, join } from 'node:path';
import type { ClusterConfig } from '../config/cluster.js';
import type { PartyName } from '../core/errors.js';
import { exists, PUBLIC, putInPlace, readText } from '../storage/files/files.js';
import { certificateError } from './files.js';

const pathOf = (cluster: ClusterConfig): string => join(dirname(cluster.caCertPath), 'replaced-keys.txt');

const replacedKeys = (cluster: ClusterConfig): string[] =>
  (exists(pathOf(cluster)) ? readText(pathOf(cluster)) : '').match(/\S+/g) ?? [];

function write(cluster: ClusterConfig, keys: readonly string[]): void {
  const text = [...new Set(keys)].map((key) => `${key}\n`).join('');
  putInPlace(pathOf(cluster), text, PUBLIC);
}

/** Records that the key `next` takes the place of the key `previous`, if they differ. */
export function noteReplaced(cluster: ClusterConfig, previous: string | undefined, next: string): void {
  if (previous !== undefined && previous !== next) write(cluster, [...replacedKeys(cluster), previous]);
}

export const isReplaced = (cluster: ClusterConfig, key: string): boolean =>
  replacedKeys(cluster).includes(key);

/** Allows a key again, because the operator has named it. */
export function reinstateKey(cluster: ClusterConfig, key: string): void {
  const keys = replacedKeys(cluster);
  if (keys.includes(key))
    write(
      cluster,
      keys.filter((each) => each !== key),
    );
}

/** Throws `CERTIFICATE` if `key`, which is from the file `shown`, has been replaced. */
export function checkNotReplaced(cluster: ClusterConfig, party: PartyName, key: string, shown: string): void {
  if (isReplaced(cluster, key))
    throw certificateError(
      `${shown} has a key of ${party} that has been replaced, and may be stolen`,
      `sign the current CSR of ${party}; to go back to the earlier key, sign its CSR with --public-key`,
    );
}
