/**
 * Runs a batch operation, which applies one operation to many keys, from the call to the result. One request
 * obtains the approval for the whole batch. Then each key gets a request of its own.
 */

import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import type { OperationResult } from '../../api/schemas.js';
import { type PlanningContext, planBatchOperation } from '../../daemon/batch-operations/plan.js';
import { runBatchOperation } from '../../daemon/batch-operations/run.js';
import {
  reportKeysStillHeld,
  reportKeysWithoutLocalShare,
} from '../../daemon/batch-operations/unprocessed-keys.js';
import type { OwnRequest } from '../../daemon/requests/own-request.js';
import { backupsOf } from '../../party/batch-operations/choose-keys.js';
import { KeyTally } from '../../party/batch-operations/tally.js';
import type { BatchOperationName, BatchOperationParams } from '../../party/operations/batch-operation.js';
import { operationOf } from '../../party/operations/table.js';
import { commonFieldsFor } from '../../party/request-fields.js';
import { splitParams } from '../call-fields.js';
import { describeOutcome } from '../describe/describe.js';
import { parse } from '../parse.js';
import type { Requester, ServiceParts } from '../parts.js';
import { requesterContextOf } from './handle-request.js';
import { TimeLimits } from './time-limits.js';

/**
 * Runs the batch operation `name`. Throws if any key remains unprocessed.
 *
 * `onSubmitted` gets the id of the request for the whole batch, once that request is submitted. It gets an
 * empty string if no key needs the operation.
 */
export async function handleBatchOperation(
  parts: ServiceParts,
  name: BatchOperationName,
  sent: object,
  requester: Requester,
  onSubmitted: (id: string) => void,
): Promise<OperationResult<BatchOperationName>> {
  const { context, daemon } = parts;
  const { emit } = requester;
  const { asking, fields } = splitParams(sent);
  using limits = new TimeLimits({ timeout: asking.timeout }, requester.signal, parts);
  const { signal } = limits;
  const params = parse<BatchOperationParams>(operationOf(name).params, requester.authorise(fields));
  const backups = backupsOf(params, context.self);
  if (backups !== undefined) context.backups.check(backups);
  const tally = new KeyTally(context.self, emit);
  const planning: PlanningContext = {
    ...{ context, daemon, name, params, tally, signal },
    requester: requesterContextOf(parts, requester.client, asking.note),
    connectMillis: asking.connectTimeout,
  };
  // Fix the creation time of the batch's request first (it is in the nonce). Planning then creates the
  // requests for the single keys. These are younger, so none of them expires before the batch's request.
  const head = commonFieldsFor(planning.requester);
  const { planned, unfinished, removal, omitted } = await planBatchOperation(planning);
  if (params.keys === undefined) reportKeysWithoutLocalShare(planning, removal);
  if (planned.length > 0)
    try {
      const request = await daemon.validate({
        operation: name,
        ...head,
        entries: planned.map(({ entry }) => entry),
      });
      unfinished?.begin();
      const run = { context, daemon, planned, tally, backupTarget: backups?.backupTarget };
      const own = daemon.open(request, {
        emit,
        signal,
        runBatchOperation: (batchRequest: OwnRequest) => runBatchOperation(batchRequest, run),
      });
      const endLimits = limits.watch(own);
      onSubmitted(request.id);
      await daemon.run(own).finally(endLimits);
    } catch (cause) {
      const error = withLostHint(
        asMpcError(cause),
        removal.parties.filter((party) => party !== context.self),
      );
      tally.failWaitingKeys(error);
      throw error;
    }
  if (params.keys === undefined) {
    // If the batch removes parties, check again which keys those parties still hold. The answer from planning
    // may be outdated, because the batch may have waited hours for approvers.
    const latest = planned.length === 0 ? removal : await daemon.holdings.removalOf(removal.parties, signal);
    reportKeysStillHeld(planning, latest, omitted);
  }
  const outcome = tally.outcome();
  unfinished?.finish();
  if (planned.length === 0) onSubmitted('');
  return describeOutcome(context.self, name, outcome);
}

/**
 * Adds a hint to use `--lost`, if only parties that are being removed have caused the error. Such a party
 * normally takes part, so that it erases its shares. But it can then block its own removal. With `--lost`,
 * the operation runs without that party.
 */
function withLostHint(error: MpcError, removed: readonly PartyName[]): MpcError {
  const { code, message, culprits } = error;
  if (culprits.length === 0 || !culprits.every((name) => removed.includes(name))) return error;
  const hint = `to go ahead without ${culprits.join(', ')}, run the command again with --lost ${culprits.join(',')}`;
  return new MpcError(code, message, { culprits, hint, cause: error });
}
