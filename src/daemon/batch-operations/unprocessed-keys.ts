/** Finds keys that a batch operation cannot process, and because of which it must not report success. */
import { partiesOf } from '../../config/cluster.js';
import { MpcError } from '../../core/errors.js';
import { batchKeyOf } from '../../party/batch-operations/tally.js';
import { printId } from '../../protocol/key-share.js';
import type { PartyRemoval } from './holdings.js';
import type { PlanningContext } from './plan.js';
import { prefixOf } from './survey-messages.js';

/** The maximum number of keys that are listed because of one peer's unverified report. */
const MAX_FOREIGN = 100;

/**
 * Marks a key as not processed if a remaining peer lists this party as a holder, but no share is stored here.
 * Reports from a party that is being removed are ignored.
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
 * Marks as not processed the keys that the removed parties may still hold when the batch ends. These are the
 * keys of which they got a share while the batch was running, and the keys that only peers hold. `except`
 * contains key ids or id prefixes to leave out.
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
  // An explicit signing policy applies only to this party's own keys, so do not report keys that only peers
  // hold.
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
