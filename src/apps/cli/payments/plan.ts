/** Says what a call of `pay` does with each of its payments, by its dry run. */

import { groupBy, groupsOf } from '../../../core/collections.js';
import { isSameTransfer, quotedId } from '../../../signer/api/payment-error.js';
import type { Payment } from '../../../signer/public-types/payment.js';
import { tallyOf, totalsOf } from '../../../treasury/ledger/totals.js';
import type { DryRun } from '../../../treasury/payment-file/checks.js';
import { batchText, contentOf, countOf, idsOf, totalLines } from './text.js';

export const plannedIn = ({ requests }: DryRun) => requests.flatMap(({ payments }) => payments);

/** Returns the waiting payments that are withdrawn, and that no payment of the call continues by its id. */
export function droppedIn(dryRun: DryRun): Payment[] {
  const ids = new Set(plannedIn(dryRun).map(({ id }) => id));
  return dryRun.earlier.filter(({ id, batch }) => batch === dryRun.replace && !ids.has(id));
}

/** Names the batches that the call retries or replaces, and the payments in which it differs from them. */
export function changeLines(dryRun: DryRun): string[] {
  const { earlier, replace } = dryRun;
  if (earlier.length === 0) return [];
  const before = new Map(earlier.map((payment) => [payment.id, payment]));
  return [
    ...groupsOf(earlier, ({ batch }) => batch).map((rows) =>
      rows[0]!.batch === replace
        ? `Replaces ${batchText(rows[0]!)}: all of it is withdrawn, and its approvals no longer count`
        : `Retries what has failed in ${batchText(rows[0]!)}: ${idsOf(rows)}`,
    ),
    ...plannedIn(dryRun).flatMap((payment) => {
      const old = before.get(payment.id);
      const text = `${quotedId(payment.id)}: ${contentOf(payment)}`;
      if (old === undefined) return `  added ${text}`;
      return isSameTransfer(old, payment) ? [] : [`  changed ${text}`, `    instead of ${contentOf(old)}`];
    }),
    ...droppedIn(dryRun).map((payment) => `  dropped ${quotedId(payment.id)}: ${contentOf(payment)}`),
  ];
}

/** Names the payments that were submitted before, in one line for each day and state. */
function knownLines(known: readonly Payment[]): string[] {
  if (known.length === 0) return [];
  const groups = groupBy(
    known.toSorted((a, b) => a.since.localeCompare(b.since)),
    ({ since, state }) => `submitted ${since.slice(0, 10)}, ${state}`,
  );
  return [
    `Already submitted, and not paid twice: ${countOf(known.length)} (${tallyOf(known)})`,
    ...Array.from(groups, ([title, payments]) => `  ${title}: ${idsOf(payments)}`),
  ];
}

/** Says which payments are new, with their totals, and what has become of the others. */
export function planLines(dryRun: DryRun): string[] {
  const { known, requests } = dryRun;
  const planned = plannedIn(dryRun);
  const cancelled = known.filter(({ state, cause }) => state === 'failed' && cause === 'cancelled');
  const continued = known.filter(({ state }) => state === 'waiting');
  const isAsked = requests.some(({ verdict }) => verdict.decision === 'waiting');
  return [
    ...knownLines(known.filter((each) => !cancelled.includes(each))),
    ...(cancelled.length === 0 ? [] : [`Left out, because cancelled by id: ${idsOf(cancelled)}`]),
    ...changeLines(dryRun),
    planned.length === 0
      ? 'Nothing is new'
      : `New: ${countOf(planned.length)}${isAsked ? ', for which approvers get 1 request' : ''}`,
    ...totalLines(totalsOf(planned)),
    ...(continued.length === 0 ? [] : [`Continued: ${countOf(continued.length)}, which still waited`]),
    ...totalLines(totalsOf(continued)),
  ];
}
