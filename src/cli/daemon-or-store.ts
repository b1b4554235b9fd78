/** Commands that work with and without a daemon: they ask the daemon of `--self` if one is up, and else open its state folder. */

import { safeEncode } from 'zod';
import { MpcError, type PartyName } from '../core/errors.js';
import { runCommand } from '../doors/control/client.js';
import { requestOperation } from '../doors/control/operations.js';
import type { EventSink } from '../party/events.js';
import { type OperationName, type OrderOf, operationOf } from '../party/operations/table.js';
import type { CommandOrder, CommandResult, OperationResult } from '../service/schemas.js';
import { findDaemon } from './daemon.js';
import type { CommandContext, SharedOptions } from './options.js';

/** What an order may depend on. */
export interface KeyFacts {
  readonly keyId: string;
  readonly kinds: readonly string[];
  /** SEC 1 uncompressed, hex. */
  readonly publicKey: string;
}

/** Finds a key as an order does. With a `path`, the public key is the derived one. */
export type FindKey = (key: string | undefined, path: string | undefined) => Promise<KeyFacts>;

/** The commands of a daemon that also work on a state folder. */
export type KeyCommand = 'keys' | 'public-key' | 'backup' | 'erase';

/** The keys of a party, whether its daemon holds them or this process has opened its state folder. */
export interface PartyKeys {
  run<N extends KeyCommand>(name: N, order: CommandOrder<N>): Promise<CommandResult<N>>;
  /** Runs an operation with the peers. Without a daemon, the peers must run the same command. */
  operate<N extends OperationName>(name: N, order: OrderOf<N>): Promise<OperationResult<N>>;
  readonly findKey: FindKey;
}

export interface PartyAccess {
  readonly self: PartyName;
  readonly options: SharedOptions;
  readonly context: CommandContext;
  /** Gets the events of progress. */
  readonly emit?: EventSink;
  /** Make the state folder if there is none. */
  readonly create?: boolean;
  /** Whether opening the state folder names the deleted keys whose shares can be erased. Default: yes. */
  readonly tellsDue?: boolean;
}

/** Runs `body` with the keys of the party: at its daemon if one is up, and else in its state folder. */
export async function withDaemonOrStore<T>(
  access: PartyAccess,
  body: (party: PartyKeys) => Promise<T>,
): Promise<T> {
  const socket = await findDaemon(access.options, access.self);
  if (socket !== undefined) return await body(keysAt(socket, access));
  // A command that has found a daemon does not load the keystore.
  const { withStoredKeys } = await import('./stored-keys.js');
  return await withStoredKeys(access, body);
}

function keysAt(socket: string, { options, context: { signal }, emit }: PartyAccess): PartyKeys {
  const { timeout, connectTimeout } = options;
  const client = { socket, emit, signal };
  return {
    run: (name, order) => runCommand(client, name, order),
    operate: (name, order) => requestOperation(client, name, order, { timeout, connectTimeout }),
    async findKey(key, path) {
      const { keyId, publicKey } = await runCommand({ socket, signal }, 'public-key', { key, path });
      const { keys } = await runCommand({ socket, signal }, 'keys', { after: keyId.slice(0, -1) });
      return { keyId, publicKey, kinds: keys.find((each) => each.keyId === keyId)?.kinds ?? [] };
    },
  };
}

export interface OperationOptions<Order> extends PartyAccess {
  readonly emit: EventSink;
  /** Makes the final order, where the order depends on the key. If this function throws, nothing is requested. */
  readonly complete?: ((findKey: FindKey) => Promise<Order>) | undefined;
}

/** Checks an order, and has the party carry out the operation. */
export async function runOperation<N extends OperationName>(
  name: N,
  order: OrderOf<N>,
  how: OperationOptions<OrderOf<N>>,
): Promise<OperationResult<N>> {
  checkOrder(name, order);
  return await withDaemonOrStore(how, async (party) =>
    party.operate(name, (await how.complete?.(party.findKey)) ?? order),
  );
}

/** Throws `USAGE` when the operation does not accept the value of an option. */
function checkOrder<N extends OperationName>(name: N, order: OrderOf<N>): void {
  const [issue] = safeEncode(operationOf(name).order, order).error?.issues ?? [];
  if (issue === undefined) return;
  const field = issue.path.findLast((key) => typeof key === 'string');
  throw new MpcError('USAGE', `the ${field} ${issue.message}`);
}
