/**
 * Asks this party's node what has become of a payment's nonce. The transaction that has used the nonce
 * decides, whoever has signed it.
 */
import { z } from 'zod';
import {
  contentOf,
  isEventOf,
  isSameContent,
  type TransactionContent,
} from '../content/ethereum/transfer.js';
import { transactionHash } from '../content/ethereum/unsigned.js';
import type { NonceBinding, Order } from '../daemon/claims/claim.js';
import type { Mined } from '../daemon/claims/progress.js';
import type { ChainNode } from '../service/ethereum/chain-node.js';
import {
  findTransactionWithNonce,
  isInFinalBlock,
  type Receipt,
  receiptOf,
  transactionCountOf,
  unlessRefused,
} from '../service/ethereum/chain-queries.js';
import { idText } from './parts.js';

const hex = z.string().toLowerCase();
const quantity = z
  .string()
  .regex(/^0x[0-9a-f]{1,64}$/i)
  .transform(BigInt);
const transactionSchema = z.object({
  from: hex,
  nonce: quantity,
  to: hex.nullish(),
  value: quantity,
  input: hex,
});

const UNLISTED =
  'an equal transaction that is not on record for this payment has used its nonce: if that was meant as a second payment, the recipient has got the amount only once';

export interface ReadOptions {
  /** The hash of a transaction that is known to make the payment. It need not be fetched. */
  readonly original: string | undefined;
  /** Whether to find out if the block of a paid payment is final. */
  readonly asksFinal: boolean;
  /** A receipt that the node has just given. */
  readonly fresh?: Receipt | undefined;
}

/**
 * Returns the account's next nonce if no transaction has used the payment's, and `unknown` if the node cannot
 * say which has.
 */
export async function readMined(
  node: ChainNode,
  order: Order,
  { nonce, transaction, earlier, twin }: NonceBinding,
  { original, asksFinal, fresh }: ReadOptions,
): Promise<Mined | number | 'unknown'> {
  const withContent = async (receipt: Receipt | undefined): Promise<Found | undefined> => {
    if (receipt === undefined) return undefined;
    if (receipt.hash === original) return { receipt, content: contentOf(order) };
    const { data } = transactionSchema.safeParse(
      await unlessRefused(node.call('eth_getTransactionByHash', receipt.hash)),
    );
    // The hashes come from peers, so check that this is the account's transaction with the nonce.
    if (data?.from !== order.from || data.nonce !== BigInt(nonce)) return undefined;
    return { receipt, content: { to: data.to ?? '', value: data.value, data: data.input } };
  };
  const listed = [await transactionHash(transaction), ...earlier.toReversed()];
  let found = await withContent(fresh ?? (await receiptOf(node, listed)));
  if (found === undefined) {
    const next = Number(await transactionCountOf(node, order.from, 'latest'));
    if (next <= nonce) return next;
    found = await withContent(
      await receiptOf(node, [await findTransactionWithNonce(node, order.from, BigInt(nonce))]),
    );
  }
  if (found === undefined) return 'unknown';
  const isFinal = asksFinal && (await isInFinalBlock(node, found.receipt));
  const mined = minedOf(found, problemOf(order, found) ?? doubtAbout(twin), isFinal);
  return mined.state === 'paid' && !listed.includes(mined.hash) ? { ...mined, reason: UNLISTED } : mined;
}

interface Found {
  readonly receipt: Receipt;
  readonly content: TransactionContent;
}

type Problem = Pick<Mined, 'state' | 'reason'>;

function minedOf(found: Found, problem: Problem | undefined, isFinal: boolean): Mined {
  const { hash, blockNumber: block, gasUsed, effectiveGasPrice: price, l1Fee = 0n } = found.receipt;
  const fee = gasUsed === undefined || price === undefined ? undefined : String(gasUsed * price + l1Fee);
  const mined = { hash, block, fee, final: isFinal || undefined };
  if (problem === undefined) return { state: 'paid', ...mined };
  const { state, reason } = problem;
  // Until the block is final, the chain could undo it and make the payment after all.
  return isFinal
    ? { state, reason, ...mined }
    : { state: 'sent', reason: `${reason}; that counts once block ${block} is final`, ...mined };
}

function doubtAbout(twin: string | undefined): Problem | undefined {
  if (twin === undefined) return undefined;
  return {
    state: 'undecided',
    reason: `it has shared its nonce with the equal payment ${idText(twin)}, and the recipient has got the amount only once: repeat one of the two under a new id`,
  };
}

function problemOf(order: Order, { receipt, content }: Found): Problem | undefined {
  if (!isSameContent(content, contentOf(order))) {
    const isCancellation = isSameContent(content, { to: order.from, value: 0n, data: '0x' });
    return {
      state: 'failed',
      reason: isCancellation ? 'it was cancelled' : 'another transaction has used its nonce',
    };
  }
  if (receipt.status !== 1) return { state: 'failed', reason: 'its transaction has reverted' };
  if (order.token === undefined || receipt.logs?.some((log) => isEventOf(order, log))) return undefined;
  return {
    state: 'undecided',
    reason:
      "its transaction has succeeded, but the token reports no transfer of this amount: check the recipient's balance",
  };
}
