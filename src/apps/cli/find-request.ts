/**
 * Finds a request by the first digits of its id, for commands that only read requests. There are two places
 * to search:
 *
 * - The daemon has all unfinished requests, and some durable requests that have finished.
 * - The history in the state folder has the finished requests.
 */

import { MpcError } from '../../core/errors.js';
import { MAX_IDS } from '../../signer/api/waiting-schemas.js';
import { severalRequests } from '../../signer/service/several-requests.js';
import type { StoredHistoryEntry } from '../../signer/storage/history/entry.js';
import { search } from '../../signer/storage/history/search.js';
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
 * Finds the request whose id begins with `digits`. Throws `USAGE` if no request matches, or if several do. If
 * `digits` is a full id, it is returned without checking that the request exists.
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
 * Searches the history for requests whose ids begin with `digits`, and returns at most the newest `MAX_IDS`
 * of them. Does not throw if the history cannot be read, because a user may have access to the daemon's
 * socket but not to the state folder.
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
