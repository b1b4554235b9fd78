/**
 * The daemon can withdraw a client's request and replace it with a new request, the successor. It does so to
 * move an Ethereum transaction to another nonce: see `ethereum/transactions.ts`. Callers know only the id of
 * the first request, so a cancellation must also reach each successor.
 */
import { asMpcError, MpcError } from '../core/errors.js';
import { accountOf, holdsNonce, isOpen, isPending, transactionsOf } from './ethereum/transaction-store.js';
import type { PublicParts } from './parts.js';

type SuccessorParts = Pick<PublicParts, 'context' | 'daemon'>;

/** The idempotency key of the request that replaces the request `id`. */
export const successorIdempotencyKey = (id: string): string => `in-place-of-${id}`;

/** Returns the id of the request that has replaced the request `id`, if there is one. */
export function successorOf({ daemon: { durable } }: SuccessorParts, id: string): string | undefined {
  const owner = durable.entry(id)?.owner;
  return owner === undefined
    ? undefined
    : durable.repeated(owner, { idempotencyKey: successorIdempotencyKey(id) })?.id;
}

/**
 * Takes the lock that is needed to cancel or replace a client's durable request. A replacement first
 * withdraws the request, and then creates the successor. Without the lock, a cancellation between those two
 * steps would miss the successor.
 */
export const lockForEnding = (
  { context, daemon }: SuccessorParts,
  owner: string,
  id: string,
): Promise<Disposable> => daemon.durable.turnOf(owner, { order: `end ${id}` }, context.signal);

/**
 * Cancels the request `id` and its successors. Throws `USAGE` if one of them is unknown, or can no longer be
 * cancelled.
 */
export async function cancelWithSuccessors(
  parts: SuccessorParts,
  id: string,
  reason: string | undefined,
): Promise<void> {
  const { durable } = parts.daemon;
  const owner = durable.entry(id)?.owner;
  using _turn = owner === undefined ? undefined : await lockForEnding(parts, owner, id);
  await durable.cancel(id, reason).catch((cause: unknown) => stopSending(parts, id, asMpcError(cause)));
  const next = successorOf(parts, id);
  if (next !== undefined) await cancelWithSuccessors(parts, next, reason);
}

/**
 * Handles a cancellation that came too late to prevent the signature. If the daemon was going to send the
 * signed transaction to an Ethereum node, this function stops the sending.
 *
 * Returns normally if the transaction has never left this daemon, because the cancellation has then had its
 * effect. Throws in all other cases.
 */
function stopSending({ context, daemon }: SuccessorParts, id: string, tooLate: MpcError): void {
  const store = transactionsOf(context);
  const transaction = store.ofRequest(id);
  if (tooLate.code !== 'USAGE' || !transaction?.head.sends) throw tooLate;
  if (isOpen(transaction) || isPending(transaction)) store.stop(transaction);
  const { state, hash, nonce, offered } = transaction.head;
  // `offered` is true if the signed transaction may have been sent to a node.
  if (state === 'withdrawn' || (!offered && daemon.durable.entry(id)?.state === 'done')) return;
  if (state === undefined && isOpen(transaction))
    throw new MpcError('USAGE', `${tooLate.message}; the daemon will not send the transaction`, tooLate);
  if (!isPending(transaction)) throw tooLate;
  const isShared = store
    .withNonce(accountOf(transaction.head), BigInt(nonce))
    .some((each) => holdsNonce(each) && !each.head.stopped);
  throw new MpcError(
    'USAGE',
    `the cancellation is too late: the daemon no longer sends the transaction ${hash}, but a node may have it`,
    {
      hint: isShared
        ? `another request has the nonce ${nonce}, too: wait until the chain has taken one of the two`
        : `to keep it from being mined, send 0 to the account itself with the nonce ${nonce} and higher fees`,
    },
  );
}
