/** Finds the transaction that blocks an account, for the outbox's alert. */
import { behindText } from '../../core/sent-transaction.js';
import type { OrderedTransaction } from './transaction-store.js';

interface Stuck {
  readonly ordered: OrderedTransaction;
  /** The transactions that wait for a nonce which the daemon is not sending. */
  readonly afterGap: readonly OrderedTransaction[];
}

/** The lowest transaction after a gap, or else the lowest of all. `unmined` has the oldest first. */
export function lowestOf(unmined: readonly OrderedTransaction[]): Stuck | undefined {
  // Of several with one nonce only the newest is sent. Speeding up an older one would undo its replacement.
  const newest = new Map(unmined.map((each) => [Number(each.head.nonce), each]));
  const sorted = [...newest].sort(([one], [other]) => one - other).map(([, each]) => each);
  const afterGap = sorted.filter(({ behind }) => behind !== undefined && behind.request === undefined);
  const ordered = afterGap[0] ?? sorted[0];
  return ordered && { ordered, afterGap };
}

/** What is wrong with a stuck transaction. `nodeFailure` is why the node could not be asked. */
export function stuckText(
  { behind, head, nodeError }: OrderedTransaction,
  nodeFailure: string | undefined,
): string {
  if (nodeFailure !== undefined) return `is not known to be mined: ${nodeFailure}`;
  const advice = `send the same payment again with the nonce ${head.nonce} and higher fees`;
  if (behind !== undefined)
    return `${behindText(behind)}${nodeError === undefined ? '' : ` (error of the node: ${nodeError})`}`;
  if (nodeError === undefined) return `is not mined: ${advice}`;
  return `is not mined: the node answers "${nodeError}"; if the fees are the cause, ${advice}`;
}
