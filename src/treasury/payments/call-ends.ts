/** One call is one decision. This file says which of its other rows end when one of them has failed. */
import { groupsOf } from '../../core/collections.js';
import type { Order } from '../../signer/daemon/extension/claim.js';
import type { Explanation } from '../../signer/public-types/payment.js';
import type { Job, Jobs } from './jobs.js';
import { idText } from './parts.js';

export interface FailedRow extends Explanation {
  readonly order: Order;
  /** Whether other rows were approved together with it, and are signed. */
  readonly isBesideSigned?: boolean;
}

/** Says why a row fails together with the `rejected` row of its call. */
export const rejectedWith = (rejected: Order, reason: string): Explanation => ({
  cause: 'file-rejected',
  reason: `it was submitted with ${idText(rejected.id)}, which has failed: ${reason}`,
});

/**
 * Adds the rows that were first submitted with an asked one of `rows`. If a corrected file is rejected, the
 * rest of its first version would otherwise need less of the funds, and be paid alone.
 */
function withFirstCalls(jobs: Jobs, rows: readonly Job[]): Job[] {
  const asked = rows.filter(({ order }) => order.asked);
  const others = groupsOf(asked, ({ order }) => order.call ?? '').flatMap(([job]) =>
    jobs.ofAllCalls(job!).filter(({ order }) => order.call === job!.order.call),
  );
  return [...new Set([...rows, ...others])];
}

/**
 * Ends the `rows` of a call that cannot go on without the `failed` one. After a rejection, all rows end.
 * After any other failure of an asked row, the rows that need nobody end, because they were waiting for its
 * approval. They go on only if that one row was cancelled or has lost its payee, and the call has another
 * asked row.
 */
export function endWith(jobs: Jobs, failed: FailedRow, rows: readonly Job[]): void {
  const { order, cause, reason } = failed;
  if (cause !== 'rejected' && !order.asked) return;
  const open = (cause === 'rejected' ? withFirstCalls(jobs, rows) : rows).filter(
    (job) => job.order.id !== order.id && job.state.is !== 'closing',
  );
  // A row can have failed with a rejected call of another party, which knows nothing of the row's first call.
  const isRejected = (job: Job): boolean =>
    cause === 'rejected' || (cause === 'file-rejected' && job.order.call === order.call);
  const isOnlyThisRow = cause === 'cancelled' || cause === 'payee-removed';
  const goesOn = isOnlyThisRow && (failed.isBesideSigned || open.some((job) => job.order.asked));
  for (const job of open)
    if (isRejected(job)) jobs.move(job, { is: 'cancelled', ...rejectedWith(order, reason) });
    else if (!job.order.asked && !goesOn)
      jobs.move(job, {
        is: 'cancelled',
        cause: 'withdrawn',
        reason: `it waited for the approval of ${idText(order.id)}, which has failed: ${reason}`,
      });
    // A row that goes on is tried again at once, because its file now needs less of the funds and limits.
    else if (job.waitsSince !== undefined) jobs.tryAgain(job);
}

/**
 * Ends the `rows` of a repeated call that should have ended with its `failed` rows. Their leader may have
 * been lost before it could end them. A row that a later call has added ends only after a rejection, and only
 * if people are not asked about it.
 */
export function endRepeated(jobs: Jobs, failed: readonly FailedRow[], rows: readonly Job[]): void {
  for (const each of distinct(failed))
    endWith(
      jobs,
      each,
      rows.filter(
        ({ order }) => order.call === each.order.call || (each.cause === 'rejected' && !order.asked),
      ),
    );
}

/**
 * Keeps one failed row for each call, value of `asked` and cause. Each costs a pass over its call, which may
 * have a thousand rows.
 */
export const distinct = <T extends FailedRow>(failed: readonly T[]): T[] => [
  ...new Map(
    failed.toReversed().map((each) => [`${each.order.call} ${each.order.asked} ${each.cause}`, each]),
  ).values(),
];
