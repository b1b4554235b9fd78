/** Converts the Ethereum transactions that versions 0.3 and 0.4 have stored for clients of JSON-RPC. */
import { z } from 'zod';
import type { JournalContext } from '../context.js';
import { type RequestFinder, requestFinder } from './durable-requests.js';
import { convertRows } from './rows.js';

const text = z.string().optional();

const transactionSchema = z.looseObject({
  head: z.looseObject({
    owner: z.string(),
    idempotencyKey: z.string(),
    sends: z.boolean(),
    nonce: z.string(),
    request: text,
    ended: z.int().optional(),
    hash: text,
    state: text,
    refusal: text,
    offered: z.boolean().optional(),
    final: z.boolean().optional(),
  }),
});
type Transaction = z.output<typeof transactionSchema>;

const outcomeSchema = z.looseObject({ nodeError: text });

export function convertTransactions(context: Pick<JournalContext, 'journal'>): void {
  const outcomes = context.journal.table('ethereum outcomes', outcomeSchema);
  const findRequest = requestFinder(context);
  const now = Date.now();
  convertRows(
    context.journal.table('ethereum transactions', transactionSchema),
    (stored) => {
      const transaction = stored.head.offered === undefined ? withOffered(stored, findRequest) : stored;
      const { state, refusal, request = '' } = transaction.head;
      return state === 'refused' && refusal === undefined
        ? withRefusal(transaction, outcomes.getIfIntact(request)?.nodeError ?? '')
        : transaction;
    },
    // Those versions let a transaction expire that the outbox must now watch, because it may still be mined.
    (until, { head: { state, final } }) =>
      until > now && !final && (state === 'sent' || state === 'refused') ? Infinity : until,
  );
}

/**
 * Version 0.3 had no outbox. It sent a transaction as soon as its signing request was `done`, and stored the
 * hash once a node had it.
 */
function withOffered(transaction: Transaction, findRequest: RequestFinder): Transaction {
  const { owner, idempotencyKey, sends, ended, hash, state } = transaction.head;
  const mayBeSent = state === undefined && (ended === undefined || (sends && hash !== undefined));
  const request = mayBeSent ? findRequest(owner, 'key', idempotencyKey) : undefined;
  const head = { ...transaction.head, offered: request?.state === 'done' };
  const isSent = request !== undefined && hash !== undefined;
  return { ...transaction, head: isSent ? { ...head, request: request.id, state: 'sent' } : head };
}

/** The error that version 0.4 stored for the caller does not say that the transaction may still be mined. */
function withRefusal(transaction: Transaction, refusal: string): Transaction {
  const { hash, nonce, request = '' } = transaction.head;
  const error = {
    code: 'UNDECIDED',
    message: `the transaction ${hash} is signed, but the node refuses it: ${refusal}`,
    hint: `a node may keep it until the nonce ${nonce} is used, so do not pay in another way: remove the cause and repeat this call, which pays at most once`,
  };
  return {
    ...transaction,
    head: { ...transaction.head, refusal },
    body: { request, error, isByRules: false },
  };
}
