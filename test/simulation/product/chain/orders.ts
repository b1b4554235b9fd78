/**
 * What callers mean to pay, and which of these payments each transaction of the daemon serves. The value
 * tells payments apart: each step `send` pays some wei less than its amount. The tip tells apart the calls in
 * which the caller gives the fees.
 */
import { Transaction } from 'micro-eth-signer';
import type { Cluster } from '../cluster.js';
import { sha256 } from '../fixtures.js';
import { OWN } from '../model/payment-trace.js';

export interface Payment {
  readonly number: number;
  readonly to: string;
  /** In wei, and in tenths of an ether. */
  readonly value: bigint;
  readonly amount: number;
  readonly reverts: boolean;
  readonly approveAfter: number | undefined;
}

export interface Fees {
  readonly maxFeePerGas: bigint;
  readonly maxPriorityFeePerGas: bigint;
}

/** The fields of a decoded transaction. The chain has a base fee, so each is of type 2. */
export type RawFields = Fees & { readonly nonce: bigint; readonly to: string; readonly value: bigint };

export class Orders {
  /** The address of the treasury, once a caller has asked for it. */
  account: string | undefined;
  readonly #cluster: Cluster;
  readonly #payments: Payment[] = [];
  /** By tip: the payment, with the delay of the approvers for that call. */
  readonly #byTip = new Map<bigint, Payment>();
  /** By the number of the message. */
  readonly #byMessage = new Map<number, Payment & Fees>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** A value near `amount` that no other step has. */
  valueNear(amount: number): bigint {
    return BigInt(amount) * 10n ** 17n - BigInt(this.#payments.length);
  }

  add(fields: Omit<Payment, 'number'>): Payment {
    const payment = { ...fields, number: this.#payments.length };
    this.#payments.push(payment);
    return payment;
  }

  /** Fees a few wei above these, which no other call has. */
  feesFor(payment: Payment, { maxFeePerGas, maxPriorityFeePerGas }: Fees): Fees {
    let tip = maxPriorityFeePerGas + 1n;
    while (this.#byTip.has(tip)) tip += 1n;
    this.#byTip.set(tip, payment);
    return { maxFeePerGas, maxPriorityFeePerGas: tip };
  }

  reverts(value: bigint): boolean {
    return this.#payments.some((each) => each.value === value && each.reverts);
  }

  ofMessage(number: number): (Payment & Fees) | undefined {
    return this.#byMessage.get(number);
  }

  /**
   * Makes a transaction that the daemon has filled in known to the observer. Of equal payments, only the
   * newest is unsigned.
   */
  register(unsigned: Uint8Array): void {
    const { messages } = this.#cluster;
    const digest = sha256(unsigned).toString('hex');
    const known = messages.get(digest);
    if (known !== undefined && known.transaction === undefined) return;
    const raw = Transaction.fromBytes(unsigned).raw as RawFields;
    const { maxFeePerGas, maxPriorityFeePerGas: tip } = raw;
    const payment = this.#byTip.get(tip) ?? this.#payments.findLast(({ value }) => value === raw.value)!;
    const number = known?.number ?? messages.size;
    this.#byMessage.set(number, { ...payment, maxFeePerGas, maxPriorityFeePerGas: tip });
    messages.set(digest, {
      number,
      kind: 'ethereum',
      amount: payment.amount,
      payee: payment.to === this.account ? OWN : payment.to,
      transaction: {
        payment: payment.number,
        nonce: Number(raw.nonce),
        tip: this.#byTip.has(tip) ? Number(tip) : undefined,
      },
    });
  }
}
