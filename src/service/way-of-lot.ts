/** How an order for all keys becomes an answer: one request for the approval, and then one for each key. */
import { asMpcError, MpcError } from '../core/errors.js';
import { type Planning, planLot } from '../daemon/lots/plan-lot.js';
import { runLot } from '../daemon/lots/run-lot.js';
import type { OwnRequest } from '../daemon/requests/own-request.js';
import { backupsOf } from '../party/lots/choose-keys.js';
import { Tally } from '../party/lots/tally.js';
import { askedBy } from '../party/operations/fields.js';
import type { LotName, LotOrder } from '../party/operations/lot.js';
import { operationOf } from '../party/operations/table.js';
import { splitOrder } from './asking.js';
import { describeOutcome } from './describe.js';
import { parse } from './parse.js';
import type { Asker, ServiceParts } from './parts.js';
import type { OperationResult } from './schemas.js';
import { TimeLimits } from './time-limits.js';
import { requester } from './way-of-request.js';

/** Calls `asked` with the id of the lot; the id is empty if no key needs work. Throws if keys are left. */
export async function wayOfLot(
  parts: ServiceParts,
  name: LotName,
  sent: object,
  asker: Asker,
  asked: (id: string) => void,
): Promise<OperationResult<LotName>> {
  const { context, daemon } = parts;
  const { emit } = asker;
  const { asking, fields } = splitOrder(sent);
  using limits = new TimeLimits({ timeout: asking.timeout }, asker.signal, parts);
  const { signal } = limits;
  const order = parse<LotOrder>(operationOf(name).order, asker.authorise(fields));
  const backups = backupsOf(order, context.self);
  if (backups !== undefined) context.backups.check(backups);
  const tally = new Tally(context.self, emit);
  const planning: Planning = {
    ...{ context, daemon, name, order, tally, signal },
    requester: requester(parts, asker.client, asking.note),
    connectMillis: asking.connectTimeout,
  };
  // The lot is older than its requests, so it expires first.
  const head = askedBy(planning.requester);
  const { planned, unfinished } = await planLot(planning);
  if (order.keys === undefined) leaveUnheld(planning);
  if (planned.length > 0)
    try {
      const request = await daemon.read({
        operation: name,
        ...head,
        entries: planned.map(({ entry }) => entry),
      });
      unfinished?.begin();
      const run = { context, daemon, planned, tally, backupTarget: backups?.backupTarget };
      const own = daemon.open(request, { emit, signal, runLot: (lot: OwnRequest) => runLot(lot, run) });
      const endLimits = limits.watch(own);
      asked(request.id);
      await daemon.run(own).finally(endLimits);
    } catch (cause) {
      tally.giveUp(asMpcError(cause));
      throw cause;
    }
  const outcome = tally.outcome();
  unfinished?.finish();
  if (planned.length === 0) asked('');
  return describeOutcome(context.self, name, outcome);
}

/** Peers may say that this party is a holder of keys of which it has no share. */
function leaveUnheld({ context: { self }, daemon, tally }: Planning): void {
  for (const { key, party, epoch, message, hint } of daemon.epochs.stale(Number.POSITIVE_INFINITY))
    if (party === self && epoch === undefined)
      tally.leave({ keyId: key }, new MpcError('DISAGREEMENT', message, { hint }));
}
