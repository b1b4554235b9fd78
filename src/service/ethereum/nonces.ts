/**
 * Chooses and checks the transaction nonces of an Ethereum account. A new transaction gets the lowest nonce
 * that is free both at the chain's node and among the daemon's own transactions in progress.
 */
import { anyOf } from '../../core/abort-signal.js';
import type { Clock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { type ChainNode, isKnownTo } from './chain-node.js';
import { holdsNonce, isOpen, type TrackedTransaction, type TransactionHead } from './transaction-store.js';

/**
 * After `eth_signTransaction`, the client sends the signed transaction, and the daemon does not. Such a
 * transaction keeps its nonce reserved for this long, so that it has time to reach the node. Afterwards, the
 * nonce stays reserved only if the node knows the transaction.
 */
const PROPAGATION_MILLIS = 10_000;
/**
 * How long a new transaction waits at most for an earlier one to be signed or refused (see
 * {@link giveHeadStart}). That is enough for automatic approval, but is not meant to be enough for human
 * approvers.
 */
export const HEAD_START_MILLIS = 2_000;

/**
 * Returns the lowest free nonce that is at least `pending`. `pending` is the account's transaction count at
 * the node, including transactions that are not mined yet. `withNonce` returns the transactions with a given
 * nonce that the daemon tracks for the account, and `isReserved` says whether a payment has it.
 */
export async function freeNonce(
  node: ChainNode,
  pending: bigint,
  withNonce: (nonce: bigint) => readonly TrackedTransaction[],
  isReserved: (nonce: bigint) => boolean,
  clock: Clock,
): Promise<bigint> {
  const isTaken = async (nonce: bigint): Promise<boolean> => {
    if (isReserved(nonce)) return true;
    for (const each of withNonce(nonce)) {
      const { head } = each;
      if (holdsNonce(each)) return true;
      if (head.hash === undefined || head.state === 'refused' || head.state === 'withdrawn') continue;
      if (clock.now().getTime() < head.ended! + PROPAGATION_MILLIS || (await isKnownTo(node, head.hash)))
        return true;
    }
    return false;
  };
  let nonce = pending;
  while (await isTaken(nonce)) nonce += 1n;
  return nonce;
}

/** Whether the transaction keeps other parties' payments off its nonce. A payment has a claim for that. */
export function excludesPayments(tracked: TrackedTransaction): boolean {
  const { sends, stopped, paymentId } = tracked.head;
  return sends && !stopped && paymentId === undefined && holdsNonce(tracked);
}

/**
 * Throws `USAGE` if `nonce` is below `next`, the account's next nonce on the chain. Such a transaction can
 * never be mined, so approvers should not be asked about it.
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
 * Checks a new transaction whose nonce the client chose. `rivals` are the earlier transactions with the same
 * nonce. One of them may still reserve the nonce (`holder`). If `holder` makes a different payment, the new
 * transaction would replace it. Throws `USAGE` if that looks like an accident:
 *
 * - `holder` belongs to another client, or
 * - the new transaction repeats the payment of a rival, and so is probably just a retry.
 *
 * It always throws if a payment with an id has the nonce, at any party (`isOfPayment`). If both paid the same
 * amount to one recipient, each caller would take the one transfer for its own.
 *
 * A cancellation (a transfer of 0 to the account itself) needs no check.
 */
export function checkReplacement(
  { owner, payment }: Pick<TransactionHead, 'owner' | 'payment'>,
  nonce: bigint,
  rivals: readonly TrackedTransaction[],
  isOfPayment: boolean,
): void {
  // A refused or replaced transaction cannot be `holder`. Suppose that A and the later B have the same nonce,
  // and A is mined, which replaces B. A chain reorganisation then puts A back into the mempool. If B counted
  // as `holder`, a retry of B would be allowed, and could replace A.
  const hasLost = ({ state }: TransactionHead): boolean => state === 'refused' || state === 'replaced';
  const holders = rivals.filter((each) => holdsNonce(each) && !each.head.stopped && !hasLost(each.head));
  const holder = holders.at(-1);
  const isOther = holder !== undefined && holder.head.payment !== payment;
  const isRetry = rivals.some((each) => each.head.payment === payment);
  if (isOfPayment || (isOther && (isRetry || holder.head.owner !== owner)))
    throw new MpcError('USAGE', `another payment has the nonce ${nonce}, and this one would replace it`, {
      hint: 'wait until the chain has used that nonce, and look at that transaction before you pay with another nonce',
    });
}

/**
 * Waits briefly until the account's oldest unfinished transaction has a result, such as a signature or a
 * refusal. Call this function before choosing the nonce of a new transaction.
 *
 * Without the wait, two transactions could get the nonces 5 and 6. If the approval rules then refused the
 * first and allowed the second, the second would be stuck behind the unused nonce 5.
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
