/**
 * Names the retries of a failed payment: `ID#2`, `ID#3` and so on. A failure is final, so all callers
 * arrive at the same id, and that id pays once.
 */
import { MpcError } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import { isUnknownPayment, quotedId } from '../../signer/api/payment-error.js';
import { paymentIdField } from '../../signer/party/payment-fields.js';
import type { Payment } from '../../signer/public-types/payment.js';

export interface Attempts {
  /** The last attempt that was submitted. */
  readonly latest: Payment;
  /** Returns the id to submit for a retry. That is the id of `latest`, unless it has failed. */
  retryId(): string;
}

/** No id ends in a space, so `Invoice #12` is no retry. */
const RETRY_ID = /^(.*[^ ])#([2-9]|[1-9]\d+)$/;

/** Returns the id of the previous attempt, if `id` looks like that of a retry. */
export function attemptBefore(id: string): string | undefined {
  const [, stem, number] = RETRY_ID.exec(id) ?? [];
  return stem === undefined || number === '2' ? stem : `${stem}#${Number(number) - 1}`;
}

/** Returns the id of the first attempt, if `id` looks like that of a retry. */
export const firstAttemptOf = (id: string): string | undefined => RETRY_ID.exec(id)?.[1];

/** Returns the id of the next attempt, if `id` looks like that of a retry. */
export function attemptAfter(id: string): string | undefined {
  const [, stem, number] = RETRY_ID.exec(id) ?? [];
  return stem && `${stem}#${Number(number) + 1}`;
}

export const isId = (text: string): boolean => paymentIdField.safeParse(text).success;

/** Runs the command `payment` for one account. It answers with the latest attempt of the id. */
type Ask = (id: string) => Promise<{ readonly payment: Payment }>;

export async function findPayment(ask: Ask, id: string): Promise<Payment | undefined> {
  try {
    return isId(id) ? (await ask(id)).payment : undefined;
  } catch (error) {
    if (!isUnknownPayment(error)) throw error;
    return undefined;
  }
}

export const transferText = ({ amount, asset, to, chain }: Payment): string =>
  `${amount} ${legible(asset, 64)} to ${to} on chain ${chain}`;

export const retriedText = (failed: string, latest: Payment): string =>
  `${quotedId(failed)} has failed, and its retry is ${quotedId(latest.id)} (${latest.state}): ${transferText(latest)}`;

export async function attemptsOf(given: Payment, ask: Ask): Promise<Attempts> {
  const find = (id: string): Promise<Payment | undefined> => findPayment(ask, id);
  const refuse = (why: string): never => {
    throw new MpcError('USAGE', `payment ${quotedId(given.id)} cannot be retried: ${why}`, {
      hint: 'check in `ecdsa-mpc payments` that it is not paid, and pay it under a new id',
    });
  };
  const latest = (await find(given.id)) ?? given;
  // An id such as `invoice#41` is a retry only if `invoice` is a payment.
  const stem = firstAttemptOf(latest.id);
  const ofStem = stem === undefined ? undefined : await find(stem);
  const retryId = (): string => {
    if (latest.state !== 'failed') return latest.id;
    if (ofStem && ofStem.id !== latest.id)
      refuse(`its id is that of a retry of ${quotedId(stem!)}, but no retry is due there`);
    const next = ofStem ? attemptAfter(latest.id)! : `${latest.id}#2`;
    return isId(next)
      ? next
      : refuse(`with ${next.slice(next.lastIndexOf('#'))}, its id would have more than 128 characters`);
  };
  return { latest, retryId };
}
