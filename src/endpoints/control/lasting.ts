/** Waits at the control socket for the end of a lasting request, also while the daemon restarts. */

import { signResult } from '../../party/operations/sign-schemas.js';
import type { OperationName } from '../../party/operations/table.js';
import type { CommandResult, OperationResult } from '../../service/schemas.js';
import { AWAY_MILLIS, keepAsking, type Patience } from '../keep-asking.js';
import { type ClientOptions, errorOf, runCommand, strangeAnswer } from './client.js';

export type RequestFacts = CommandResult<'request-state'>;

/** How long the daemon holds back one answer. */
const WAIT_MILLIS = 10 * 60_000;

export interface WaitOptions extends ClientOptions, Pick<Patience, 'hint' | 'away'> {
  /** How long the daemon may be away. Default: five minutes. */
  readonly awayMillis?: number | undefined;
}

/** Returns the request once it has ended. Throws `USAGE` for an unknown id, `UNREACHABLE`, and the reason of the signal. */
export function waitForEnd(options: WaitOptions, id: string): Promise<RequestFacts> {
  const { signal, hint, away, awayMillis = AWAY_MILLIS } = options;
  const ask = async (): Promise<RequestFacts | undefined> => {
    const found = await runCommand(options, 'request-state', { id, wait: WAIT_MILLIS });
    return found.ended === undefined ? undefined : found;
  };
  // The error of a request stands in the answer. So an error of the command is about the daemon.
  return keepAsking(id, ask, {
    signal,
    hint,
    away,
    awayMillis,
    isLost: ({ code }) => code === 'UNREACHABLE',
  });
}

/** The result of an ended request for the operation `N`. Throws the error that the request has ended with. */
export async function resultOfEnded<N extends OperationName>({
  result,
  error,
}: RequestFacts): Promise<OperationResult<N>> {
  if (error !== undefined) throw errorOf(error);
  const signed = signResult.safeParse(result);
  if (signed.success) return signed.data as OperationResult<N>;
  // The schemas of other results load all protocols.
  const { operationResult } = await import('../../service/operation-result.js');
  const parsed = operationResult.safeParse(result);
  if (!parsed.success) throw strangeAnswer(parsed.error);
  return parsed.data as OperationResult<N>;
}
