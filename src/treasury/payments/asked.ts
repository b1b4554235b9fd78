/**
 * Once people were asked about a payment id, neither it nor its retry is paid without people (G5). The
 * holders keep that in the order's `asked` and `sum`. This file passes both on to retries.
 */
import {
  boundOf,
  chosenOf,
  closingOf,
  isSameOrder,
  nameOf,
  type Order,
  type PaymentRef,
  withDecisionsOf,
} from '../../signer/daemon/extension/claim.js';
import { attemptBefore, firstAttemptOf } from '../ids/payment-attempts.js';
import type { PaymentParts } from './parts.js';

export const NO_PEOPLE_TEXT =
  'people were asked about it or its earlier attempt, so it needs people, and no rule with approvers allows it';
export const NEW_ID_HINT = 'if it should be paid without approvers, pay it under a new id';

/**
 * Whether people were asked about the order. They can also approve or reject a payment request whose plan has
 * not foreseen that, as when only the peers have rules.
 */
function wasAsked(parts: PaymentParts, order: Order): boolean {
  const claim = parts.claims.store.get(nameOf(order));
  return !!(order.asked ?? boundOf(claim)?.approvers) || closingOf(chosenOf(claim))?.cause === 'rejected';
}

/** Returns the order with `asked`, if its claim shows in another way that people were asked. */
export const withAsked = (parts: PaymentParts, order: Order): Order =>
  !order.asked && wasAsked(parts, order) ? { ...order, asked: true } : order;

/** Returns the first attempt, and the previous one if that is another, for an id that looks like a retry. */
export const earlierAttemptsOf = ({ key, path, id }: PaymentRef): PaymentRef[] =>
  [...new Set([firstAttemptOf(id), attemptBefore(id)])].flatMap((each) =>
    each === undefined ? [] : { key, path, id: each },
  );

/**
 * Returns the new orders of a call with the `asked` and `sum` of their previous attempts. The caller must
 * have read those claims from a majority. If any row differs from its previous attempt, no row inherits
 * `sum`, because the correction may have changed the file's total.
 */
export function withInherited(
  parts: PaymentParts,
  orders: readonly Order[],
  ownOrderOf: (name: string) => Order | undefined,
): Order[] {
  const { store } = parts.claims;
  const find = (attempt: PaymentRef): Order | undefined => {
    const claimed = store.get(nameOf(attempt))?.order;
    const own = ownOrderOf(nameOf(attempt));
    return claimed ? withDecisionsOf(claimed, own) : own;
  };
  const earlier = orders.map((order): Order | undefined => {
    const [first, previous = first] = earlierAttemptsOf(order).map(find);
    // An id such as `order#42` may be a shop's order number. So it counts as a retry only if `order` exists,
    // and the previous attempt is not known to be paid.
    return first && store.progressOf(nameOf(previous!))?.mined?.state !== 'paid' ? previous : undefined;
  });
  const isUnchanged = earlier.every((before, at) => !before || isSameOrder(before, orders[at]!));
  return orders.map((order, at) => {
    const before = earlier[at];
    if (before === undefined || !wasAsked(parts, before)) return order;
    return { ...order, asked: true, sum: isUnchanged ? before.sum : undefined };
  });
}
