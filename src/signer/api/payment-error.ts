/** The error for payments that are not paid. The command line, the REST API and the SDK all report it. */
import { MpcError, type MpcErrorDetails, UNDECIDED_PAYMENT } from '../../core/errors.js';
import { legible, quoted } from '../../core/untrusted.js';
import { type Duplicate, hasEnded, type Payment } from '../public-types/payment.js';

export const quotedId = (id: string): string => quoted(id, Number.POSITIVE_INFINITY);

export function duplicateText(id: string, duplicate: Duplicate): string {
  const { id: other, from, since } = duplicate;
  const account = from === undefined ? '' : ` from ${from}`;
  return `the payment ${quotedId(id)} may be a duplicate of ${quotedId(other)}${account} (${since.slice(0, 10)}), which has the same payee, asset and amount`;
}

/** Says that a payment has been accepted and is not paid: it has failed, is undecided, or is still open. */
export class PaymentError extends MpcError {
  /** The payment that the error is about, as it was last seen. */
  readonly payment: Payment;
  /** All payments of the call, in its order. Some of them may be paid. */
  readonly payments: readonly Payment[];

  constructor(
    code: MpcError['code'],
    message: string,
    details: MpcErrorDetails & { readonly payment: Payment; readonly payments: readonly Payment[] },
  ) {
    super(code, message, details);
    this.payment = details.payment;
    this.payments = details.payments;
  }

  override get exitStatus(): number {
    return this.code === 'UNDECIDED' ? UNDECIDED_PAYMENT.exit : super.exitStatus;
  }
}

/** The ends of a payment other than `paid`, the one that needs most attention first. */
const UNPAID = [
  {
    state: 'undecided',
    code: 'UNDECIDED',
    verb: 'is undecided',
    hint: 'look its transaction up on the chain, and ask the recipient before you pay again',
  },
  {
    state: 'failed',
    code: 'REJECTED',
    verb: 'has failed',
    hint: 'nothing was paid: to try again, keep the id, and add --retry, or `retry` with its `batch`',
  },
] as const;

/** The reason of a denial has its remedy. Without that, a retry would be denied again. */
const DENIED_HINT =
  'nothing was paid, and the same payment would be denied again: correct it or have the rules changed, and only then retry it';

/** Returns `UNDECIDED` if one of the payments is undecided, or else `REJECTED` if one has failed. */
export function unpaidError(payments: readonly Payment[]): PaymentError | undefined {
  for (const { state, code, verb, hint } of UNPAID) {
    const [payment, ...others] = payments.filter((each) => each.state === state);
    if (payment === undefined) continue;
    const reason = payment.reason === undefined ? '' : `: ${legible(payment.reason, 1000)}`;
    const more = others.length === 0 ? '' : `, like ${others.length} more`;
    const message = `payment ${quotedId(payment.id)} ${verb}${more}${reason}`;
    return new PaymentError(code, message, {
      hint: payment.cause === 'denied' ? DENIED_HINT : hint,
      payment,
      payments,
    });
  }
  return undefined;
}

export function stillOpenError(
  code: MpcError['code'],
  reason: string,
  payments: readonly Payment[],
  details: MpcErrorDetails,
): PaymentError {
  const [payment = payments[0]!, ...others] = payments.filter(({ state }) => !hasEnded(state));
  const verb = others.length === 0 ? 'goes on' : `and ${others.length} more go on`;
  const message = `${reason}; payment ${quotedId(payment.id)} ${verb}`;
  return new PaymentError(code, message, { ...details, payment, payments });
}

/** Whether a party has answered that it does not know a payment. Such a payment has not failed. */
export const isUnknownPayment = (error: unknown): boolean =>
  error instanceof MpcError && error.code === 'USAGE' && error.message.startsWith('there is no payment ');

/**
 * Returns `later`, which is a newer state of `payment`, with the warning of its submission. Throws
 * `DISAGREEMENT` if the id has gone to another order, as it can if a caller has submitted two at different
 * parties.
 */
export function laterStateOf(payment: Payment, later: Payment): Payment {
  const { id, amount, asset, to, chain } = later;
  if (amount === payment.amount && asset === payment.asset && to === payment.to && chain === payment.chain)
    return payment.duplicateOf ? { ...later, duplicateOf: payment.duplicateOf } : later;
  throw new MpcError(
    'DISAGREEMENT',
    `the id ${quotedId(id)} belongs to a payment of ${amount} ${asset} to ${to} on chain ${chain}`,
    { hint: 'look at that payment: an id is paid only once' },
  );
}
