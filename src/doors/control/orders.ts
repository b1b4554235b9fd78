/**
 * Carries out the orders of the control socket, and adds the short fields of party/one-message.ts. Clients do not come this way:
 * their rights are checked on `items`, and their lists have no whole messages.
 */
import { MAX_REQUEST_BYTES } from '../../daemon/control-messages.js';
import type { Daemon } from '../../daemon/daemon.js';
import type { Caller } from '../../daemon/requests/own-request.js';
import type { AnyRequest } from '../../daemon/requests/validate-request.js';
import { hashFields, messageFields, SignatureTeller } from '../../party/one-message.js';
import { type CommandContext, handleCommand } from '../../service/commands.js';
import type { CommandResult, OperationResult, RequestDescription } from '../../service/schemas.js';

type Order = Readonly<Record<string, unknown>>;

/** Returns the result of the order. Throws what {@link handleCommand} throws. */
export async function handleOrder(commands: CommandContext, line: unknown, caller: Caller): Promise<object> {
  const order = (line ?? {}) as Order;
  if (order.do === 'sign' && order.message !== undefined && order.items === undefined)
    return await signMessage(commands, order, caller);
  // The answer waits for the disk, and a listed request may end in that time.
  const open = order.do === 'requests' || order.do === 'request' ? openRequests(commands.daemon) : undefined;
  const result = await handleCommand(commands, line, caller);
  if (order.do === 'reject') return { ...result, id: order.id };
  if (open === undefined) return result;
  if (order.do === 'requests')
    return { ...result, requests: withMessages(open, (result as CommandResult<'requests'>).requests) };
  return { ...result, request: withMessages(open, [(result as CommandResult<'request'>).request])[0] };
}

/** Only an order with `message` is answered with the event and the field `signature`. */
async function signMessage(
  commands: CommandContext,
  { message, ...order }: Order,
  { emit, signal }: Caller,
): Promise<object> {
  const teller = new SignatureTeller();
  const line = { ...order, items: [{ message }] };
  const result = (await handleCommand(commands, line, {
    emit: teller.before(emit),
    signal,
  })) as OperationResult;
  const event = teller.eventOf(result);
  if (event === undefined) return result;
  emit(event);
  return { ...result, signature: result.signatures?.[0]?.der };
}

const openRequests = ({ initiator, participant }: Daemon): ReadonlyMap<string, AnyRequest> =>
  new Map([...initiator.list(), ...participant.list()].map(({ request }) => [request.id, request]));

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
