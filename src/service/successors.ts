/**
 * The daemon can withdraw a client's request and replace it with a new one, its successor: see
 * `ethereum/transactions.ts`. Callers know only the id of the first request, so a cancellation must also
 * reach each successor.
 */
import { asMpcError, MpcError } from '../core/errors.js';
import { accountOf, holdsNonce, isOpen, isPending, transactionsOf } from './ethereum/transaction-store.js';
import type { PublicParts } from './parts.js';

type SuccessorParts = Pick<PublicParts, 'context' | 'daemon'>;

/** The idempotency key of the request that replaces the request `id`. */
export const successorKey = (id: string): string => `in-place-of-${id}`;

/** Returns the id of the request that has replaced the request `id`, if there is one. */
export function successorOf({ daemon: { durable } }: SuccessorParts, id: string): string | undefined {
  const owner = durable.entry(id)?.owner;
  return owner === undefined ? undefined : durable.repeated(owner, { idempotencyKey: successorKey(id) })?.id;
}

/**
 * Takes the lock for cancelling or replacing a client's durable request. Without the lock, a cancellation
 * could arrive after the request is withdrawn but before its successor exists, and would be lost.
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
 * Handles a cancellation that came too late to stop the signature: stops the daemon from sending the
 * transaction. Returns normally only if the signed transaction has never left this daemon, and throws
 * otherwise.
 */
function stopSending({ context, daemon }: SuccessorParts, id: string, tooLate: MpcError): void {
  const store = transactionsOf(context);
  const ordered = store.ofRequest(id);
  if (tooLate.code !== 'USAGE' || !ordered?.head.sends) throw tooLate;
  if (isOpen(ordered) || isPending(ordered)) store.stop(ordered);
  const { state, hash, nonce, offered } = ordered.head;
  if (state === 'withdrawn' || (!offered && daemon.durable.entry(id)?.state === 'done')) return;
  if (state === undefined && isOpen(ordered))
    throw new MpcError('USAGE', `${tooLate.message}; the daemon will not send the transaction`, tooLate);
  if (!isPending(ordered)) throw tooLate;
  const isShared = store
    .withNonce(accountOf(ordered.head), BigInt(nonce))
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
