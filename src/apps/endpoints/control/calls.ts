/**
 * Executes the commands that arrive on the control socket, the Unix socket through which the operator
 * controls the daemon.
 *
 * API clients must not go through this module. It checks no permissions, and adds the hashes of the messages
 * to the requests that it lists.
 */

import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import type { DetachedResponse } from '../../../signer/api/durable-schemas.js';
import {
  COMMANDS,
  type CommandName,
  isCommand,
  type OperationResult,
  type RequestDescription,
} from '../../../signer/api/schemas.js';
import type { ReceivedRequest } from '../../../signer/daemon/validate-request.js';
import { isOperation, type OperationName } from '../../../signer/party/operations/table.js';
import { findRequest, listRequests } from '../../../signer/service/open-requests.js';
import { notUnderstoodError } from '../../../signer/service/parse.js';
import type { User } from '../../../signer/service/parts.js';
import type { Service } from '../../../signer/service/service.js';
import type { ControlConnection } from './server.js';

type CallParams = Readonly<Record<string, unknown>>;

const fieldsOf = (line: unknown): CallParams => (typeof line === 'object' ? { ...line } : {});

/** Whether the response to the command `line` may have to wait for other parties. */
export function mayWait(line: unknown): boolean {
  const { do: name, wait } = fieldsOf(line);
  if (!isCommand(name)) return typeof name === 'string' && isOperation(name);
  const { waitsFor } = COMMANDS[name];
  return waitsFor === 'peers' || (waitsFor === 'peers if asked' && Boolean(wait));
}

export function isEmergency(line: unknown): boolean {
  const { do: name } = fieldsOf(line);
  return isCommand(name) && COMMANDS[name].route === 'emergency';
}

/**
 * Executes a command of the form `{ do: NAME, ...params }`. Throws `USAGE` if the command is unknown or
 * invalid. Errors of the command itself are passed on.
 */
export async function handleCall(service: Service, line: unknown, user: ControlConnection): Promise<object> {
  const { do: name, ...params } = fieldsOf(line);
  if (name === 'sign' && params.message !== undefined)
    throw new MpcError('USAGE', 'sign has no field message', {
      hint: 'send "items": [{"message": …}], and read `signatures` in the result; see docs/operate/upgrading.md#hooks-and-scripts',
    });
  if (typeof name === 'string' && isOperation(name)) return await operate(service, name, params, user);
  if (isCommand(name)) return await run(service, name, params, user);
  const what = typeof name === 'string' ? `there is no command ${quoted(name)}` : 'do names no command';
  throw notUnderstoodError(what);
}

async function operate<N extends OperationName>(
  service: Service,
  name: N,
  params: CallParams,
  user: User,
): Promise<OperationResult<N> | DetachedResponse> {
  // No permission check is needed: only the operator can open the control socket, and the operator may run
  // every operation.
  const asked = await service.ask(name, params, { ...user, authorise: (whole) => whole });
  const { id } = asked;
  if (params.detach === true) return await service.detached(id);
  // The event `lasting` tells the caller the id of its durable request. A caller that retries with the same
  // idempotency key gets the id from no other event.
  if (params.idempotencyKey !== undefined) user.emit({ event: 'lasting', party: service.context.self, id });
  return await asked.outcome;
}

async function run(
  service: Service,
  name: CommandName,
  params: CallParams,
  user: ControlConnection,
): Promise<object> {
  if (name === 'reject') return { ...(await service.run(name, params, user)), id: params.id };
  if (name !== 'requests' && name !== 'request') return await service.run(name, params, user);
  // Collect the open requests first, because `withItems` needs them. `service.run` waits for the disk
  // before it returns. A request in its result may end during that time, and could not be found afterwards.
  const open = openRequests(service, params.id);
  if (name === 'requests') {
    const result = await service.run(name, params, user);
    return { ...result, requests: withItems(open, result.requests) };
  }
  const result = await service.run(name, params, user);
  return { ...result, request: withItems(open, [result.request])[0] };
}

/**
 * Returns the open requests (those that have not ended), by id. If `id` is a string, returns only that
 * request.
 */
function openRequests({ daemon, context }: Service, id: unknown): ReadonlyMap<string, ReceivedRequest> {
  const listed =
    typeof id === 'string'
      ? [findRequest(daemon, context.self, id) ?? []].flat()
      : listRequests(daemon, context.self);
  return new Map(listed.map(({ request }) => [request.id, request]));
}

/** Adds `items`, one line for each message, to the descriptions of signing requests. */
const withItems = (
  open: ReadonlyMap<string, ReceivedRequest>,
  requests: readonly RequestDescription[],
): RequestDescription[] =>
  requests.map((described) => ({ ...described, items: open.get(described.id)!.facts.items }));
