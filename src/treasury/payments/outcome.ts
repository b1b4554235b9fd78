/**
 * Decides the outcome of a payment, from the transaction that has used its nonce or from what peers report.
 * Any transaction can make it fail, but only one that was signed for it can pay it.
 */

import { memoized } from '../../core/memoized.js';
import {
  cancellationOf,
  contentOf,
  isEventOf,
  isSameContent,
  type TransactionContent,
} from '../../policy/content/ethereum/transfer.js';
import { transactionHash } from '../../policy/content/ethereum/unsigned.js';
import { type Binding, closingOf, type NonceBinding, type Order } from '../../signer/extension/claim.js';
import type { Explanation } from '../../signer/extension/shared/payments.js';
import type { Mined, Report } from '../claims/progress.js';
import { majorityOf } from '../claims/votes.js';
import { feeOf, type Receipt } from '../ethereum/chain-queries.js';
import { idText } from './parts.js';

/** Returns the hashes of the transactions that are on record for a payment, the latest first. */
export const hashesOf = memoized(async ({ transaction, earlier }: NonceBinding) => [
  await transactionHash(transaction),
  ...earlier.toReversed(),
]);

export const UNLISTED: Explanation = {
  cause: 'equal-transaction',
  reason:
    'an equal transaction that is not on record for this payment has used its nonce: if that was meant as a second payment, the recipient has got the amount only once',
};

/** Whether this party has found an equal transaction, and could not tell that it is the payment's own. */
export const isUnlisted = (mined: Mined | undefined): boolean =>
  mined?.cause === UNLISTED.cause && mined.state !== 'paid' && !mined.isReported;

/** Returns the outcome that the receipt gives once its block is final. */
export async function outcomeOf(
  order: Order,
  binding: NonceBinding,
  receipt: Receipt,
  content: TransactionContent,
): Promise<Mined> {
  const { hash, blockNumber: block, blockHash } = receipt;
  const fee = feeOf(receipt)?.toString();
  const { twin } = binding;
  const isListed = (await hashesOf(binding)).includes(hash);
  const unlisted: Problem | undefined = isListed ? undefined : { state: 'undecided', ...UNLISTED };
  const problem = problemOf(order, receipt, content) ?? doubtAbout(twin) ?? unlisted;
  // The ledger would otherwise charge the payment with what another transaction has cost.
  const isForeign = problem?.cause === UNLISTED.cause || problem?.cause === 'displaced';
  const { state = 'paid', cause, reason } = problem ?? {};
  return { state, cause, reason, hash, block, blockHash, fee: isForeign ? undefined : fee };
}

/**
 * Returns the outcome of a payment that has no transaction. `failed` makes a caller pay again. The loser of a
 * race keeps its cause, by which its call knows to take the answer from the winner.
 */
export const closedOutcomeOf = (binding: Exclude<Binding, NonceBinding>): Problem =>
  binding.mayBePaid && binding.cause !== 'overlap'
    ? {
        state: 'undecided',
        cause: 'lost-ids',
        reason: `${binding.closed}, but it may have been paid before payment ids were lost`,
      }
    : { state: 'failed', ...closingOf(binding)! };

/** Until the block is final, the chain could undo it and make the payment after all. */
export const provisional = (mined: Mined): Mined =>
  mined.state === 'paid'
    ? mined
    : { ...mined, state: 'sent', reason: `${mined.reason}; that counts once block ${mined.block} is final` };

/** Returns the outcome that as many peers report as are a majority of the holders. One is never enough. */
export function confirmedIn(reports: readonly Report[], holders: readonly unknown[]): Mined | undefined {
  const needed = Math.max(2, majorityOf(holders));
  return reports.find((one) => reports.filter((other) => agree(one, other)).length >= needed)?.outcome;
}

/**
 * Returns what a party whose node cannot tell makes of its peers' reports. `failed` makes a caller pay again,
 * so it must be confirmed. Any other outcome needs only one peer whom nobody contradicts.
 */
export function outcomeFrom(reports: readonly Report[], holders: readonly unknown[]): Mined | undefined {
  const [first] = reports;
  if (first === undefined) return undefined;
  const isEnough = first.outcome.state !== 'failed' && reports.every((other) => agree(first, other));
  const taken = confirmedIn(reports, holders) ?? (isEnough ? first.outcome : undefined);
  if (taken !== undefined) return { ...taken, final: true, isReported: true };
  const said = reports.map(({ party, outcome }) => `${party} reports it as ${outcome.state}`).join(', and ');
  const reason = `${said}, which this party's node cannot confirm: look at the chain before you pay again`;
  return {
    state: 'undecided',
    cause: 'unconfirmed',
    reason,
    hash: first.outcome.hash,
    block: first.outcome.block,
    isReported: true,
  };
}

const agree = ({ outcome: a }: Report, { outcome: b }: Report): boolean =>
  a.state === b.state && a.hash === b.hash && a.block === b.block;

type Problem = Pick<Mined, 'state'> & Explanation;

function doubtAbout(twin: string | undefined): Problem | undefined {
  if (twin === undefined) return undefined;
  return {
    state: 'undecided',
    cause: 'equal-payment',
    reason: `it has shared its nonce with the equal payment ${idText(twin)}, and the recipient has got the amount only once: repeat one of the two under a new id`,
  };
}

function problemOf(order: Order, receipt: Receipt, content: TransactionContent): Problem | undefined {
  if (!isSameContent(content, contentOf(order))) {
    const isCancellation = isSameContent(content, cancellationOf(order.from));
    return isCancellation
      ? { state: 'failed', cause: 'cancelled', reason: 'it was cancelled' }
      : { state: 'failed', cause: 'displaced', reason: 'another transaction has used its nonce' };
  }
  if (receipt.status !== 1)
    return { state: 'failed', cause: 'reverted', reason: 'its transaction has reverted' };
  if (order.token === undefined || receipt.logs?.some((log) => isEventOf(order, log))) return undefined;
  return {
    state: 'undecided',
    cause: 'no-transfer',
    reason:
      "its transaction has succeeded, but the token reports no transfer of this amount: check the recipient's balance",
  };
}
