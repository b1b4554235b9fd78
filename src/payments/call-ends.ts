/** One call is one decision. This file says which of its other rows end when one of them has failed. */
import type { Explanation } from '../core/payment.js';
import type { Order } from '../daemon/claims/claim.js';
import type { Job, Jobs } from './jobs.js';
import { idText } from './parts.js';

export interface FailedRow extends Explanation {
  readonly order: Order;
  /** Whether other rows were approved together with it, and are signed. */
  readonly isBesideSigned?: boolean;
}

/** Before version 0.7, orders had no `call`, and only those of a file can be told apart. */
export const callOf = ({ call, file }: Order): string | undefined => call ?? file?.id;

/**
 * Ends the `rows` of a call that cannot go on without the `failed` one. A rejection ends them all. Rows that
 * need nobody were waiting for the approvers of the others, so they also end if no approval is coming.
 */
export function endWith(jobs: Jobs, failed: FailedRow, rows: readonly Job[]): void {
  const { order, cause, reason } = failed;
  if (cause !== 'rejected' && !order.asked) return;
  const open = rows.filter((job) => job.order.id !== order.id && job.state.is !== 'closing');
  const isOnlyThisRow = cause === 'cancelled' || cause === 'payee-removed';
  const goesOn = isOnlyThisRow && (failed.isBesideSigned || open.some((job) => job.order.asked));
  for (const job of open)
    if (cause === 'rejected')
      jobs.move(job, {
        is: 'cancelled',
        cause: 'file-rejected',
        reason: `it was submitted with ${idText(order.id)}, which has failed: ${reason}`,
      });
    else if (!job.order.asked && !goesOn)
      jobs.move(job, {
        is: 'cancelled',
        cause: 'withdrawn',
        reason: `it waited for the approval of ${idText(order.id)}, which has failed: ${reason}`,
      });
    // The file may have waited for funds or room that it no longer needs.
    else if (job.waitsSince !== undefined) jobs.tryAgain(job);
}

/**
 * Ends the `rows` of a repeated call that should have ended with its `failed` rows. Their leader may have
 * been lost before it could see to that. A row that was added later, and that people decide on, goes on.
 */
export function endRepeated(jobs: Jobs, failed: readonly FailedRow[], rows: readonly Job[]): void {
  for (const each of distinct(failed))
    endWith(
      jobs,
      each,
      rows.filter(
        ({ order }) => callOf(order) === callOf(each.order) || (each.cause === 'rejected' && !order.asked),
      ),
    );
}

/** Keeps one of the rows that have failed alike, so that a file of a thousand is gone through only once. */
export const distinct = <T extends FailedRow>(failed: readonly T[]): T[] => [
  ...new Map(
    failed.toReversed().map((each) => [`${callOf(each.order)} ${each.order.asked} ${each.cause}`, each]),
  ).values(),
];
