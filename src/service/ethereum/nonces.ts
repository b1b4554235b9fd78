/**
 * Chooses and checks the nonces of an account. A new transaction gets the lowest nonce that is used neither
 * at the node nor by a transaction in progress.
 */
import { anyOf } from '../../core/abort-signal.js';
import type { Clock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { type ChainNode, isKnownTo } from './chain-node.js';
import { holdsNonce, isOpen, type TrackedTransaction, type TransactionHead } from './transaction-store.js';

/**
 * How long a signed transaction that is not in the outbox keeps its nonce reserved even though the node does
 * not know it. This gives the transaction time to reach the node.
 */
const SPREADING_MILLIS = 10_000;
/**
 * How long a transaction can make the account's later transactions wait. Automatic rules decide within this
 * time. Approvers take longer, so later transactions are then submitted without waiting for the decision.
 */
export const HEAD_START_MILLIS = 2_000;

/**
 * Returns the lowest free nonce, starting at `pending`, the node's pending transaction count. `withNonce`
 * returns the account's transactions that have a given nonce.
 */
export async function freeNonce(
  node: ChainNode,
  pending: bigint,
  withNonce: (nonce: bigint) => readonly TrackedTransaction[],
  clock: Clock,
): Promise<bigint> {
  const isTaken = async (nonce: bigint): Promise<boolean> => {
    for (const each of withNonce(nonce)) {
      const { head } = each;
      if (holdsNonce(each)) return true;
      if (head.hash === undefined || head.state === 'refused' || head.state === 'withdrawn') continue;
      if (clock.now().getTime() < head.ended! + SPREADING_MILLIS || (await isKnownTo(node, head.hash)))
        return true;
    }
    return false;
  };
  let nonce = pending;
  while (await isTaken(nonce)) nonce += 1n;
  return nonce;
}

/**
 * Throws `USAGE` if the chain has already used the nonce, so that approvers are not asked about a transaction
 * that can never be mined.
 */
export function checkUnused(nonce: bigint, next: bigint): void {
  if (nonce < next)
    throw new MpcError(
      'USAGE',
      `nonce too low: the account has used ${nonce}, and its next nonce is ${next}`,
      {
        hint: 'look at the chain for the transaction with that nonce before you pay again',
      },
    );
}

/**
 * Checks a transaction whose client chose a nonce that the `rivals` already have. Throws `USAGE` if it would
 * replace a different payment by accident. That is the case if the other payment belongs to another client,
 * or if this transaction is a retry and the other payment has taken its nonce since. Cancellations are always
 * allowed.
 */
export function checkReplacement(
  { owner, payment }: Pick<TransactionHead, 'owner' | 'payment'>,
  isCancellation: boolean,
  rivals: readonly TrackedTransaction[],
): void {
  // A transaction that has lost the nonce to another one is not its holder. If a reorganisation frees the
  // nonce again, the winner is back in the mempool, and a retry of the loser must not replace it.
  const hasLost = ({ state }: TransactionHead): boolean => state === 'refused' || state === 'replaced';
  const holders = rivals.filter((each) => holdsNonce(each) && !each.head.stopped && !hasLost(each.head));
  const holder = holders.at(-1);
  if (holder === undefined || holder.head.payment === payment) return;
  const isRetry = rivals.some((each) => each.head.payment === payment);
  if (!isCancellation && (isRetry || holder.head.owner !== owner))
    throw new MpcError(
      'USAGE',
      `another payment has the nonce ${holder.head.nonce}, and this one would replace it`,
      {
        hint: 'wait until the chain has used that nonce, and look at that transaction before you pay with another nonce',
      },
    );
}

/**
 * Waits briefly for the account's oldest open transaction to end, so that automatic rules decide on one
 * transaction at a time. A denial by the rules then leaves no nonce gap below a signed transaction.
 */
export async function giveHeadStart(
  all: readonly TrackedTransaction[],
  clock: Clock,
  ending: AbortSignal,
): Promise<void> {
  const oldest = all.find(isOpen);
  if (oldest === undefined) return;
  const left = Math.min(oldest.head.since + HEAD_START_MILLIS - clock.now().getTime(), HEAD_START_MILLIS);
  if (left <= 0) return;
  using patience = anyOf(ending);
  using _timer = clock.after(left, () => patience.abort(new MpcError('TIMEOUT', 'the head start is over')));
  await oldest.news.until(() => !isOpen(oldest), patience.signal).catch(() => {});
}
