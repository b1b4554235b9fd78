/** Finds the transaction that blocks an account, for the outbox's alert. */
import { behindText } from '../../core/sent-transaction.js';
import type { TrackedTransaction } from './transaction-store.js';

interface StuckTransaction {
  readonly ordered: TrackedTransaction;
  /**
   * The transactions that are blocked by a nonce gap, which is a lower nonce for which the daemon has nothing
   * to send.
   */
  readonly afterGap: readonly TrackedTransaction[];
}

/**
 * Finds the transaction with the lowest nonce after a gap or, if there is no gap, the lowest nonce overall.
 * `unmined` must be sorted oldest first.
 */
export function lowestOf(unmined: readonly TrackedTransaction[]): StuckTransaction | undefined {
  // For each nonce consider only the newest transaction, because only that one is sent. If the alert named an
  // older one, speeding it up would undo its replacement.
  const newest = new Map(unmined.map((each) => [Number(each.head.nonce), each]));
  const sorted = [...newest].sort(([one], [other]) => one - other).map(([, each]) => each);
  const afterGap = sorted.filter(({ behind }) => behind !== undefined && behind.request === undefined);
  const ordered = afterGap[0] ?? sorted[0];
  return ordered && { ordered, afterGap };
}

/**
 * Describes why a transaction is stuck. `nodeFailure` is set if the node could not be queried, and gives the
 * reason.
 */
export function stuckText(
  { behind, head, nodeError }: TrackedTransaction,
  nodeFailure: string | undefined,
): string {
  if (nodeFailure !== undefined) return `is not known to be mined: ${nodeFailure}`;
  const advice = `send the same payment again with the nonce ${head.nonce} and higher fees`;
  if (behind !== undefined)
    return `${behindText(behind)}${nodeError === undefined ? '' : ` (error of the node: ${nodeError})`}`;
  if (nodeError === undefined) return `is not mined: ${advice}`;
  return `is not mined: the node answers "${nodeError}"; if the fees are the cause, ${advice}`;
}
