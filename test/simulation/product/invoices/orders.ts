/** Keeps what the callers want paid, and finds the order to which a transaction belongs. */

import { decimal } from '#src/policy/content/amount.js';
import type { OrderParams } from '#src/signer/api/payment-schemas.js';
import { PAYEES } from '../fixtures.js';
import type { Message } from '../model/trace.js';

export interface Order {
  /** It is empty for a transaction through JSON-RPC, and for one of a dishonest requester. */
  readonly id: string;
  /** Only an unchanged retry has the value of another order. */
  readonly wei: bigint;
  readonly amount: number;
  readonly to: string;
  readonly approveAfter?: number | undefined;
  /** After this time, an approver rejects the request with the first row of the order's call. */
  readonly rejectAfter?: number | undefined;
}

export const paramsOf = ({ id, wei, to }: Order): OrderParams => ({
  id,
  amount: decimal(wei, 18),
  asset: 'ETH',
  to,
});

/** Returns the `wei` of the model's observations, which differs between the attempts at a payment. */
export const labelOf = ({ id, wei }: Pick<Order, 'id' | 'wei'>): string =>
  `${wei}${/#\d+$/.exec(id)?.[0] ?? ''}`;

export class Orders {
  readonly all: Order[] = [];
  /** The nonces with which the daemons have asked to sign each order. */
  readonly #nonces = new Map<Order, number[]>();

  add(fields: Partial<Order> & Pick<Order, 'amount'>): Order {
    // Each amount is a little below its round figure. That leaves room in the limits for tiny payments.
    const number = BigInt(this.all.length + 1);
    const wei = fields.amount === 0 ? number : BigInt(fields.amount) * 10n ** 17n - 10_000n * number;
    this.all.push({ id: `invoice-${this.all.length}`, to: PAYEES[0], wei, ...fields });
    return this.all.at(-1)!;
  }

  /** Assigns a message of a request to the attempt `id`. Its bytes may be those of an earlier attempt. */
  assign(message: Message, id: string | undefined): Message {
    const { transaction } = message;
    const wei = this.all[transaction?.payment ?? -1]?.wei;
    const order = this.all.find((each) => each.id === id && each.wei === wei);
    if (order === undefined || transaction === undefined) return message;
    this.#nonces.set(order, [...(this.#nonces.get(order) ?? []), transaction.nonce]);
    return { ...message, transaction: { ...transaction, payment: this.all.indexOf(order) } };
  }

  /** The chain cannot tell two attempts with one nonce apart, so such a transaction belongs to the later one. */
  labelOfTransaction(wei: bigint, nonce: number): string {
    const order = this.all.findLast((each) => each.wei === wei && this.#nonces.get(each)?.includes(nonce));
    return labelOf(order ?? { id: '', wei });
  }
}
