/**
 * Finds a request by the first digits of its id, for commands that only read requests. The daemon knows the
 * unfinished requests and the durable requests. Finished requests are in the history, which is stored in the
 * state folder.
 */

import { MpcError } from '../core/errors.js';
import { severalRequests } from '../core/several-requests.js';
import { MAX_IDS } from '../service/waiting-schemas.js';
import type { StoredHistoryEntry } from '../storage/history/entry.js';
import { search } from '../storage/history/search.js';
import { askDaemon } from './daemon.js';
import { detailLines } from './history-text.js';
import type { CommandContext, SharedOptions } from './options.js';
import { requireSelf } from './party-command.js';
import { partyFolder } from './party-files.js';
import { printJson, printLine } from './ui.js';

export interface FoundRequest {
  readonly id: string;
  /** The history entry, if the request has finished and was looked up by an id prefix. */
  readonly ended?: StoredHistoryEntry | undefined;
  /**
   * Whether the daemon still has the request. It has all unfinished requests, and keeps a durable request for
   * some time after it has finished.
   */
  readonly isAtDaemon?: boolean;
}

/**
 * Finds the request whose id begins with `digits`. Throws `USAGE` unless there is exactly one. A full id is
 * returned without a lookup.
 */
export async function findRequest(
  digits: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<FoundRequest> {
  if (digits.length === 64) return { id: digits };
  // Ask the daemon first and the history second. In the other order, a request that finishes between the two
  // lookups would be missed by both.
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

/**
 * Returns the newest requests in the history whose ids begin with `digits`. Returns an empty list if the
 * history cannot be read. That happens to a user who may use the daemon's socket but may not read the state
 * folder.
 */
export async function endedRequests(
  digits: string,
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<StoredHistoryEntry[]> {
  const folder = partyFolder(options, requireSelf(options));
  const found: StoredHistoryEntry[] = [];
  try {
    for await (const entry of search({ id: digits }, { folder, signal, warn: () => {} }))
      if (found.push(entry) === MAX_IDS || entry.id === digits) break;
  } catch (error) {
    if (!(error instanceof MpcError && error.code === 'FILE')) throw error;
  }
  return found;
}

/** Prints a finished request in the same way as `history ID`. */
export function printEnded(entry: StoredHistoryEntry, { json }: SharedOptions): void {
  if (json) printJson({ event: 'history-entry', ...entry });
  else detailLines(entry).forEach(printLine);
}
