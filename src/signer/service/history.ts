/** Implements the commands for requests that have ended. */

import { MpcError } from '../../core/errors.js';
import type { CommandParams, CommandResult } from '../api/schemas.js';
import type { StoredHistoryEntry } from '../storage/history/entry.js';
import { filterOf } from '../storage/history/filter.js';
import { search } from '../storage/history/search.js';
import type { ServiceParts, User } from './parts.js';

const PAGE = 50;

export async function searchHistory(
  { context }: ServiceParts,
  { limit = PAGE, after, ...written }: CommandParams<'history'>,
  { signal }: User,
): Promise<CommandResult<'history'>> {
  const filter = filterOf(written, context.clock.now());
  const requests: StoredHistoryEntry[] = [];
  const warnings: string[] = [];
  let isOnPage = after === undefined;
  let more = false;
  await context.synced();
  const warn = (warning: string): void => void warnings.push(warning);
  for await (const entry of search(filter, { folder: context.store.folder, signal, warn })) {
    more = requests.length === limit;
    if (more) break;
    if (isOnPage) requests.push(entry);
    else isOnPage = entry.id === after;
  }
  if (!isOnPage)
    throw new MpcError('USAGE', 'after names no request that matches the filter', {
      hint: 'give the id of the last request on the previous page, with the same filter',
    });
  return { event: 'history', party: context.self, requests, more, warnings };
}

export function keptRequest(
  { context }: ServiceParts,
  { id }: CommandParams<'kept-request'>,
): CommandResult<'kept-request'> {
  const { self } = context;
  const kept = context.kept.get(id);
  if (kept === undefined)
    throw new MpcError('USAGE', `${self} does not keep the messages of that request`, {
      hint: 'a daemon keeps the requests that approvers have decided on, for as long as `keepMessages` says',
    });
  const { summary, note } = kept;
  const messages = kept.messages.map(({ title: _, ...each }) => ({
    ...each,
    path: each.path.length === 0 ? undefined : each.path.join('/'),
    message: Buffer.from(each.message).toString('base64'),
  }));
  return { event: 'kept-request', party: self, id, summary, note, messages };
}
