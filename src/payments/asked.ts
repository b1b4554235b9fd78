/**
 * Once people were asked about a payment id, neither it nor its retry is paid without people (G5). The
 * holders keep that in the order's `asked` and `sum`. This file passes both on to retries.
 */
import { allows, asAddress } from '../approvals/rules/comparisons.js';
import {
  boundOf,
  chosenOf,
  isSameOrder,
  nameOf,
  type Order,
  type PaymentRef,
  withDecisionsOf,
} from '../daemon/claims/claim.js';
import { closingOf } from '../daemon/claims/stored-causes.js';
import { storedName } from '../party/choose-key.js';
import { attemptBefore } from '../service/payment-attempts.js';
import type { Jobs } from './jobs.js';
import type { PaymentParts } from './parts.js';
import { hasPeerIn } from './signers.js';

export const NO_PEOPLE_TEXT =
  'people were asked about it or its earlier attempt, so it needs people, and no rule with approvers allows it';
export const NEW_ID_HINT = 'if it should be paid without approvers, pay it under a new id';

/**
 * Orders from before version 0.7 have no `asked`. They count as asked if they have been in a payment request,
 * and people decide on such payments.
 */
function wasAsked(parts: PaymentParts, order: Order): boolean {
  if (order.asked) return true;
  const claim = parts.claims.store.get(nameOf(order));
  if (boundOf(claim)?.approvers !== undefined) return true;
  if (order.call !== undefined) return false;
  const hadRequest = order.sum !== undefined || closingOf(chosenOf(claim))?.cause === 'rejected';
  return hadRequest && mayNeedPeople(parts, order);
}

/** Returns the order with `asked`, if its claim shows in another way that people were asked. */
export const withAsked = (parts: PaymentParts, order: Order): Order =>
  !order.asked && wasAsked(parts, order) ? { ...order, asked: true } : order;

function mayNeedPeople(parts: PaymentParts, order: Order): boolean {
  const { policyApprovals, store } = parts.service.context;
  const { policy } = policyApprovals.file;
  if (!policyApprovals.isInForce || policy === undefined) return hasPeerIn(parts, order.key, 'manual');
  const keyNames = [order.key, storedName(store, order.key)];
  return policy.rules.some(
    ({ operation, approvals, kind, key, chain = order.chain, asset = order.asset, to }) =>
      operation === 'sign' &&
      approvals > 0 &&
      chain === order.chain &&
      asset === order.asset &&
      (kind === undefined || kind.includes('ethereum')) &&
      (key === undefined || key.some((each) => keyNames.includes(each))) &&
      (to === undefined || allows(to, order.to, policy.lists, asAddress)),
  );
}

/** Returns the previous attempt, if the id looks like that of a retry. */
export function previousAttemptOf({ key, path, id }: PaymentRef): PaymentRef | undefined {
  const before = attemptBefore(id);
  return before === undefined ? undefined : { key, path, id: before };
}

/**
 * Returns the new orders of a call with what they inherit from their previous attempts, whose claims must
 * have been read from a majority. A correction may change the sum of a file, so only an unchanged call
 * inherits that.
 */
export function withInherited(parts: PaymentParts, jobs: Jobs, orders: readonly Order[]): Order[] {
  const { store } = parts.claims;
  const earlier = orders.map((order): Order | undefined => {
    const previous = previousAttemptOf(order);
    const name = previous && nameOf(previous);
    // A shop may number its orders like retries, so an attempt that is paid passes nothing on.
    if (name === undefined || store.progressOf(name)?.mined?.state === 'paid') return undefined;
    const [claimed, own] = [store.get(name)?.order, jobs.get(name)?.order];
    return claimed ? withDecisionsOf(claimed, own) : own;
  });
  const isUnchanged = earlier.every((before, at) => !before || isSameOrder(before, orders[at]!));
  return orders.map((order, at) => {
    const before = earlier[at];
    if (before === undefined || !wasAsked(parts, before)) return order;
    return { ...order, asked: true, sum: isUnchanged ? before.sum : undefined };
  });
}
