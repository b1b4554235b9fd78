/** Orders that last from their first moment: those with `idempotencyKey` or `detach`. A repeated order joins the first request. */

import { isLot } from '../config/operations.js';
import { formatDuration } from '../core/duration.js';
import { MpcError } from '../core/errors.js';
import { mayLast } from '../daemon/requests/lasting/lasting-requests.js';
import type { EventSink } from '../party/events.js';
import type { OperationName } from '../party/operations/table.js';
import { splitOrder } from './asking.js';
import { recognise } from './idempotency.js';
import { resultOfLasting, undecided } from './lasting.js';
import type { Asked, Asker, ServiceParts } from './parts.js';
import type { OperationResult } from './schemas.js';

/** Whether the order asks for a lasting request. The fields are checked later. */
export const isToLast = (order: object): boolean =>
  ('idempotencyKey' in order && order.idempotencyKey !== undefined) ||
  ('detach' in order && order.detach === true);

/**
 * Finds the request of an order that is repeated, also while no peer is up. For a new order, `ask` makes the request. Throws `USAGE`
 * for an import, `DISAGREEMENT` when the idempotency key belongs to another order, and what `ask` throws.
 */
export async function askLasting<N extends OperationName>(
  parts: ServiceParts,
  name: N,
  sent: object,
  asker: Asker,
  ask: (asker: Asker) => Promise<Pick<Asked<N>, 'id'>>,
): Promise<Asked<N>> {
  const { context, daemon } = parts;
  const { owner, signal } = asker;
  const { asking, fields } = splitOrder(sent);
  if (!mayLast(name)) throw neverLasts();
  if (isLot(name)) throw lotNeverLasts();
  const key = asking.idempotencyKey;
  const repetition = key === undefined ? asker.repetition : { idempotencyKey: key };

  using _turn = repetition && (await daemon.lasting.turnOf(owner, repetition, signal));
  const found =
    key === undefined
      ? { orders: [] }
      : recognise(parts, name, key, { ...fields, note: asking.note || undefined }, asker);
  const events = relayTo(asker.emit);
  const { id } =
    'id' in found ? found : await ask({ ...asker, emit: events.emit, repetition, lasting: found });
  await context.synced().catch(undecided(id));
  if (asking.detach) events.close();

  // The `timeout` of the first order ends the request. That of a repetition ends only its own waiting.
  const millis = 'id' in found ? asking.timeout : undefined;
  let outcome: Promise<OperationResult<N>> | undefined;
  return {
    id,
    get outcome(): Promise<OperationResult<N>> {
      outcome ??= outcomeOf(parts, id, asker, millis) as Promise<OperationResult<N>>;
      return outcome;
    },
  };
}

/** Passes events on until it is closed. Then it lets go of `sink`, which may hold a connection. */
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
  asker: Asker,
  millis: number | undefined,
): Promise<OperationResult> {
  const result = await resultOfLasting(parts, id, asker, millis);
  if (result !== undefined) return result;
  const hint = `repeat the call with its idempotency key, or wait for the result: ecdsa-mpc requests ${id} --wait`;
  if (millis === undefined || parts.context.signal.aborted || asker.signal.aborted)
    throw new MpcError('UNREACHABLE', 'the daemon is stopping, and the request goes on after its start', {
      hint,
    });
  throw new MpcError('TIMEOUT', `the request was not done within ${formatDuration(millis)}, and goes on`, {
    hint,
  });
}

const neverLasts = (): MpcError =>
  new MpcError(
    'USAGE',
    'an import cannot be detached or have an idempotency key: its private key is never stored',
    {
      hint: 'leave both out, and wait for the end of the import',
    },
  );

const lotNeverLasts = (): MpcError =>
  new MpcError('USAGE', 'a batch operation cannot be detached or have an idempotency key', {
    hint: 'leave both out; if the command is interrupted, repeat it: it processes only the remaining keys',
  });
