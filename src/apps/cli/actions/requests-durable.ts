/**
 * `ecdsa-mpc requests --lasting` and `requests cancel`: list, show and cancel the durable requests that this
 * party has submitted, including finished ones.
 */

import { MpcError } from '../../../core/errors.js';
import { folded, legible, quoted } from '../../../core/untrusted.js';
import type { DurableDescription } from '../../../signer/api/durable-schemas.js';
import type { CommandResult } from '../../../signer/api/schemas.js';
import type { RequestState } from '../../../signer/daemon/requests/states.js';
import { transactionLines } from '../../../signer/public-types/sent-transaction.js';
import { briefSummary } from '../brief.js';
import { askDaemon, fullRequestId } from '../daemon.js';
import { noteLines, requesterOf } from '../narrator.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

interface DurableListOptions extends SharedOptions {
  readonly key?: string;
}

interface CancelOptions extends SharedOptions {
  readonly reason?: string;
}

export async function listDurable(
  state: string | undefined,
  options: DurableListOptions,
  context: CommandContext,
): Promise<void> {
  const filter = { state: state?.toLowerCase() as RequestState | undefined, key: options.key };
  const requests: DurableDescription[] = [];
  let page: CommandResult<'lasting-requests'>;
  do {
    page = await askDaemon('lasting-requests', { ...filter, after: requests.at(-1)?.id }, options, context);
    requests.push(...page.requests);
  } while (page.more);
  if (options.json) return printJson({ ...page, requests });
  if (requests.length === 0) printLine('no requests');
  for (const request of await shortened(requests, options, context))
    durableLines(page.party, request).forEach(printLine);
}

export async function cancel(digits: string, options: CancelOptions, context: CommandContext): Promise<void> {
  const id = await fullRequestId(digits, options, context);
  const cancelled = await askDaemon('cancel', { id, reason: options.reason }, options, context);
  if (options.json) printJson(cancelled);
  else printLine(`cancelled ${id}`);
}

/**
 * Returns this party's durable request with the given id, whether or not it has finished. Returns undefined
 * if there is none.
 */
export async function findDurable(
  id: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<CommandResult<'request-state'> | undefined> {
  try {
    return await askDaemon('request-state', { id }, options, context);
  } catch (error) {
    if (error instanceof MpcError && error.code === 'USAGE') return undefined;
    throw error;
  }
}

export async function printDurable(
  found: CommandResult<'request-state'>,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const { id, party, result, error } = found;
  for (const request of await shortened([found], options, context))
    durableLines(party, request).forEach(printLine);
  if (error !== undefined)
    folded(legible(error.message, 1000), `  ${error.code}: `, '    > ').forEach(printLine);
  if (result !== undefined) printLine(`  for the result: ecdsa-mpc requests ${id} --wait --self ${party}`);
}

/**
 * Returns the requests with short summaries, which show key names instead of key ids. With `--verbose`, the
 * summaries are unchanged.
 */
async function shortened(
  requests: readonly DurableDescription[],
  options: SharedOptions,
  context: CommandContext,
): Promise<readonly DurableDescription[]> {
  if (options.verbose) return requests;
  const names = new Map<string | undefined, string | undefined>();
  // Fetch the key names. The daemon lists keys in pages, sorted by key id. Ask in the same order, so that one
  // page can supply the names for many requests.
  for (const { key } of requests.toSorted((a, b) => ((a.key ?? '') < (b.key ?? '') ? -1 : 1))) {
    if (key === undefined || names.has(key)) continue;
    // A page starts behind the id `after`. To include the wanted key, drop the last digit of its id: `ab1`
    // sorts before `ab12`.
    const { keys } = await askDaemon('keys', { after: key.slice(0, -1) }, options, context);
    names.set(key, undefined);
    for (const { keyId, name } of keys) names.set(keyId, name);
  }
  return requests.map((each) => ({
    ...each,
    summary: briefSummary(each.summary, each.key, names.get(each.key)),
  }));
}

function durableLines(from: string, request: DurableDescription): string[] {
  const { id, client, summary, idempotencyKey, state, since, ended, until } = request;
  return [
    id,
    `  ${requesterOf({ from, client })} ${ended === undefined ? 'asks' : 'has asked'} to ${summary}`,
    ...noteLines(request).flatMap((line) => folded(line, '', '    > ')),
    ...(idempotencyKey === undefined
      ? []
      : folded(quoted(idempotencyKey, 1000), '  idempotency key: ', '    > ')),
    ended === undefined ? `  ${state}, since ${since}` : `  ${state} at ${ended}, kept until ${until}`,
    ...(request.transaction ? transactionLines(request.transaction) : []).flatMap((line) =>
      folded(line, '  ', '    > ', 120),
    ),
  ];
}
