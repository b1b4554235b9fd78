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

/** Returns the words with which a caller asks for the retry of these batches. */
export type RetryWords = (batches: readonly string[]) => string;

const repeatCall: RetryWords = (batches) =>
  `repeat the call with \`retry\`: ${JSON.stringify(batches.length === 1 ? batches[0] : batches)}`;

function hintForFailed(failed: readonly Payment[], isList: boolean, retryWords: RetryWords): string {
  const retried = failed.filter(({ cause }) => !isList || cause !== 'cancelled');
  if (retried.length === 0)
    return 'a retry of several payments leaves out one that was cancelled by its id: remove it, or retry it by itself';
  const unpaid = isList ? 'a failed payment has paid nothing' : 'nothing was paid';
  const retry = retryWords([...new Set(retried.map(({ batch }) => batch))]);
  // The reason of a denial has its remedy.
  return failed[0]!.cause === 'denied'
    ? `${unpaid}, and the same payment would be denied again: correct it or have the rules changed, and then ${retry}`
    : `${unpaid}: to try again, ${retry}`;
}

const UNDECIDED_HINT = 'look its transaction up on the chain, and ask the recipient before you pay again';

/** The ends of a payment other than `paid`, the one that needs most attention first. */
const UNPAID = [
  { state: 'undecided', code: 'UNDECIDED', verb: 'is undecided' },
  { state: 'failed', code: 'REJECTED', verb: 'has failed' },
] as const;

/** Returns `UNDECIDED` if one of the payments is undecided, or else `REJECTED` if one has failed. */
export function unpaidError(payments: readonly Payment[], retryWords = repeatCall): PaymentError | undefined {
  for (const { state, code, verb } of UNPAID) {
    const unpaid = payments.filter((each) => each.state === state);
    const [payment, ...others] = unpaid;
    if (payment === undefined) continue;
    const reason = payment.reason === undefined ? '' : `: ${legible(payment.reason, 1000)}`;
    const more = others.length === 0 ? '' : `, like ${others.length} more`;
    const message = `payment ${quotedId(payment.id)} ${verb}${more}${reason}`;
    const hint = state === 'failed' ? hintForFailed(unpaid, payments.length > 1, retryWords) : UNDECIDED_HINT;
    return new PaymentError(code, message, { hint, payment, payments });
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

type Transfer = Pick<Payment, 'amount' | 'asset' | 'to' | 'chain'>;

export const isSameTransfer = (a: Transfer, b: Transfer): boolean =>
  a.amount === b.amount && a.asset === b.asset && a.to === b.to && a.chain === b.chain;

/**
 * Returns `later`, which is a newer state or attempt of `payment`, with the warning of its submission. Throws
 * `DISAGREEMENT` if the id has gone to another order, as it does if the payment is corrected.
 */
export function laterStateOf(payment: Payment, later: Payment): Payment {
  if (isSameTransfer(payment, later))
    return payment.duplicateOf ? { ...later, duplicateOf: payment.duplicateOf } : later;
  const { id, amount, asset, to, chain, batch } = later;
  throw new MpcError(
    'DISAGREEMENT',
    `the id ${quotedId(id)} now belongs to a payment of ${amount} ${asset} to ${to} on chain ${chain}, in the batch ${batch}`,
    { hint: 'follow that payment by its id, and do not pay in another way' },
  );
}
