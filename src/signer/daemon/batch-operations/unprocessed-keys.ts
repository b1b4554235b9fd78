/**
 * Finds keys that a batch operation (`refresh --all` or `reshare --all`) should cover, but cannot process.
 * Each such key is marked as failed, so that the operation does not report success.
 */

import { MpcError } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { partiesOf } from '../../config/cluster.js';
import { batchKeyOf } from '../../party/batch-operations/tally.js';
import type { PartyRemoval } from './holdings.js';
import type { PlanningContext } from './plan.js';
import { prefixOf } from './survey-messages.js';

/**
 * The maximum number of keys that one peer's report can mark as failed. A peer reports keys of which this
 * party has no share ("foreign" keys), so this party cannot verify the report.
 */
const MAX_FOREIGN = 100;

/**
 * Marks a key as failed if a peer says that this party is a holder, but this party has no share of the key.
 * Ignores peers that the batch operation removes.
 */
export function reportKeysWithoutLocalShare(
  { context: { self, cluster }, daemon: { epochs }, tally }: PlanningContext,
  removal: PartyRemoval,
): void {
  const staying = partiesOf(cluster).filter((name) => !removal.parties.includes(name));
  for (const { key, party, epoch, message, hint } of epochs.stale(Number.POSITIVE_INFINITY))
    if (party === self && epoch === undefined && staying.some((peer) => epochs.differs(peer, key)))
      tally.markFailed({ keyId: key }, new MpcError('DISAGREEMENT', message, { hint }));
}

/**
 * Called at the end of a batch operation that removes parties. Marks a key as failed if a removed party may
 * still hold it. There are two cases:
 *
 * - The removed party may have got its share while the batch operation was running.
 * - This party has no share of the key, and so could not reshare it.
 *
 * `except` contains the ids, or id prefixes, of keys to leave out.
 */
export function reportKeysStillHeld(
  { context: { self, store }, params, tally }: PlanningContext,
  removal: PartyRemoval,
  except: readonly string[],
): void {
  const handled = new Set([...tally.handled, ...except].map(prefixOf));
  const who = removal.parties.join(' or ');
  for (const key of store.list())
    if (!handled.has(prefixOf(printId(key.keyId))) && removal.concerns(key))
      tally.markFailed(
        batchKeyOf(key),
        new MpcError('DISAGREEMENT', `${who} may have got a share while the batch was open`, {
          hint: 'run the command again',
        }),
      );
  // With `--policy`, the command is meant only for the keys that this party holds. So do not report other
  // keys.
  if (params.policy !== undefined) return;
  for (const [peer, keys] of removal.foreign)
    for (const keyId of keys.filter((key) => !handled.has(key)).slice(0, MAX_FOREIGN)) {
      handled.add(keyId);
      tally.markFailed(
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
