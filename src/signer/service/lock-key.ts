/** The command `lock-key`, for a daemon and for `certs lock` without one. */

import type { PartyName } from '../../core/errors.js';
import type { CommandParams, CommandResult } from '../api/schemas.js';
import { type ClusterConfig, partiesOf } from '../config/cluster.js';
import { pinOf } from '../network/certificate.js';
import type { PeerKeys } from '../party/peer-keys.js';

interface LockContext {
  readonly self: PartyName;
  readonly cluster: ClusterConfig;
  readonly peerKeys: PeerKeys;
}

export function lockKey(
  { self, cluster, peerKeys }: LockContext,
  { peer, on }: CommandParams<'lock-key'>,
  now: Date,
): CommandResult<'lock-key'> {
  const locks = on ? [peerKeys.lock(cluster, peer, now)] : [...peerKeys.unlock(cluster, peer)];
  const pinned = cluster.parties.some((each) => each.name === peer && pinOf(each) !== undefined);
  const others = partiesOf(cluster).filter((name) => name !== self && name !== peer);
  return { event: 'key-lock', party: self, peer, locked: on, locks, pinned, others };
}
