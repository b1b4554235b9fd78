/** Keys that a batch operation cannot handle, and that must keep it from reporting success. */
import { partiesOf } from '../../config/cluster.js';
import { MpcError } from '../../core/errors.js';
import { lotKeyOf } from '../../party/lots/tally.js';
import { printId } from '../../protocol/key-share.js';
import type { Removal } from './holdings.js';
import type { Planning } from './plan-lot.js';
import { prefixOf } from './survey-messages.js';

/** The most keys that are named on the word of one peer. */
const MAX_FOREIGN = 100;

/** Leaves the keys of which peers call this party a holder, though it has no share. A party that is being removed has no say. */
export function leaveUnheld(
  { context: { self, cluster }, daemon: { epochs }, tally }: Planning,
  removal: Removal,
): void {
  const staying = partiesOf(cluster).filter((name) => !removal.parties.includes(name));
  for (const { key, party, epoch, message, hint } of epochs.stale(Number.POSITIVE_INFINITY))
    if (party === self && epoch === undefined && staying.some((peer) => epochs.differs(peer, key)))
      tally.leave({ keyId: key }, new MpcError('DISAGREEMENT', message, { hint }));
}

/**
 * Leaves the keys that the removed parties may hold at the end of the batch: those that they have got in the meantime, and those that
 * only peers hold. `except` has ids or their prefixes.
 */
export function leaveStillHeld(
  { context: { self, store }, order, tally }: Planning,
  removal: Removal,
  except: readonly string[],
): void {
  const handled = new Set([...tally.handled, ...except].map(prefixOf));
  const who = removal.parties.join(' or ');
  for (const key of store.list())
    if (!handled.has(prefixOf(printId(key.keyId))) && removal.concerns(key))
      tally.leave(
        lotKeyOf(key),
        new MpcError('DISAGREEMENT', `${who} may have got a share while the batch was open`, {
          hint: 'run the command again',
        }),
      );
  // A signing policy is meant for the keys of this party only.
  if (order.policy !== undefined) return;
  for (const [peer, keys] of removal.foreign)
    for (const keyId of keys.filter((key) => !handled.has(key)).slice(0, MAX_FOREIGN)) {
      handled.add(keyId);
      tally.leave(
        { keyId },
        new MpcError(
          'DISAGREEMENT',
          `${peer} reports that ${who} may hold the key, and ${self} has no share of it`,
          {
            hint: `run the command at ${peer}, too, or leave the key out with --except`,
          },
        ),
      );
    }
}
