/**
 * Tracks the payments that callers intend to make, and maps each transaction of the daemon to its payment.
 *
 * The value identifies the payment, because each `send` step subtracts a unique number of wei from its
 * amount. If the caller sets the fees, a unique tip also identifies the individual call.
 */
import { Transaction } from 'micro-eth-signer';
import type { Cluster } from '../cluster.js';
import { sha256 } from '../fixtures.js';
import { OWN } from '../model/payment-trace.js';
import { GAS, GWEI } from './chain.js';

export interface Payment {
  readonly number: number;
  readonly to: string;
  /** `value` is in wei. `amount` is the same value rounded to tenths of an ether. */
  readonly value: bigint;
  readonly amount: number;
  readonly reverts: boolean;
  readonly approveAfter: number | undefined;
}

export interface Fees {
  readonly maxFeePerGas: bigint;
  readonly maxPriorityFeePerGas: bigint;
}

/** The fields of a decoded transaction. All transactions are of type 2, because the chain has a base fee. */
export type RawFields = Fees & { readonly nonce: bigint; readonly to: string; readonly value: bigint };

export class IntendedPayments {
  /** The address of the treasury, once a caller has asked for it. */
  account: string | undefined;
  readonly #cluster: Cluster;
  readonly #payments: Payment[] = [];
  /** Maps each unique tip to its payment, which includes the approval delay for the call with that tip. */
  readonly #byTip = new Map<bigint, Payment>();
  /** Maps each message number to its payment and fees. */
  readonly #byMessage = new Map<number, Payment & Fees>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Returns a value in wei that is close to `amount` and differs from the value of every other step. */
  valueNear(amount: number): bigint {
    return BigInt(amount) * 10n ** 17n - BigInt(this.#payments.length);
  }

  add(fields: Omit<Payment, 'number'>): Payment {
    const payment = { ...fields, number: this.#payments.length };
    this.#payments.push(payment);
    return payment;
  }

  /** Returns the given fees with the tip raised by a few wei, so that no other call has the same tip. */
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
   * Registers an unsigned transaction that the daemon has filled in, so that the observer recognises it. If
   * several payments have the same value, the transaction belongs to the newest, because the earlier ones are
   * already signed.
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
      fee: Number((maxFeePerGas * GAS) / GWEI),
      payee: payment.to === this.account ? OWN : payment.to,
      transaction: {
        payment: payment.number,
        nonce: Number(raw.nonce),
        tip: this.#byTip.has(tip) ? Number(tip) : undefined,
      },
    });
  }
}
