/**
 * Support for commands that work with and without a daemon. They call the daemon of `--self` if it is
 * running, and otherwise open the party's state folder.
 */

import { safeEncode } from 'zod';
import { MpcError } from '../../core/errors.js';
import { idempotencyKeyField } from '../../signer/api/durable-schemas.js';
import type { OperationResult } from '../../signer/api/schemas.js';
import type { EventSink } from '../../signer/party/events.js';
import type { OperationName, ParamsOf } from '../../signer/party/operations/table.js';
import { noteField } from '../../signer/party/request-fields.js';
import { type ControlClientOptions, runCommand } from '../endpoints/control/client.js';
import { requestOperation, schemasOf } from '../endpoints/control/operations.js';
import { warnOfMissingBackups } from './backup-warnings.js';
import { findDaemon, whenDaemonIsUp } from './daemon.js';
import { detach, requestDurable } from './durable.js';
import type { SharedOptions } from './options.js';
import type { FindKey, PartyAccess, PartyKeys } from './party-keys.js';
import { givenSubmitFlag } from './submit-flags.js';
import { WaitingReporter } from './waiting.js';

/**
 * Runs `body` with access to the party's keys: through its daemon if that is running, and otherwise directly
 * in its state folder.
 */
export async function withDaemonOrStore<T>(
  access: PartyAccess,
  body: (party: PartyKeys) => Promise<T>,
): Promise<T> {
  const socket = await findDaemon(access.options, access.self).catch((error) => {
    // `keys freeze` sets `isEmergency`. It must work even if the search for the daemon fails, for example
    // because the settings are damaged. So go on, and open the state folder directly. If a daemon is running
    // after all, its lock on the folder makes that fail safely.
    if (access.isEmergency) return undefined;
    throw error;
  });
  if (socket !== undefined) return await body(keysAt(socket, access));
  // --detach, --idempotency-key and --note work only with a daemon, so do not fall back to the state folder.
  const flag = givenSubmitFlag(access.options);
  if (flag !== undefined) {
    const later = await whenDaemonIsUp(access, (found) => found).catch((error) => {
      if (!(error instanceof MpcError && error.code === 'UNREACHABLE')) throw error;
      throw new MpcError(error.code, `${error.message}, and ${flag} needs one`, { hint: error.hint });
    });
    return await body(keysAt(later, access));
  }
  // Import the key store lazily, so that a command that has found a daemon does not load it.
  const { withStoredKeys } = await import('./stored-keys.js');
  return await withStoredKeys(access, body);
}

function keysAt(socket: string, access: PartyAccess): PartyKeys {
  const client = { socket, emit: access.emit, signal: access.context.signal };
  const { timeout, connectTimeout, note, idempotencyKey, detach: isDetached } = access.options;
  const asking = { timeout, connectTimeout, note: note || undefined, idempotencyKey };
  return {
    run: (name, params) => runCommand(client, name, params),
    async operate(name, params) {
      if (isDetached) return void (await detach({ client, name, params, asking }, access));
      using waiting = new WaitingReporter(socket, access);
      const emit: EventSink = (event) => {
        if (event.event === 'request' || event.event === 'lasting') waiting.follow(event.id);
        access.emit?.(event);
      };
      return idempotencyKey === undefined
        ? await requestOperation({ ...client, emit }, name, params, asking)
        : await requestDurable({ client: { ...client, emit }, name, params, asking }, access);
    },
    findKey: findKeyAt(client),
  };
}

export const findKeyAt =
  ({ socket, signal }: ControlClientOptions): FindKey =>
  async (key, path) => {
    const { keyId, curve, publicKey } = await runCommand({ socket, signal }, 'public-key', { key, path });
    const { keys } = await runCommand({ socket, signal }, 'keys', { after: keyId.slice(0, -1) });
    return { keyId, curve, publicKey, kinds: keys.find((each) => each.keyId === keyId)?.kinds ?? [] };
  };

export interface OperationOptions<Params> extends PartyAccess {
  readonly emit: EventSink;
  /**
   * Builds the final parameters of the operation, if they depend on the key. If `complete` throws, the
   * operation does not start.
   */
  readonly complete?: ((findKey: FindKey) => Promise<Params>) | undefined;
}

/**
 * Validates the parameters, and asks the party to run the operation. With `--detach`, prints the request id
 * and returns undefined, without waiting for the result.
 */
export async function runOperation<N extends OperationName>(
  name: N,
  params: ParamsOf<N>,
  how: OperationOptions<ParamsOf<N>>,
): Promise<OperationResult<N> | undefined> {
  await checkParams(name, params);
  checkSubmitFlags(how.options);
  return await withDaemonOrStore({ ...how, isOperation: true }, async (party) => {
    const result = await party.operate(name, (await how.complete?.(party.findKey)) ?? params);
    if (result !== undefined && !how.options.json)
      await warnOfMissingBackups(name, result, (asked) => party.run('backup-status', asked));
    return result;
  });
}

/** Throws `USAGE` for a note or an idempotency key that a daemon would reject. */
export function checkSubmitFlags({ note, idempotencyKey }: SharedOptions): void {
  for (const [flag, field, value] of [
    ['--note', noteField, note],
    ['--idempotency-key', idempotencyKeyField, idempotencyKey],
  ] as const) {
    const [issue] = (value === undefined ? undefined : field.safeParse(value).error?.issues) ?? [];
    if (issue !== undefined) throw new MpcError('USAGE', `the value of ${flag} ${issue.message}`);
  }
}

/** Throws `USAGE` when the operation does not accept the value of an option. */
export async function checkParams<N extends OperationName>(name: N, params: ParamsOf<N>): Promise<void> {
  const [issue] = safeEncode((await schemasOf(name)).params, params).error?.issues ?? [];
  if (issue === undefined) return;
  const field = issue.path.findLast((key) => typeof key === 'string');
  throw new MpcError('USAGE', `the ${field} ${issue.message}`);
}
