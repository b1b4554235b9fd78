/** Waits on the control socket until a durable request has ended, even if the daemon restarts meanwhile. */

import type { CommandResult, OperationResult } from '../../../signer/api/schemas.js';
import { signResult } from '../../../signer/party/operations/sign-schemas.js';
import type { OperationName } from '../../../signer/party/operations/table.js';
import { MAX_UNREACHABLE_MILLIS, type PollOptions, pollUntilEnded } from '../poll.js';
import { type ControlClientOptions, errorOf, runCommand, unexpectedResponse } from './client.js';
import { parseKnownFields } from './unknown-fields.js';

export type RequestStateResult = CommandResult<'request-state'>;

/** How long one poll asks the daemon to wait for the request to end. */
const WAIT_MILLIS = 10 * 60_000;

export interface WaitForEndOptions extends ControlClientOptions, Pick<PollOptions, 'hint' | 'away'> {
  /** How long the daemon may be unreachable before the wait fails. Default: five minutes. */
  readonly awayMillis?: number | undefined;
}

/**
 * Waits until the request has ended, and returns its final state. Throws `USAGE` for an unknown id,
 * `UNREACHABLE` if the daemon is unreachable for too long, and the abort reason if the signal is aborted.
 */
export function waitForEnd(options: WaitForEndOptions, id: string): Promise<RequestStateResult> {
  const { signal, hint, away, awayMillis = MAX_UNREACHABLE_MILLIS } = options;
  const ask = async (): Promise<RequestStateResult | undefined> => {
    const found = await runCommand(options, 'request-state', { id, wait: WAIT_MILLIS });
    return found.ended === undefined ? undefined : found;
  };
  // Keep polling after a thrown `UNREACHABLE` (`isLost`), which means that the daemon cannot be reached. An
  // error of the durable request itself is not thrown here: `request-state` returns it in its result.
  return pollUntilEnded(ask, {
    outlook: `the request ${id} may still be signed`,
    signal,
    hint,
    away,
    awayMillis,
    isLost: ({ code }) => code === 'UNREACHABLE',
  });
}

/** Returns the result of a request that has ended. If the request failed, throws its error. */
export async function resultOfEnded<N extends OperationName>({
  operation,
  result,
  error,
}: RequestStateResult): Promise<OperationResult<N>> {
  if (error !== undefined) throw errorOf(error);
  // Import the other result schemas only when needed, because they load all protocol modules.
  const parsed =
    operation === 'sign'
      ? parseKnownFields(signResult, result)
      : parseKnownFields((await import('../../../signer/api/operation-result.js')).operationResult, result);
  if (parsed === undefined) throw unexpectedResponse();
  return parsed as OperationResult<N>;
}
