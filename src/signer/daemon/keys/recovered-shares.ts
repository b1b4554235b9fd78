/**
 * Decides when a recovered share may outrank a confirmed one (docs/security/protocol.md §10). A higher
 * epoch proves nothing: `backup recover --epoch` abandons the later sharings of a key and uses their epochs
 * again, but their backups and confirmations stay valid.
 */
import type { PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import type { Sharing } from '../../../mpc/protocol/key-share.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import type { DaemonContext } from '../context.js';

/**
 * Whether this party believes the `witnesses` of a recovered sharing. Each of them maps to whether it is
 * recovering the key itself. They must include all trusted holders. Or those that are not recovering must be
 * a quorum of each of the `sharings`, or all of its other holders that are still in the cluster.
 */
export function areBelieved(
  { self, store, cluster }: Pick<DaemonContext, 'self' | 'store' | 'cluster'>,
  witnesses: ReadonlyMap<PartyName, boolean>,
  sharings: readonly Sharing[],
): boolean {
  const othersOf = ({ parties }: Sharing): PartyName[] =>
    parties.filter((party) => party !== self && cluster.parties.some(({ name }) => name === party));
  const trusted = sharings.flatMap(othersOf).filter((peer) => recoveryStateOf(store).trusted.includes(peer));
  if (trusted.length > 0 && trusted.every((peer) => witnesses.has(peer))) return true;
  const healthy = new Set([...witnesses].flatMap(([peer, isRecovering]) => (isRecovering ? [] : peer)));
  return sharings.every(
    (sharing) => isSatisfied(sharing.policy, healthy) || othersOf(sharing).every((peer) => healthy.has(peer)),
  );
}

/** A confirmed share of a higher epoch stops a resharing, so it must go first. */
export const abandonedHint = (party: PartyName): string =>
  `if that epoch was abandoned with --epoch, stop the daemon of ${party}, move the key's files out of its state folder, start it, and run \`ecdsa-mpc reshare --all --lost ${party}\` at another holder`;
