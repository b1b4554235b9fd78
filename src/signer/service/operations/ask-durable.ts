/**
 * Handles the calls that have the field `idempotencyKey` or `detach`. Such a call creates a request that is
 * durable from the start. `detach` means that the caller does not wait for the result.
 *
 * A "repeated call" has the same idempotency key as an earlier call. It creates no new request, and gets the
 * result of the earlier call's request.
 */

import { formatDuration } from '../../../core/duration.js';
import { MpcError } from '../../../core/errors.js';
import { isBatchOperation } from '../../../policy/operations.js';
import type { OperationResult } from '../../api/schemas.js';
import { mayBeDurable } from '../../daemon/requests/durable/durable-requests.js';
import type { EventSink } from '../../party/events.js';
import type { OperationName } from '../../party/operations/table.js';
import { splitParams } from '../call-fields.js';
import { resultOfDurable, rethrowAsUndecided } from '../durable.js';
import { recognise } from '../idempotency.js';
import type { Requester, ServiceParts, SubmittedRequest } from '../parts.js';

/**
 * Whether the call asks for a durable request. The values of `idempotencyKey` and `detach` are validated
 * later.
 */
export const wantsDurableRequest = (params: object): boolean =>
  ('idempotencyKey' in params && params.idempotencyKey !== undefined) ||
  ('detach' in params && params.detach === true);

/**
 * Returns the durable request for a call. For a new call, `ask` creates the request. For a repeated call, the
 * existing request is returned, even while no peer is connected.
 *
 * Throws `USAGE` for a key import or a batch operation, which cannot be durable. Throws `DISAGREEMENT` if an
 * earlier call had the same idempotency key but different content. Errors of `ask` are passed on.
 */
export async function askDurable<N extends OperationName>(
  parts: ServiceParts,
  name: N,
  sent: object,
  requester: Requester,
  ask: (requester: Requester) => Promise<Pick<SubmittedRequest<N>, 'id'>>,
): Promise<SubmittedRequest<N>> {
  const { context, daemon } = parts;
  const { owner, signal } = requester;
  const { asking, fields } = splitParams(sent);
  if (!mayBeDurable(name)) throw durableImportError();
  if (isBatchOperation(name)) throw durableBatchOperationError();
  const key = asking.idempotencyKey;
  const repetition = key === undefined ? requester.repetition : { idempotencyKey: key };

  // Calls with the same idempotency key take turns, so that two simultaneous calls cannot both create a
  // request.
  using _turn = repetition && (await daemon.durable.turnOf(owner, repetition, signal));
  const found =
    key === undefined
      ? { orders: [] }
      : recognise(parts, name, key, { ...fields, note: asking.note || undefined }, requester);
  const events = relayTo(requester.emit);
  const { id } =
    'id' in found
      ? found
      : await ask(Object.assign({}, requester, { emit: events.emit, repetition, durable: found }));
  await context.synced().catch(rethrowAsUndecided(id));
  if (asking.detach) events.close();

  // For a new call, `timeout` is the time limit of the request itself. For a repeated call, it only limits
  // the wait for the result, and the request continues afterwards.
  const millis = 'id' in found ? asking.timeout : undefined;
  let outcome: Promise<OperationResult<N>> | undefined;
  return {
    id,
    get outcome(): Promise<OperationResult<N>> {
      outcome ??= outcomeOf(parts, id, requester, millis) as Promise<OperationResult<N>>;
      return outcome;
    },
  };
}

/**
 * Forwards events to `sink` until `close` is called. `sink` may refer to the caller's connection, and a
 * durable request may stay open for days. `close` drops the reference to `sink`, so that the request does not
 * keep the connection in memory.
 */
function relayTo(sink: EventSink): { readonly emit: EventSink; readonly close: () => void } {
  let to: EventSink | undefined = sink;
  return {
    emit: (event) => to?.(event),
    close() {
      to = undefined;
    },
  };
}

/** Waits for the result of a durable request, but no longer than `millis`. */
export async function outcomeOf(
  parts: ServiceParts,
  id: string,
  requester: Requester,
  millis: number | undefined,
): Promise<OperationResult> {
  const result = await resultOfDurable(parts, id, requester, millis);
  if (result !== undefined) return result;
  const hint = `repeat the call with its idempotency key, or wait for the result: ecdsa-mpc requests ${id} --wait`;
  if (millis === undefined || parts.context.signal.aborted || requester.signal.aborted)
    throw new MpcError('UNREACHABLE', 'the daemon is stopping, and the request goes on after its start', {
      hint,
    });
  throw new MpcError('TIMEOUT', `the request was not done within ${formatDuration(millis)}, and goes on`, {
    hint,
  });
}

const durableImportError = (): MpcError =>
  new MpcError(
    'USAGE',
    'an import cannot be detached or have an idempotency key: its private key is never stored',
    {
      hint: 'leave both out, and wait for the end of the import',
    },
  );

const durableBatchOperationError = (): MpcError =>
  new MpcError('USAGE', 'a batch operation cannot be detached or have an idempotency key', {
    hint: 'leave both out; if the command is interrupted, repeat it: it processes only the remaining keys',
  });
