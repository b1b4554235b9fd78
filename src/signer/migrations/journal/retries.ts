/**
 * Before version 0.8, the retries of `ID` were `ID#2`, `ID#3` and so on. Such a retry now answers for `ID`,
 * so the clients of the earlier attempts must be able to see it.
 */
import type { Order } from './orders.js';

const RETRY = /^(.*[^ ])#([2-9]|[1-9]\d+)$/;
const MAX_SHOWN_TO = 16;

export const mayBeRetry = ({ id }: Order): boolean => RETRY.test(id);

/** Returns a function that adds `shownTo` to an order. `ended` has the chosen orders that are not paid. */
export function showingRetries(ended: readonly Order[]): (order: Order) => Order {
  const clients = new Map(ended.map(({ key, path, id, client }) => [`${key} ${path} ${id}`, client]));
  return (order) => {
    const [, first, number] = RETRY.exec(order.id) ?? [];
    const earlier = new Set<string | undefined>();
    for (let attempt = Number(number) - 1; attempt >= 1; attempt -= 1) {
      const name = `${order.key} ${order.path} ${first}${attempt === 1 ? '' : `#${attempt}`}`;
      // An id such as `order#42` can be a shop's own number.
      if (!clients.has(name)) return order;
      earlier.add(clients.get(name));
    }
    const shownTo = [...earlier].filter((client) => client !== undefined && client !== order.client);
    return shownTo.length === 0 ? order : { ...order, shownTo: shownTo.slice(0, MAX_SHOWN_TO) };
  };
}
