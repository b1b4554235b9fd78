/** Finds the request that the first digits of an id mean, for commands that only read: among open, lasting and ended requests. */

import { MpcError } from '../core/errors.js';
import { severalRequests } from '../core/several-requests.js';
import { MAX_IDS } from '../service/waiting-schemas.js';
import type { Entry } from '../storage/history/entry.js';
import { search } from '../storage/history/search.js';
import { askDaemon } from './daemon.js';
import { wholeLines } from './history-text.js';
import type { CommandContext, SharedOptions } from './options.js';
import { requireSelf } from './party-command.js';
import { partyFolder } from './party-files.js';
import { printJson, printLine } from './ui.js';

export interface FoundRequest {
  readonly id: string;
  /** Of a request that has ended, if it was named by its first digits. */
  readonly ended?: Entry | undefined;
  /** Whether the request is open, or lasting and still kept. */
  readonly isAtDaemon?: boolean;
}

/** Throws `USAGE` unless exactly one request begins with `digits`. A whole id is not looked up. */
export async function findRequest(
  digits: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<FoundRequest> {
  if (digits.length === 64) return { id: digits };
  // The daemon comes first: a request that ends in between is then found in the history.
  const { ids } = await askDaemon('request-ids', { digits }, options, context);
  const ended = await endedRequests(digits, options, context);
  const all = [...new Set([...ids, ...ended.map(({ id }) => id)])];
  const [id] = all;
  if (all.length > 1) throw severalRequests(digits, all);
  if (id !== undefined) return { id, ended: ended[0], isAtDaemon: ids.length > 0 };
  throw new MpcError('USAGE', `no request has an id that begins with ${digits}`, {
    hint: 'list the open requests: ecdsa-mpc requests; or those that have ended: ecdsa-mpc history',
  });
}

/** The newest requests of the history whose ids begin with `digits`. Whoever may use only the socket of the daemon finds none. */
export async function endedRequests(
  digits: string,
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<Entry[]> {
  const folder = partyFolder(options, requireSelf(options));
  const found: Entry[] = [];
  try {
    for await (const entry of search({ id: digits }, { folder, signal, warn: () => {} }))
      if (found.push(entry) === MAX_IDS || entry.id === digits) break;
  } catch (error) {
    if (!(error instanceof MpcError && error.code === 'FILE')) throw error;
  }
  return found;
}

/** Prints an ended request as `history ID` does. */
export function printEnded(entry: Entry, { json }: SharedOptions): void {
  if (json) printJson({ event: 'history-entry', ...entry });
  else wholeLines(entry).forEach(printLine);
}
