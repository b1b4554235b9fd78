/** Follows payments until they have ended, for the command line and the SDK. */
import { isDeepStrictEqual } from 'node:util';
import { MpcError } from '../../core/errors.js';
import { isUnknownPayment, laterStateOf, quotedId, stillOpenError } from '../../signer/api/payment-error.js';
import { isSettled, type Payment } from '../../signer/public-types/payment.js';
import { isTemporary, MAX_UNREACHABLE_MILLIS, type PollOptions, pollUntilEnded } from './poll.js';

/** The parameters of the command `payment` that say what it waits for. */
export interface Until {
  readonly while?: 'waiting' | 'sent';
  readonly final?: true;
}

export interface FollowPaymentsOptions extends Pick<PollOptions, 'signal' | 'hint' | 'away'> {
  /**
   * Returns a payment when what `until` says has happened, or after some time. Returns undefined if the
   * payments must be submitted again.
   */
  readonly ask: (id: string, until: Until) => Promise<Payment | undefined>;
  /** Whether to follow a mined payment until its block is final. */
  readonly final?: boolean | undefined;
  /** Submits all the payments again. Undefined if the caller only watches them. */
  readonly repeat?: (() => Promise<readonly Payment[]>) | undefined;
  readonly changed?: ((payment: Payment) => void) | undefined;
  /** How long the daemon may be unreachable. Default: five minutes. */
  readonly awayMillis?: number | undefined;
}

/**
 * Returns the payments when all have ended. Each id is followed to its latest attempt. Throws the abort
 * reason if the signal is aborted, `DISAGREEMENT` if another batch has taken the place of the caller's
 * orders, and a `PaymentError` with the code `UNREACHABLE` if they cannot be followed any longer.
 */
export async function followPayments(
  submitted: readonly Payment[],
  {
    ask,
    final,
    repeat,
    changed,
    signal,
    hint,
    away,
    awayMillis = MAX_UNREACHABLE_MILLIS,
  }: FollowPaymentsOptions,
): Promise<Payment[]> {
  const payments = [...submitted];
  const update = (payment: Payment, at: number): void => {
    // A caller that only watches has named an id, and no content.
    const later = repeat === undefined ? payment : laterStateOf(payments[at]!, payment);
    if (isDeepStrictEqual(later, payments[at])) return;
    payments[at] = later;
    changed?.(later);
  };
  const poll = async (at: number): Promise<true | undefined> => {
    const { id, state } = payments[at]!;
    if (isSettled(payments[at]!, final)) return true;
    const until: Until = state === 'waiting' || state === 'sent' ? { while: state } : { final: true };
    const payment = await ask(id, until).catch((error: unknown) => {
      // After a fail-over, the new party may never have heard of a payment. Repeating the call is safe.
      if (repeat === undefined || !isUnknownPayment(error)) throw error;
      return undefined;
    });
    if (payment !== undefined) update(payment, at);
    else (await repeat?.())?.forEach(update);
    return isSettled(payments[at]!, final) || undefined;
  };
  const isLost = (error: MpcError): boolean => isTemporary(error) || isUnknownPayment(error);
  try {
    for (const [at, { id }] of submitted.entries())
      await pollUntilEnded(() => poll(at), {
        outlook: `the state of ${quotedId(id)} is unknown`,
        signal,
        hint,
        away,
        awayMillis,
        isLost,
      });
    return payments;
  } catch (cause) {
    signal?.throwIfAborted();
    if (!(cause instanceof MpcError) || cause.code === 'DISAGREEMENT') throw cause;
    // The code of another refusal, such as `REJECTED`, must not reach the caller, who would take it for a
    // failure.
    throw stillOpenError('UNREACHABLE', cause.message, payments, { hint, cause });
  }
}
