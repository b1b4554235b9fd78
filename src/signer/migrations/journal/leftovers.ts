/**
 * Ends the waiting payments that only the rules of versions 0.5 to 0.7 kept from being paid. There, a row
 * that needed nobody waited for the approval of the rest of its call, and ended if that failed. Calls that
 * shared a row were rejected and withdrawn together. Each holder gets a job that closes such a call by vote,
 * because its leader may be lost.
 */
import { groupBy } from '../../../core/collections.js';
import type { Claim } from './claims.js';
import type { Order } from './orders.js';

/** A payment whose end this party has not seen. The last three fields are those of its job, if it has one. */
export interface OpenRow {
  readonly name: string;
  readonly order: Order;
  readonly calls?: readonly string[] | undefined;
  readonly state?: string | undefined;
  readonly request?: string | undefined;
}

export const LEFT_OVER = {
  cause: 'withdrawn',
  reason: 'the upgrade has withdrawn it, because its file was not one batch with one decision: retry it',
  isCancelled: true,
} as const;

/** Only its job shows the call of a payment that 0.6 has got without a file. */
const callOf = ({ name, order, calls }: OpenRow): string => order.call ?? calls?.[0] ?? name;

const tiesOf = ({ order: { key, call, repeats = [], file }, calls = [] }: OpenRow): string[] =>
  [call, ...repeats, file?.id, ...(file?.continues ?? []), ...calls].flatMap((tie) =>
    tie === undefined ? [] : `${key} ${tie}`,
  );

/** Returns the calls that are tied to another one with open rows. */
function overlapping(rows: readonly OpenRow[]): string[] {
  const calls = new Map<string, Set<string>>();
  for (const row of rows)
    for (const tie of tiesOf(row)) calls.getOrInsertComputed(tie, () => new Set()).add(callOf(row));
  return [...calls.values()].flatMap((tied) => (tied.size > 1 ? [...tied] : []));
}

/** Whether one of the rows of a call needs nobody, and has waited for another. */
function holdsBack(rows: readonly OpenRow[]): boolean {
  const requests = [...new Set(rows.filter(({ order }) => order.asked).map(({ request }) => request))];
  const isPlanned = rows.every(({ state }) => state !== 'new');
  return rows.some(({ order, state, request }) => {
    if (order.asked) return false;
    if (requests.length === 0) return state === 'unsigned' && !isPlanned;
    // Version 0.6 also put such a row into the request of the others. A new plan asks about all of them.
    return order.sum === undefined || (request !== undefined && requests.some((each) => each !== request));
  });
}

/** Returns the names of the rows that must end. `unpaid` has the claims of all failed payments. */
export function leftoversOf(rows: readonly OpenRow[], unpaid: Iterable<Claim>): Set<string> {
  const ending = new Set(overlapping(rows));
  const unapproved = new Set<string | undefined>();
  for (const { order, accepted, isChosen } of unpaid) {
    const cause = isChosen && accepted?.binding.cause;
    if (cause && order.asked) unapproved.add(order.call);
    if (cause === 'rejected' || cause === 'file-rejected')
      for (const call of [order.call ?? [], order.repeats ?? []].flat()) ending.add(call);
  }
  const ended = [...groupBy(rows, callOf)].filter(
    ([call, alike]) =>
      ending.has(call) ||
      holdsBack(alike) ||
      (unapproved.has(call) && alike.some(({ order }) => !order.asked)),
  );
  return new Set(ended.flatMap(([, alike]) => alike.map(({ name }) => name)));
}
