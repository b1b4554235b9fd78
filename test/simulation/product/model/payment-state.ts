/** What a trace says of the chain, and of the requests and calls behind its transactions. */
import type { Purpose } from './payment-trace.js';
import type { Fact, Trace } from './trace.js';

/** A request of the JSON-RPC endpoint. */
export type PaymentRequest = Fact<'requested'> & Purpose;

/** The transactions that are in blocks at the place `end`. */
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

/** Undefined for a transaction that was signed elsewhere. */
export function requestWith(trace: Trace, hash: string): PaymentRequest | undefined {
  const id = trace.last('tracked', { hash })?.id;
  return paymentRequests(trace).find((each) => each.id === id);
}

/** The transactions of the endpoint that stay on the chain. */
export const paymentsMade = (trace: Trace): (readonly [Fact<'mined'>, PaymentRequest])[] =>
  chainAt(trace).flatMap((mined) => {
    const request = requestWith(trace, mined.hash);
    return request ? [[mined, request] as const] : [];
  });

/** Whether the transaction of the request has the fields of the call. */
export const serves = ({ payment, tip, nonce }: Purpose, call: Fact<'ordered'>): boolean =>
  call.payment === payment && call.tip === tip && (call.nonce?.value ?? nonce) === nonce;

/** The call that has caused the request: the last one before it with its fields. */
export const callOf = (trace: Trace, request: PaymentRequest): Fact<'ordered'> | undefined =>
  trace.all('ordered', {}, request.n).findLast((call) => serves(request, call));

export const isSigned = (trace: Trace, id: string, end = Infinity): boolean =>
  (trace.last('effect', { id }, end) ?? trace.last('tracked', { id }, end)) !== undefined;

/**
 * Whether the daemon has restarted before the request reached its disk. Nothing is ever heard of such a
 * request again.
 */
function hasVanished(trace: Trace, id: string, end: number): boolean {
  const { party, n } = trace.last('requested', { id })!;
  return (
    trace.last('started', { party }, end)!.n > n &&
    !trace.facts.some((fact) => fact.n > n && 'id' in fact && fact.id === id)
  );
}

/**
 * Whether the request has a claim to its nonce at the place `end`: it is open, or the daemon is to get its
 * transaction mined.
 */
export function isUnderWay(trace: Trace, id: string, end = Infinity): boolean {
  const state = trace.last('tracked', { id }, end)?.state;
  return (
    trace.last('requested', { id }, end) !== undefined &&
    (state === undefined
      ? trace.last('unsigned', { id }, end) === undefined && !hasVanished(trace, id, end)
      : state !== 'refused' && state !== 'withdrawn' && trace.last('cancelled', { id }, end) === undefined)
  );
}

/**
 * A condition of G6: a transaction that is reported as `replaced` can still be mined if the chain reorganises
 * that block.
 */
export const isRevived = (trace: Trace, { id, nonce }: PaymentRequest): boolean =>
  trace.last('tracked', { id, state: 'replaced' }) !== undefined &&
  trace.last('unmined', { nonce }) !== undefined;
