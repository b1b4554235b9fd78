/**
 * Executes the commands that arrive on the control socket, the Unix socket through which the operator
 * controls the daemon.
 *
 * A signing request has a list of messages, `items`. Programs written for version 0.1.0 know only a single
 * `message`. So this module also accepts `message` in commands, and adds it to results (see
 * `party/one-message.ts`).
 *
 * API clients must not go through this module:
 *
 * - Their permission checks read only `items`, and would miss `message`.
 * - When this module lists requests, it includes the full messages to sign. Clients do not get those.
 */

import type { DetachedResponse } from '../../api/durable-schemas.js';
import {
  COMMANDS,
  type CommandName,
  isCommand,
  type OperationResult,
  type RequestDescription,
} from '../../api/schemas.js';
import { quoted } from '../../core/untrusted.js';
import { usualHex } from '../../crypto/signatures/described.js';
import { MAX_REQUEST_BYTES } from '../../daemon/control-messages.js';
import type { ReceivedRequest } from '../../daemon/validate-request.js';
import { hashFields, messageFields, SignatureEventBuilder } from '../../party/one-message.js';
import { isOperation, type OperationName } from '../../party/operations/table.js';
import { findRequest, listRequests } from '../../service/open-requests.js';
import { notUnderstoodError } from '../../service/parse.js';
import type { User } from '../../service/parts.js';
import type { Service } from '../../service/service.js';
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
  if (name === 'sign' && params.message !== undefined && params.items === undefined)
    return await signMessage(service, params, user);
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
  if (name === 'request-state') {
    const result = await service.run(name, params, user);
    // The SDK of 0.3 skips a line with `transaction`, and that of 0.4 needs the field. The daemon cannot tell
    // them apart, but each keeps the last line that it can parse.
    if (result.transaction !== undefined) user.emit({ ...result, transaction: undefined });
    return result;
  }
  if (name !== 'requests' && name !== 'request') return await service.run(name, params, user);
  // Collect the open requests first, because `withMessages` needs them. `service.run` waits for the disk
  // before it returns. A request in its result may end during that time, and could not be found afterwards.
  const open = openRequests(service, params.id);
  if (name === 'requests') {
    const result = await service.run(name, params, user);
    return { ...result, requests: withMessages(open, result.requests) };
  }
  const result = await service.run(name, params, user);
  return { ...result, request: withMessages(open, [result.request])[0] };
}

/**
 * Handles a `sign` command that has a single `message` instead of `items`. Only this form gets the
 * `signature` event and the `signature` field in its result.
 */
async function signMessage(
  service: Service,
  { message, ...params }: CallParams,
  { emit, signal }: User,
): Promise<object> {
  const signatureEvents = new SignatureEventBuilder();
  const user = { emit: signatureEvents.watching(emit), signal };
  const result = await operate(service, 'sign', { ...params, items: [{ message }] }, user);
  if (result.event === 'detached') return result;
  const event = signatureEvents.eventOf(result);
  if (event !== undefined) emit(event);
  const [only, another] = result.signatures ?? [];
  return another === undefined ? { ...result, signature: only && usualHex(only) } : result;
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

/**
 * Adds the messages to the descriptions of signing requests. The total size of the added messages is limited
 * to `MAX_REQUEST_BYTES`. Otherwise peers could make the result arbitrarily large by sending many requests.
 * If a request's messages do not fit, its description gets `shortened: true` instead.
 */
function withMessages(
  open: ReadonlyMap<string, ReceivedRequest>,
  requests: readonly RequestDescription[],
): RequestDescription[] {
  let remainingBytes = MAX_REQUEST_BYTES;
  return requests.map((described) => {
    const { content, facts } = open.get(described.id)!;
    if (content.operation !== 'sign') return described;
    const bytes = content.items.reduce((sum, { message }) => sum + message.length, 0);
    const named = { ...described, items: facts.items, ...hashFields(facts.items) };
    if (bytes > remainingBytes) return { ...named, shortened: true };
    remainingBytes -= bytes;
    return { ...named, ...messageFields(content.items) };
  });
}
