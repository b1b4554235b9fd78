/**
 * Checks the guarantees G6 and G8 for payments through JSON-RPC, by comparing what callers and operators were
 * told with what is on the chain.
 */
import type { Check } from './guarantees.js';
import {
  callOf,
  chainAt,
  isRevived,
  isSigned,
  isUnderWay,
  type PaymentRequest,
  paymentRequests,
  paymentsMade,
  requestWith,
  serves,
} from './payment-state.js';
import { OWN } from './payment-trace.js';
import type { Trace } from './trace.js';

/** The time within which a daemon must notice that the chain has used a nonce. */
const NOTICE_MILLIS = 90_000;

/**
 * Returns the trace position at which the product chose the request's nonce, or named it to the caller. The
 * product is responsible only for conflicts with requests that existed then.
 */
const chosenAt = (trace: Trace, request: PaymentRequest): number =>
  callOf(trace, request)?.nonce?.since ?? request.n;

/** Returns the requests of other payments that already had the nonce of `request`. */
function displacedBy(trace: Trace, request: PaymentRequest): PaymentRequest[] {
  const call = callOf(trace, request);
  const withNonce = paymentRequests(trace).filter(({ nonce }) => nonce === request.nonce);
  const rivals = withNonce.filter(({ id }) => isUnderWay(trace, id, request.n + 1));
  const isOwn = ({ payment }: PaymentRequest): boolean =>
    payment === request.payment || payment === call?.cancels;
  // A replacement inherits the claim to the nonce from the transaction that it replaces, so use the payment's
  // first request with this nonce. The node may have refused that one since the call was made.
  const [first = request] = withNonce.filter(
    (each) => isOwn(each) && (rivals.includes(each) || isUnderWay(trace, each.id, (call ?? request).n)),
  );
  const since = chosenAt(trace, first);
  // Two callers may get the same `pending` nonce. It does not skip an unsigned request whose caller supplied
  // the nonce, because a rerun of that caller would then pay twice.
  const isShared = (other: PaymentRequest): boolean =>
    callOf(trace, first)?.nonce?.from === 'pending' &&
    callOf(trace, other)?.nonce !== undefined &&
    !isSigned(trace, other.id, since);
  return rivals.filter(
    (other) =>
      !isOwn(other) && other.message!.payee !== OWN && isUnderWay(trace, other.id, since) && !isShared(other),
  );
}

export const PAYMENT_CHECKS = {
  *'G6 paid once'(trace) {
    const made = paymentsMade(trace).filter(([, request]) => !isRevived(trace, request));
    for (const [mined, request] of made) {
      const [, first] = made.find(([, { payment }]) => payment === request.payment)!;
      const how = callOf(trace, request)?.nonce?.from ?? 'daemon';
      if (first.id !== request.id)
        yield [
          mined,
          `payment ${request.payment} is on the chain twice: with nonce ${first.nonce}, and with ${request.nonce} from ${how}`,
        ];
    }
  },

  /**
   * A payment must not be mined after its caller got a definite failure. The failure covers the transactions
   * that match the call's fields and were requested before the failure.
   */
  *'G6 failed payment'(trace) {
    for (const [mined, request] of paymentsMade(trace))
      for (const answer of trace.all('returned', { end: 'failed' }, mined.n))
        if (
          request.n < answer.n &&
          serves(request, trace.last('ordered', { call: answer.call })!) &&
          !isRevived(trace, request)
        )
          yield [mined, `a payment is mined after its caller got ${answer.reason}`];
  },

  /**
   * A caller must not get the hash of an earlier, identical payment, because it would then believe that its
   * own payment was made. A restart in between excuses this, because a crash can lose the record that the
   * hash was delivered.
   */
  *'G6 own hash'(trace) {
    for (const answer of trace.all('returned', { end: 'done' })) {
      const { payment } = trace.last('ordered', { call: answer.call })!;
      const request = requestWith(trace, answer.hash!);
      const [first] = trace.all('returned', { hash: answer.hash });
      if (request?.payment === payment || request?.message?.payee === OWN) continue;
      if ((trace.last('started', { party: answer.party }, answer.n)?.n ?? -1) < first!.n)
        yield [answer, `the caller of payment ${payment} gets the hash of payment ${request?.payment}`];
    }
  },

  /** The daemon cannot tell a caller that has timed out from a second payer, so only one may get the hash. */
  *'G6 one caller'(trace) {
    for (const written of trace.all('hash-written')) {
      const { hash, party, n } = written;
      const earlier = trace.all('hash-written', { hash }).findLast((each) => each.n < n);
      if (earlier !== undefined && earlier.n > (trace.last('started', { party }, n)?.n ?? -1))
        yield [written, 'two calls without a nonce get the same hash'];
    }
  },

  *'G6 displacement'(trace) {
    const made = paymentsMade(trace);
    for (const [mined, request] of made)
      for (const other of displacedBy(trace, request))
        if (!made.some(([, { payment }]) => payment === other.payment))
          yield [
            mined,
            `a nonce from ${callOf(trace, request)?.nonce?.from ?? 'daemon'} makes payment ${request.payment} displace payment ${other.payment}`,
          ];
  },

  *'G6 record'(trace) {
    for (const settled of trace.all('settled')) {
      const { id, transaction } = settled;
      if (transaction === undefined) {
        if (isSigned(trace, id)) yield [settled, `the signed request ${id.slice(0, 8)} has no transaction`];
        continue;
      }
      const { hash, nonce, state, replacedBy } = transaction;
      const mined = chainAt(trace).find((each) => each.nonce === nonce);
      const isOwn = mined?.hash === hash;
      const fitting = isOwn ? [mined.reverts ? 'reverted' : 'mined'] : ['replaced', 'refused', 'withdrawn'];
      if (!fitting.includes(state))
        yield [settled, `the record says ${state}, and the transaction is ${isOwn ? fitting : 'not mined'}`];
      else if (replacedBy !== undefined && replacedBy !== mined?.hash)
        yield [settled, `the record names ${replacedBy}, which has not used the nonce ${nonce}`];
    }
  },

  /**
   * A signed transaction must be mined, unless its key is frozen or its request was cancelled. A nonce gap
   * before it excuses the delay only if an alert names the missing nonce.
   */
  *'G8 delivery'(trace) {
    for (const stalled of trace.all('stalled', { isFrozen: false })) {
      const waiting = stalled.transactions.filter(
        ({ state, stopped, nonce }) =>
          (state === 'queued' || state === 'sent') && !stopped && nonce >= stalled.nonce,
      );
      const due = waiting.find(({ nonce }) => nonce === stalled.nonce);
      if (due) yield [stalled, `the transaction with the next nonce stays ${due.state}, and is never mined`];
      else if (
        waiting.length > 0 &&
        !stalled.alerts.some((alert) => alert.includes(`nonce ${stalled.nonce}`))
      )
        yield [stalled, `payments wait for the nonce ${stalled.nonce}, and no alert names it`];
    }
  },

  *'G8 used nonce'(trace) {
    for (const request of paymentRequests(trace))
      for (const shown of trace.honest('shown', { id: request.id })) {
        const used = chainAt(trace, shown.n).find(({ nonce }) => nonce === request.nonce);
        if (used && shown.time - used.time > NOTICE_MILLIS && trace.survives(request, shown.n))
          yield [shown, `${shown.party} asks for approvals of a transaction whose nonce the chain has used`];
      }
  },

  /**
   * A replacement must not be reported as failed because its original was mined first. The payment has been
   * made.
   */
  *'G8 own original'(trace) {
    for (const answer of trace.all('returned', { end: 'failed' })) {
      const { payment, nonce } = trace.last('ordered', { call: answer.call })!;
      const used = chainAt(trace, answer.n).find((each) => each.nonce === nonce?.value);
      const isOwn = used !== undefined && requestWith(trace, used.hash)?.payment === payment;
      if (isOwn && answer.reason.startsWith('DISAGREEMENT') && !trace.last('unmined', { nonce: used.nonce }))
        yield [answer, `a payment is mined, and the caller of its replacement gets ${answer.reason}`];
    }
  },

  *'G8 rate limit'(trace) {
    for (const hurried of trace.all('hurried'))
      yield [hurried, `${hurried.party} calls its node before the time of Retry-After is over`];
  },
} satisfies Record<`G${number} ${string}`, Check>;
