/** Chooses the nonces of an account: the lowest that neither the node nor a transaction under way has. */
import { anyOf } from '../../core/abort-signal.js';
import type { Clock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { type ChainNode, isKnownTo } from './chain-node.js';
import { type Head, holdsNonce, isOpen, type OrderedTransaction } from './transaction-store.js';

/** For so long a transaction outside the outbox holds its nonce although the node does not know it. */
const SPREADING_MILLIS = 10_000;
/** Rules decide within this time. People take longer, and get the further transactions of the account meanwhile. */
export const HEAD_START_MILLIS = 2_000;

/** The lowest free nonce from `pending` on, which is the node's count. `withNonce` gives the transactions of the account. */
export async function freeNonce(
  node: ChainNode,
  pending: bigint,
  withNonce: (nonce: bigint) => readonly OrderedTransaction[],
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

/** Throws `USAGE` for a nonce that the chain has used: nobody is to be asked in vain. */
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
 * Checks a transaction whose client has given the nonce of `rivals`. Throws `USAGE` if it would replace a payment by
 * accident: one of another client, or one that has its nonce when it is retried.
 */
export function checkReplacement(
  { owner, payment }: Pick<Head, 'owner' | 'payment'>,
  isCancellation: boolean,
  rivals: readonly OrderedTransaction[],
): void {
  const holders = rivals.filter((each) => holdsNonce(each) && !each.head.stopped);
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

/** Lets rules decide on one transaction after the other. So a refusal by rules leaves no gap below a signed transaction. */
export async function giveHeadStart(
  all: readonly OrderedTransaction[],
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
