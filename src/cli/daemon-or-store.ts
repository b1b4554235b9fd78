/** Commands that work with and without a daemon: they ask the daemon of `--self` if one is up, and else open its state folder. */

import { safeEncode } from 'zod';
import { MpcError } from '../core/errors.js';
import { runCommand } from '../doors/control/client.js';
import { requestOperation } from '../doors/control/operations.js';
import type { EventSink } from '../party/events.js';
import { type OperationName, type OrderOf, operationOf } from '../party/operations/table.js';
import type { OperationResult } from '../service/schemas.js';
import { findDaemon } from './daemon.js';
import type { FindKey, PartyAccess, PartyKeys } from './party-keys.js';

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
