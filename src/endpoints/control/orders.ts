/**
 * Carries out the orders of the control socket, and adds the short fields of party/one-message.ts. Clients do not come this way:
 * their rights are checked on `items`, and their lists have no whole messages.
 */

import { quoted } from '../../core/untrusted.js';
import { usualHex } from '../../crypto/signatures/described.js';
import { MAX_REQUEST_BYTES } from '../../daemon/control-messages.js';
import type { AnyRequest } from '../../daemon/requests/validate-request.js';
import { hashFields, messageFields, SignatureTeller } from '../../party/one-message.js';
import { isOperation, type OperationName } from '../../party/operations/table.js';
import { isCommand } from '../../service/commands.js';
import type { Detached } from '../../service/lasting-schemas.js';
import { findRequest, listRequests } from '../../service/open-requests.js';
import { notUnderstood } from '../../service/parse.js';
import type { User } from '../../service/parts.js';
import type { CommandName, OperationResult, RequestDescription } from '../../service/schemas.js';
import type { Service } from '../../service/service.js';

type Order = Readonly<Record<string, unknown>>;

const fieldsOf = (line: unknown): Order => (typeof line === 'object' ? { ...line } : {});

/** Whether the answer to `line` may wait until other parties have approved something. */
export function mayWait(line: unknown): boolean {
  const { do: name, wait } = fieldsOf(line);
  return name === 'request-state' ? Boolean(wait) : typeof name === 'string' && isOperation(name);
}

export const isEmergency = (line: unknown): boolean =>
  ['freeze', 'suspend'].some((name) => fieldsOf(line).do === name);

/** Carries out `{ do: NAME, ...order }`. Throws `USAGE` for an unknown command or a faulty order, and what the command throws. */
export async function handleOrder(service: Service, line: unknown, user: User): Promise<object> {
  const { do: name, ...order } = fieldsOf(line);
  if (name === 'sign' && order.message !== undefined && order.items === undefined)
    return await signMessage(service, order, user);
  if (typeof name === 'string' && isOperation(name)) return await operate(service, name, order, user);
  if (typeof name === 'string' && isCommand(name)) return await run(service, name, order, user);
  const what = typeof name === 'string' ? `there is no command ${quoted(name)}` : 'do names no command';
  throw notUnderstood(what);
}

async function operate<N extends OperationName>(
  service: Service,
  name: N,
  order: Order,
  user: User,
): Promise<OperationResult<N> | Detached> {
  // Only the operator can open the control socket, and may order everything.
  const asked = await service.ask(name, order, { ...user, authorise: (whole) => whole });
  const { id } = asked;
  if (order.detach === true) return await service.detached(id);
  // A repeated order has no other event that names its request.
  if (order.idempotencyKey !== undefined) user.emit({ event: 'lasting', party: service.context.self, id });
  return await asked.outcome;
}

async function run(service: Service, name: CommandName, order: Order, user: User): Promise<object> {
  if (name === 'reject') return { ...(await service.run(name, order, user)), id: order.id };
  if (name !== 'requests' && name !== 'request') return await service.run(name, order, user);
  // The answer waits for the disk, and a listed request may end in that time.
  const open = openRequests(service, order.id);
  if (name === 'requests') {
    const result = await service.run(name, order, user);
    return { ...result, requests: withMessages(open, result.requests) };
  }
  const result = await service.run(name, order, user);
  return { ...result, request: withMessages(open, [result.request])[0] };
}

/** Only an order with `message` is answered with the event and the field `signature`. */
async function signMessage(
  service: Service,
  { message, ...order }: Order,
  { emit, signal }: User,
): Promise<object> {
  const teller = new SignatureTeller();
  const user = { emit: teller.before(emit), signal };
  const result = await operate(service, 'sign', { ...order, items: [{ message }] }, user);
  if (result.event === 'detached') return result;
  const event = teller.eventOf(result);
  if (event !== undefined) emit(event);
  const [only, another] = result.signatures ?? [];
  return another === undefined ? { ...result, signature: only && usualHex(only) } : result;
}

/** The open requests by their ids: all of them, or only the request `id`. */
function openRequests({ daemon, context }: Service, id: unknown): ReadonlyMap<string, AnyRequest> {
  const listed =
    typeof id === 'string'
      ? [findRequest(daemon, context.self, id) ?? []].flat()
      : listRequests(daemon, context.self);
  return new Map(listed.map(({ request }) => [request.id, request]));
}

/** A list must not grow with the messages that peers send: it has room for those of the largest request. */
function withMessages(
  open: ReadonlyMap<string, AnyRequest>,
  requests: readonly RequestDescription[],
): RequestDescription[] {
  let room = MAX_REQUEST_BYTES;
  return requests.map((described) => {
    const { content, facts } = open.get(described.id)!;
    if (content.operation !== 'sign') return described;
    const bytes = content.items.reduce((sum, { message }) => sum + message.length, 0);
    const named = { ...described, items: facts.items, ...hashFields(facts.items) };
    if (bytes > room) return { ...named, shortened: true };
    room -= bytes;
    return { ...named, ...messageFields(content.items) };
  });
}
