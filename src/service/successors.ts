/**
 * The daemon may withdraw a client's request, and ask again in its place: see ethereum/transactions.ts. Users still have the first
 * id, so a cancellation goes on to each successor.
 */
import { asMpcError, MpcError } from '../core/errors.js';
import { accountOf, holdsNonce, isOpen, isPending, transactionsOf } from './ethereum/transaction-store.js';
import type { PublicParts } from './parts.js';

type Parts = Pick<PublicParts, 'context' | 'daemon'>;

/** The idempotency key of the request that takes the place of the request `id`. */
export const successorKey = (id: string): string => `in-place-of-${id}`;

/** The id of the request that has taken the place of the request `id`. */
export function successorOf({ daemon: { lasting } }: Parts, id: string): string | undefined {
  const owner = lasting.entry(id)?.owner;
  return owner === undefined ? undefined : lasting.repeated(owner, { idempotencyKey: successorKey(id) })?.id;
}

/** Lets one at a time cancel or replace a client's lasting request, so that no cancellation falls between it and its successor. */
export const turnToEnd = ({ context, daemon }: Parts, owner: string, id: string): Promise<Disposable> =>
  daemon.lasting.turnOf(owner, { order: `end ${id}` }, context.signal);

/** Withdraws the request `id` and its successors. Throws `USAGE` when one of them is unknown, or it is too late for one. */
export async function cancelWithSuccessors(
  parts: Parts,
  id: string,
  reason: string | undefined,
): Promise<void> {
  const { lasting } = parts.daemon;
  const owner = lasting.entry(id)?.owner;
  using _turn = owner === undefined ? undefined : await turnToEnd(parts, owner, id);
  await lasting.cancel(id, reason).catch((cause: unknown) => stopSending(parts, id, asMpcError(cause)));
  const next = successorOf(parts, id);
  if (next !== undefined) await cancelWithSuccessors(parts, next, reason);
}

/** Ends the sending of a transaction that is signed, or is being signed. Throws unless its bytes have never left. */
function stopSending({ context, daemon }: Parts, id: string, tooLate: MpcError): void {
  const store = transactionsOf(context);
  const ordered = store.ofRequest(id);
  if (tooLate.code !== 'USAGE' || !ordered?.head.sends) throw tooLate;
  if (isOpen(ordered) || isPending(ordered)) store.stop(ordered);
  const { state, hash, nonce, offered } = ordered.head;
  if (state === 'withdrawn' || (!offered && daemon.lasting.entry(id)?.state === 'done')) return;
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
