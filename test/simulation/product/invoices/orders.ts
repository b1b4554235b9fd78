/** Keeps what the callers want paid, and finds the batch to which a transaction belongs. */

import { decimal } from '#src/policy/content/amount.js';
import type { OrderParams } from '#src/signer/api/payment-schemas.js';
import { PAYEES } from '../fixtures.js';
import type { Message } from '../model/trace.js';

/** After one of these times, approvers decide on a request with the order. A retry can change them. */
export interface Decision {
  approveAfter?: number | undefined;
  rejectAfter?: number | undefined;
}

export interface Order extends Decision {
  /** It is empty for a transaction through JSON-RPC, and for one of a dishonest requester. */
  readonly id: string;
  /** The invoice's number in plain digits. Its spellings and corrections have the same. */
  readonly invoice: number;
  /** The number as it is typed, if that is not the id. */
  readonly typed?: string | undefined;
  /** No other order has this value. */
  readonly wei: bigint;
  readonly amount: number;
  readonly to: string;
}

/** One call of `pay`. */
export interface Call {
  readonly rows: readonly Order[];
  readonly file?: string | undefined;
  readonly retry?: string[] | undefined;
  readonly replace?: string | undefined;
}

export const paramsOf = ({ id, typed, wei, to }: Order): OrderParams => ({
  id,
  invoice: typed,
  amount: decimal(wei, 18),
  asset: 'ETH',
  to,
});

export class Orders {
  readonly all: Order[] = [];
  /** By value and nonce: the batch for which a daemon has last asked to sign that transaction. */
  readonly #batches = new Map<string, string | undefined>();

  add(fields: Partial<Order> & Pick<Order, 'amount'>): Order {
    // Each amount is a little below its round figure. That leaves room in the limits for tiny payments.
    const invoice = this.all.length;
    const number = BigInt(invoice + 1);
    const wei = fields.amount === 0 ? number : BigInt(fields.amount) * 10n ** 17n - 10_000n * number;
    this.all.push({ id: `invoice-${invoice}`, invoice, to: PAYEES[0], wei, ...fields });
    return this.all.at(-1)!;
  }

  /** Adds an order for the same id, with an amount that needs nobody. */
  correct({ id, invoice, typed, to }: Order, decision: Decision): Order {
    return this.add({ id, invoice, typed, to, amount: 1, ...decision });
  }

  /** Adds an order for the same invoice, under another id. `spelling` has `N` for the number. */
  respell({ invoice, to, amount, approveAfter }: Order, spelling: string, isId: boolean): Order {
    const text = spelling.replace(/N$/, String(invoice));
    const [id, typed] = isId ? [text] : [`payment-${this.all.length}`, text];
    return (
      this.all.find((each) => each.id === id) ?? this.add({ id, typed, invoice, to, amount, approveAfter })
    );
  }

  requested({ transaction }: Message, batch: string | undefined): void {
    if (transaction) this.#batches.set(`${this.all[transaction.payment]?.wei} ${transaction.nonce}`, batch);
  }

  /**
   * The chain cannot tell two attempts with one nonce apart, so such a transaction belongs to the later one.
   */
  batchOf(wei: bigint, nonce: number): string | undefined {
    return this.#batches.get(`${wei} ${nonce}`);
  }
}
