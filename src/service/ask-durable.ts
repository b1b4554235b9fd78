/**
 * Handles the calls that have `idempotencyKey` or `detach`, whose requests are durable from the start. A
 * repeated call joins the request of the first call.
 */

import { isBatchOperation } from '../config/operations.js';
import { formatDuration } from '../core/duration.js';
import { MpcError } from '../core/errors.js';
import { mayBeDurable } from '../daemon/requests/durable/durable-requests.js';
import type { EventSink } from '../party/events.js';
import type { OperationName } from '../party/operations/table.js';
import { splitParams } from './call-fields.js';
import { resultOfDurable, rethrowAsUndecided } from './durable.js';
import { recognise } from './idempotency.js';
import type { Requester, ServiceParts, SubmittedRequest } from './parts.js';
import type { OperationResult } from './schemas.js';

/** Whether the call asks for a durable request. The two fields are validated later. */
export const wantsDurableRequest = (params: object): boolean =>
  ('idempotencyKey' in params && params.idempotencyKey !== undefined) ||
  ('detach' in params && params.detach === true);

/**
 * Returns the durable request for a call. For a repeated call this is the existing request, which is found
 * even while no peer is connected. For a new call, `ask` creates the request.
 *
 * Throws `USAGE` for an import or a batch operation, and `DISAGREEMENT` if the idempotency key was used for a
 * different call. Errors of `ask` are passed on.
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
  if (!mayBeDurable(name)) throw neverDurableError();
  if (isBatchOperation(name)) throw durableBatchOperationError();
  const key = asking.idempotencyKey;
  const repetition = key === undefined ? requester.repetition : { idempotencyKey: key };

  using _turn = repetition && (await daemon.durable.turnOf(owner, repetition, signal));
  const found =
    key === undefined
      ? { orders: [] }
      : recognise(parts, name, key, { ...fields, note: asking.note || undefined }, requester);
  const events = relayTo(requester.emit);
  const { id } =
    'id' in found ? found : await ask({ ...requester, emit: events.emit, repetition, durable: found });
  await context.synced().catch(rethrowAsUndecided(id));
  if (asking.detach) events.close();

  // The `timeout` of the first call ends the request itself. The `timeout` of a repeated call only limits how
  // long that call waits.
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
 * Forwards events to `sink` until `close` is called. Closing drops the reference to `sink`, which could
 * otherwise keep a connection in memory.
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

async function outcomeOf(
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

const neverDurableError = (): MpcError =>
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
