/** Versions 0.5 and 0.6 stored only a sentence for the end of a payment. This file finds its `cause`. */

/** An approver's or a hook's own words can contain any of these, so each pattern begins at the start. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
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

export const causeOfSentence = (reason: string): string =>
  CAUSES.find(([pattern]) => pattern.test(reason))?.[1] ?? 'error';

interface Explained {
  readonly reason?: string | undefined;
  readonly cause?: string | undefined;
}

export const withCause = <T extends Explained>(row: T): T =>
  row.cause === undefined && row.reason !== undefined ? { ...row, cause: causeOfSentence(row.reason) } : row;
