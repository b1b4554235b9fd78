/**
 * The rights of clients: what a client may ask of each command and operation, and what it is told. A client's rights end at its
 * keys. A client is refused every operation that is not listed here, and every command that is marked as {@link NEVER}.
 */
import { OPERATION_NAMES, type OperationName } from '../../config/operations.js';
import { printable } from '../../core/untrusted.js';
import { whyTooGrave } from '../../daemon/approvals/approval.js';
import { notWaiting } from '../../daemon/approvals/manual-approvals.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import { isCommand } from '../commands.js';
import { listLasting, notKept } from '../lasting.js';
import type { ListedRequest } from '../open-requests.js';
import { parse } from '../parse.js';
import { COMMANDS, type CommandName, type CommandResult } from '../schemas.js';
import { backUpFor, checkBackup } from './backups.js';
import {
  allowsKind,
  type Client,
  forbidden,
  hasMade,
  kindsOf,
  type Order,
  type Permission,
} from './clients.js';
import { checkPaths, publicKeyFor } from './paths.js';
import type { ClientView, Run } from './view.js';

/** Only the user of the daemon may do this. */
const NEVER = undefined;

interface Right {
  /** What the client must have been given. */
  readonly needs: Permission | 'nothing';
}

interface OperationRight extends Right {
  /** The order as it is carried out, with the whole id of its key. Throws for one that the client may not give. */
  readonly order: (view: ClientView, asked: Order) => Order;
}

type RunAny = <N extends CommandName>(name: N, order: object) => Promise<CommandResult<N>>;

interface CommandRight<N extends CommandName> extends Right {
  /** What the client is answered. Throws for an order that the client may not give. */
  readonly answer: (
    view: ClientView,
    asked: Order,
    run: Run<N>,
  ) => CommandResult<N> | Promise<CommandResult<N>>;
}

const OPERATION_RIGHTS: { readonly [N in OperationName]?: OperationRight | typeof NEVER } = {
  // The default is `NEVER`. A client can change terms only to give a key its first name: see `checkNaming`.
  ...Object.fromEntries(OPERATION_NAMES.map((name) => [name, NEVER])),
  sign: { needs: 'sign', order: signing },
  // The new key becomes one of the client's: see `Clients.makerFor`.
  keygen: { needs: 'keygen', order: (_view, asked) => asked },
  refresh: { needs: 'refresh', order: refreshing },
};

const COMMAND_RIGHTS: { readonly [N in CommandName]: CommandRight<N> | typeof NEVER } = {
  keys: { needs: 'nothing', answer: listKeys },
  'public-key': {
    needs: 'nothing',
    answer: async (view, asked, run) => publicKeyFor(view.client, await run(onOwnKey(view, asked))),
  },
  // These three are about the requests that the client has made itself.
  'request-state': { needs: 'nothing', answer: ownRequestState },
  cancel: { needs: 'nothing', answer: cancelOwn },
  'lasting-requests': { needs: 'nothing', answer: listOwnLasting },
  status: { needs: 'status', answer: async (view, asked, run) => view.status(await run(asked)) },
  requests: { needs: 'requests', answer: listRequests },
  approve: { needs: 'approve', answer: approve },
  reject: { needs: 'reject', answer: reject },
  backup: { needs: 'backup', answer: backUpFor },
  'add-client': NEVER,
  'approval-policy': NEVER,
  'backup-all': NEVER,
  'backup-status': NEVER,
  clients: NEVER,
  console: NEVER,
  enrol: NEVER,
  erase: NEVER,
  explain: NEVER,
  forget: NEVER,
  freeze: NEVER,
  'give-approval': NEVER,
  'give-freeze': NEVER,
  history: NEVER,
  'install-approvals': NEVER,
  'kept-request': NEVER,
  'offer-approvals': NEVER,
  'offered-approvals': NEVER,
  reload: NEVER,
  'remove-client': NEVER,
  request: NEVER,
  'request-id': NEVER,
  'request-ids': NEVER,
  'waits-for': NEVER,
  suspend: NEVER,
};

/** Whether some client can be given the command or operation `name`. */
export const isForClients = (name: string): boolean =>
  Object.entries({ ...OPERATION_RIGHTS, ...COMMAND_RIGHTS }).some(
    ([each, right]) => each === name && right !== NEVER,
  );

/** Returns `right`, which is the line of `name` in a table. Throws `FORBIDDEN` unless the client has that right. */
function granted<R extends Right>(right: R | typeof NEVER, client: Client, name: string): R {
  if (right === NEVER)
    throw forbidden(
      client,
      name,
      'only the operator can use this command; no client can be given this permission',
    );
  if (right.needs === 'nothing' || client.may.includes(right.needs)) return right;
  throw forbidden(client, name);
}

/**
 * The order of an operation as the client may give it. Throws `FORBIDDEN` for what it may not do, `USAGE` for a key that it
 * does not have.
 */
export const permitted = (view: ClientView, operation: OperationName, asked: Order): Order =>
  granted(OPERATION_RIGHTS[operation], view.client, operation).order(view, asked);

/** Throws `FORBIDDEN` unless the client may give the operation at all. */
export const checkRight = (client: Client, operation: OperationName): void =>
  void granted(OPERATION_RIGHTS[operation], client, operation);

/**
 * Throws `FORBIDDEN` unless the client may name the key. AWS's service makes a key first and names it later. So a client that
 * could have named its key in `keygen` can do it afterwards, once. The parties judge that as any other change of terms.
 */
export function checkNaming(client: Client, { keyId, terms }: ListedKey): void {
  checkRight(client, 'keygen');
  const hint = 'the operator can name the key: ecdsa-mpc keys terms KEY --name NAME';
  if (!hasMade(client, keyId)) throw forbidden(client, 'name a key that it has not created', hint);
  if (terms.name !== null) throw forbidden(client, `give the key ${terms.name} another name`, hint);
}

/** The answer to a command, as far as the client may give and see it. Throws as {@link permitted} does. */
export async function answerCommand(
  view: ClientView,
  command: string,
  asked: Order,
  run: RunAny,
): Promise<object> {
  const { client } = view;
  if (!isCommand(command))
    throw forbidden(client, printable(command, 80), 'there is no such command: see GET /v1/openapi.json');
  const answer = <N extends CommandName>(name: N) =>
    granted<CommandRight<N>>(COMMAND_RIGHTS[name], client, name).answer(view, asked, (order) =>
      run(name, order),
    );
  return await answer(command);
}

const onOwnKey = (view: ClientView, asked: Order): Order => ({
  ...asked,
  key: printId(view.key(asked.key).keyId),
});

/** Gives each message its kind. */
function signing(view: ClientView, asked: Order): Order {
  const key = view.key(asked.key);
  const kinds = kindsOf(view.client, key);
  const items = asked.items?.map(({ kind = kinds.length === 1 ? kinds[0]! : 'bytes', ...item }) => {
    if (kinds.includes(kind)) return { ...item, kind };
    const others =
      kinds.length === 0 ? ', nor any other message type that the key signs' : `, only ${kinds.join(', ')}`;
    throw forbidden(view.client, `have ${printable(kind, 40)} signed with this key${others}`);
  });
  return { ...asked, key: printId(key.keyId), items };
}

/** Leaves `backup` out: the daemon backs up each refreshed share to the folder of its settings. */
function refreshing(view: ClientView, { backup, ...asked }: Order): Order {
  if (backup !== undefined) {
    granted(COMMAND_RIGHTS.backup, view.client, 'backup');
    checkBackup(view, backup);
  }
  return onOwnKey(view, asked);
}

function listKeys(view: ClientView, asked: Order): CommandResult<'keys'> {
  const { after } = parse(COMMANDS.keys.order, asked);
  return { event: 'keys', party: view.service.context.self, ...view.describeKeys(view.keys, after) };
}

function listRequests(view: ClientView, asked: Order): CommandResult<'requests'> {
  const { from } = parse(COMMANDS.requests.order, asked);
  const requests = view.requests().filter((each) => from === undefined || each.from === from);
  return { event: 'requests', party: view.service.context.self, requests };
}

/** The longest time for which a client's question about a request is held back. */
export const MAX_WAIT_MILLIS = 60_000;

const isOwnLasting = ({ service, client }: ClientView, id: string): boolean =>
  service.daemon.lasting.entry(id)?.owner === client.accessKeyId;

function ownRequestState(
  view: ClientView,
  asked: Order,
  run: Run<'request-state'>,
): Promise<CommandResult<'request-state'>> {
  const { id, wait = 0, messages } = parse(COMMANDS['request-state'].order, asked);
  if (!isOwnLasting(view, id)) throw notKept();
  return run({ id, wait: Math.min(wait, MAX_WAIT_MILLIS), messages });
}

/** Throws the same for the request of somebody else as for one that there is not. */
function cancelOwn(view: ClientView, asked: Order, run: Run<'cancel'>): Promise<CommandResult<'cancel'>> {
  const order = parse(COMMANDS.cancel.order, asked);
  const { lasting, initiator } = view.service.daemon;
  const isOwn =
    lasting.entry(order.id) === undefined
      ? initiator.find(order.id)?.request.facts.client === view.client.name
      : isOwnLasting(view, order.id);
  if (!isOwn) throw notKept();
  return run(order);
}

async function listOwnLasting(view: ClientView, asked: Order): Promise<CommandResult<'lasting-requests'>> {
  const { key, ...order } = parse(COMMANDS['lasting-requests'].order, asked);
  const keyId = key === undefined ? undefined : printId(view.key(key).keyId);
  const page = listLasting(view.service, { ...order, key: keyId, owner: view.client.accessKeyId });
  await view.service.context.synced();
  return page;
}

/** Throws the same for a request that the client does not see as for one that there is not. */
function seenRequest(view: ClientView, id: string): ListedRequest {
  const listed = view.request(id);
  if (listed === undefined) throw notWaiting(id);
  return listed;
}

/** To approve a signing is to have something signed: so its kinds and paths must be the client's. A client is a program. */
function approve(view: ClientView, asked: Order, run: Run<'approve'>): Promise<CommandResult<'approve'>> {
  const { client, service } = view;
  const { id } = parse(COMMANDS.approve.order, asked);
  const {
    request: { from, content },
    valid,
  } = seenRequest(view, id);
  if (from === service.context.self || content.operation !== 'sign') return run({ id });
  const other = content.items.find(({ kind }) => !allowsKind(client, content.key, kind));
  if (other !== undefined) throw forbidden(client, `approve ${other.kind}, only ${client.kinds.join(', ')}`);
  // Nothing waits before it has been read.
  if (valid === undefined) throw notWaiting(id);
  checkPaths(client, valid.messages);
  const why = whyTooGrave(valid.messages, new Set(service.context.settings.approveAlso));
  if (why !== undefined) throw forbidden(client, 'approve this request', why);
  return run({ id });
}

async function reject(view: ClientView, asked: Order, run: Run<'reject'>): Promise<CommandResult<'reject'>> {
  const order = parse(COMMANDS.reject.order, asked);
  if ('id' in order) {
    seenRequest(view, order.id);
    return await run(order);
  }
  const { self } = view.service.context;
  const ids = view
    .requests()
    .filter(({ id, from }) => from === order.from && from !== self && view.service.approvals.isWaiting(id))
    .map(({ id }) => id);
  await Promise.all(ids.map((id) => run({ id, reason: order.reason })));
  return { event: 'rejected', party: self, ids };
}
