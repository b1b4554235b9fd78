/**
 * Reads the cause of a stored payment. A record of version 0.5 or 0.6 has only a sentence, and no other code
 * may decide by that. The patterns are the words of those versions, so they never change.
 */
import type { Explanation, PaymentCause } from '../../core/payment.js';
import type { Binding } from './claim.js';

/** An approver's or a hook's own words can contain any of these, so each pattern begins at the start. */
const OLD_REASONS: readonly (readonly [RegExp, PaymentCause])[] = [
  [/^(\S+ refused the request: )?rejected by /, 'rejected'],
  [/^(it was cancelled|[^:]+ has cancelled it)(;|$)/, 'cancelled'],
  [/^[^:]+ has cancelled its request/, 'withdrawn'],
  [/^(it has expired|the request \w+ has (expired|waited too long))/, 'expired'],
  [/^its client was removed/, 'client-removed'],
  [/^its transaction has reverted/, 'reverted'],
  [/^another transaction has used its nonce/, 'displaced'],
  [/^an equal transaction that is not on record/, 'equal-transaction'],
  [/^it has shared its nonce with the equal payment/, 'equal-payment'],
  [/^its transaction has succeeded, but the token/, 'no-transfer'],
  [/^\S+ reports it as /, 'unconfirmed'],
  [/^(\S+ refused the request|.*denied by the approval policy)/, 'denied'],
];

export const causeOfOld = (reason: string): PaymentCause =>
  OLD_REASONS.find(([pattern]) => pattern.test(reason))?.[1] ?? 'error';

interface StoredReason {
  readonly cause?: PaymentCause | undefined;
  readonly reason?: string | undefined;
}

export const causeOf = ({ cause, reason }: StoredReason): PaymentCause | undefined =>
  cause ?? (reason === undefined ? undefined : causeOfOld(reason));

/** Returns why a payment was closed, or undefined if it was not. */
export const closingOf = (binding: Binding | undefined): Explanation | undefined =>
  binding && 'closed' in binding
    ? { cause: binding.cause ?? causeOfOld(binding.closed), reason: binding.closed }
    : undefined;
