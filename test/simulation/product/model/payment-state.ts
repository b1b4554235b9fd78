/**
 * Queries on a trace about the state of the chain, and about the requests and calls that led to its
 * transactions.
 */
import type { Purpose } from './payment-trace.js';
import type { Fact, Trace } from './trace.js';

/** A request of the JSON-RPC endpoint. */
export type PaymentRequest = Fact<'requested'> & Purpose;

/** Returns the transactions that are in blocks just before the trace position `end`. */
export const chainAt = (trace: Trace, end = Infinity): Fact<'mined'>[] =>
  trace.all('mined', {}, end).filter(({ hash, n }) => (trace.last('unmined', { hash }, end)?.n ?? -1) < n);

export const paymentRequests = (trace: Trace): PaymentRequest[] =>
  trace
    .all('requested')
    .flatMap((request) =>
      request.message?.transaction ? [{ ...request, ...request.message.transaction }] : [],
    );

export const requestsOf = (trace: Trace, payment: number): PaymentRequest[] =>
  paymentRequests(trace).filter((each) => each.payment === payment);

/**
 * Returns the request whose transaction has this hash, or undefined if the transaction was signed outside the
 * cluster.
 */
export function requestWith(trace: Trace, hash: string): PaymentRequest | undefined {
  const id = trace.last('tracked', { hash })?.id;
  return paymentRequests(trace).find((each) => each.id === id);
}

/**
 * Returns the endpoint's transactions that are on the chain at the end of the trace, each with its request.
 */
export const paymentsMade = (trace: Trace): (readonly [Fact<'mined'>, PaymentRequest])[] =>
  chainAt(trace).flatMap((mined) => {
    const request = requestWith(trace, mined.hash);
    return request ? [[mined, request] as const] : [];
  });

/** Whether a request's transaction matches the payment, tip and nonce of the call. */
export const serves = ({ payment, tip, nonce }: Purpose, call: Fact<'ordered'>): boolean =>
  call.payment === payment && call.tip === tip && (call.nonce?.value ?? nonce) === nonce;

/** Returns the call that caused the request, which is the last earlier call with matching fields. */
export const callOf = (trace: Trace, request: PaymentRequest): Fact<'ordered'> | undefined =>
  trace.all('ordered', {}, request.n).findLast((call) => serves(request, call));

export const isSigned = (trace: Trace, id: string, end = Infinity): boolean =>
  (trace.last('effect', { id }, end) ?? trace.last('tracked', { id }, end)) !== undefined;

/**
 * Whether the daemon restarted before the request reached its disk. Such a request never appears in the trace
 * again, except in the chat, which may have been told of it and then hears that it has failed.
 */
function hasVanished(trace: Trace, id: string, end: number): boolean {
  const { party, n } = trace.last('requested', { id })!;
  return (
    trace.last('started', { party }, end)!.n > n &&
    !trace.facts.some((fact) => fact.n > n && fact.type !== 'posted' && 'id' in fact && fact.id === id)
  );
}

/** Whether the signed request was cancelled, or a later one with its nonce after that had been sent. */
function isStopped(trace: Trace, id: string, end: number): boolean {
  const { nonce, n } = trace.all('tracked', { id })[0]!;
  return trace
    .all('cancelled', {}, end)
    .some(
      (each) =>
        each.id === id ||
        (trace.last('tracked', { id: each.id, nonce, state: 'sent' }, each.n) &&
          trace.all('tracked', { id: each.id })[0]!.n > n),
    );
}

/**
 * Whether the request still has a claim to its nonce at the trace position `end`. It does if it is open, or
 * if the daemon is still expected to get its transaction mined.
 */
export function isUnderWay(trace: Trace, id: string, end = Infinity): boolean {
  const state = trace.last('tracked', { id }, end)?.state;
  return (
    trace.last('requested', { id }, end) !== undefined &&
    (state === undefined
      ? trace.last('unsigned', { id }, end) === undefined && !hasVanished(trace, id, end)
      : state !== 'refused' && state !== 'withdrawn' && !isStopped(trace, id, end))
  );
}

/**
 * Whether the documented exception to G6 applies to the request. A transaction that was reported as
 * `replaced` can still be mined if a reorganisation removes the block with its replacement.
 */
export const isRevived = (trace: Trace, { id, nonce }: PaymentRequest): boolean =>
  trace.last('tracked', { id, state: 'replaced' }) !== undefined &&
  trace.last('unmined', { nonce }) !== undefined;
