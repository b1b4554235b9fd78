/**
 * Submits durable requests and waits for them. A durable request continues after the command exits, and
 * across restarts of the daemon.
 */

import { anyOf } from '../../core/abort-signal.js';
import { formatDuration } from '../../core/duration.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import type { OperationResult } from '../../signer/api/schemas.js';
import type { EventSink } from '../../signer/party/events.js';
import type { OperationName, ParamsOf } from '../../signer/party/operations/table.js';
import type { ControlClientOptions } from '../endpoints/control/client.js';
import { type RequestStateResult, resultOfEnded, waitForEnd } from '../endpoints/control/durable.js';
import {
  detachOperation,
  type OperationCallOptions,
  requestOperation,
} from '../endpoints/control/operations.js';
import { MAX_UNREACHABLE_MILLIS } from '../endpoints/poll.js';
import { supersededBackupsLine } from './narrator.js';
import type { SharedOptions } from './options.js';
import type { PartyAccess } from './party-keys.js';
import { printJson, printLine, printResult } from './ui.js';

/** An API call that starts an operation, and the connection to the daemon that receives it. */
export interface OperationSubmission<N extends OperationName> {
  readonly client: ControlClientOptions;
  readonly name: N;
  readonly params: ParamsOf<N>;
  readonly asking: OperationCallOptions;
}

const waitCommand = (id: string, self: PartyName): string => `ecdsa-mpc requests ${id} --wait --self ${self}`;

const requestContinuesHint = (id: string | undefined, self: PartyName): string =>
  id === undefined
    ? `the request may have been submitted, in which case it continues: see \`ecdsa-mpc requests --lasting --self ${self}\``
    : `the request goes on: \`${waitCommand(id, self)}\` waits for it, and ` +
      `\`ecdsa-mpc requests cancel ${id} --self ${self}\` withdraws it`;

/**
 * Returns the error for an interruption such as Ctrl-C, with a hint that the request continues. Its `cause`
 * must be `signal.reason`. Otherwise `main.ts` would print `signal.reason` instead of this error, and the
 * hint would be lost.
 */
function interrupted(id: string | undefined, { self, context: { signal } }: PartyAccess): MpcError {
  const reason: MpcError = signal.reason;
  return new MpcError(reason.code, reason.message, { hint: requestContinuesHint(id, self), cause: reason });
}

/**
 * Submits a durable request and returns without waiting for its result. Standard output gets only the request
 * id, or one JSON object with `--json`.
 */
export async function detach<N extends OperationName>(
  { client, name, params, asking }: OperationSubmission<N>,
  access: PartyAccess,
): Promise<void> {
  const { self, options, context } = access;
  const emit: EventSink = (event) =>
    options.json || event.event === 'lasting' ? undefined : client.emit?.(event);
  const detached = await detachOperation({ ...client, emit }, name, params, asking).catch((error) => {
    throw context.signal.aborted ? interrupted(undefined, access) : error;
  });
  if (options.json) return printJson(detached);
  printLine(detached.id);
  const { format = 'der' } = options as { readonly format?: string };
  const flag = format === 'der' ? '' : ` --format ${format}`;
  process.stderr.write(`[${self}] For the result: ${waitCommand(detached.id, self)}${flag}\n`);
}

/**
 * Submits an operation with an idempotency key, and waits for its result, even across restarts of the daemon.
 */
export async function requestDurable<N extends OperationName>(
  { client, name, params, asking }: OperationSubmission<N>,
  access: PartyAccess,
): Promise<OperationResult<N>> {
  const began = performance.now();
  let id: string | undefined;
  /**
   * Whether the user has seen the request's progress events. If not, the result is summarised below. The
   * events are missing if an earlier command used the same idempotency key, or if the connection to the
   * daemon broke.
   */
  let hasReportedProgress = false;
  const emit: EventSink = (event) => {
    if (event.event === 'lasting') id = event.id;
    if (event.event === 'request') hasReportedProgress = true;
    client.emit?.(event);
  };
  let result: OperationResult<N>;
  try {
    result = await requestOperation({ ...client, emit }, name, params, asking);
  } catch (error) {
    if (access.context.signal.aborted) throw interrupted(id, access);
    if (id === undefined || !(error instanceof MpcError && error.code === 'UNREACHABLE')) throw error;
    hasReportedProgress = false;
    // The daemon has become unreachable, so wait for it to come back. A running daemon enforces `--timeout`
    // and `--connect-timeout` itself. While it is down, this command must enforce them.
    const { timeout = Number.POSITIVE_INFINITY, connectTimeout = MAX_UNREACHABLE_MILLIS } = asking;
    const left = Math.min(connectTimeout, began + timeout - performance.now());
    result = await resultOfEnded<N>(await follow(client.socket, id, access, { connectTimeout: left }));
  }
  if (!hasReportedProgress && name !== 'sign' && !access.options.json)
    printResult(result, doneLines(result, access.options), {});
  return result;
}

/**
 * Waits until the request has finished, and returns its final state. `timeout` limits the whole wait.
 * `connectTimeout` limits how long the daemon may be unreachable.
 */
export async function follow(
  socket: string,
  id: string,
  access: PartyAccess,
  { timeout, connectTimeout }: Pick<SharedOptions, 'timeout' | 'connectTimeout'>,
): Promise<RequestStateResult> {
  const { self, context } = access;
  const hint = requestContinuesHint(id, self);
  using ending = anyOf(context.signal);
  const giveUp = (millis: number): void =>
    ending.abort(
      new MpcError('TIMEOUT', `the request has not ended within ${formatDuration(millis)}`, { hint }),
    );
  const timer = timeout === undefined ? undefined : setTimeout(giveUp, timeout, timeout);
  const away = (): void => void process.stderr.write(`[${self}] Waiting for the daemon to come back\n`);
  try {
    return await waitForEnd({ socket, signal: ending.signal, awayMillis: connectTimeout, hint, away }, id);
  } catch (error) {
    throw context.signal.aborted ? interrupted(id, access) : error;
  } finally {
    clearTimeout(timer);
  }
}

/** Formats the result of an operation other than `sign`, for a user who has not seen its progress events. */
export const doneLines = (
  { command, keyId, epoch, publicKey, backup }: OperationResult,
  { verbose }: Pick<SharedOptions, 'verbose'>,
): string[] => [
  `✓ Request done: ${command}`,
  ...(keyId === undefined ? [] : [`  Public Key: ${publicKey}`, `  Key ID: ${keyId}`]),
  ...(keyId !== undefined && verbose ? [`  Epoch: ${epoch}`] : []),
  ...(command === 'refresh' || command === 'reshare' ? [supersededBackupsLine(backup !== undefined)] : []),
];
