/** The cluster of a ceremony: the cluster file, with the signing policy of `--policy` if that is given. */

import type { PartyName } from '../../../core/errors.js';
import { leaves, parsePolicy } from '../../../mpc/crypto/access/policy.js';
import { type ClusterConfig, loadCluster, partiesOf } from '../../../signer/config/cluster.js';
import { type CeremonyOptions, parseJson } from '../options.js';

/** As for `keygen`, the policy may leave parties out. Throws `USAGE` or `CONFIG` if it is invalid. */
export function loadCeremonyCluster(path: string, options: CeremonyOptions): ClusterConfig {
  const cluster = loadCluster(path, options);
  if (options.policy === undefined) return cluster;
  return { ...cluster, policy: parsePolicy(parseJson(options.policy), partiesOf(cluster), true) };
}

/** The parties that take part in the ceremony, in alphabetical order. */
export const participantsOf = ({ policy }: ClusterConfig): PartyName[] => leaves(policy).toSorted();
