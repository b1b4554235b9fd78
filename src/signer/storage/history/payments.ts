/**
 * Adds the outcomes of payments to the history entries of their requests.
 *
 * A payment has several requests if it is sped up, cancelled, asked for again, or taken over by
 * another party. It must still count once. So only one request gets its outcome: the one that the payment's
 * latest record names. In all others, its state is `elsewhere`. A payment that fails without a transaction
 * has nothing to count, so if no record names a request, all its requests get that outcome.
 */
import type { AuditRecord } from '../audit/record.js';
import { HISTORY_VERSION, type HistoryPayment, type PaymentLine, type StoredHistoryEntry } from './entry.js';

export type NewPaymentLine = Omit<PaymentLine, 'n'>;
type Messages = Pick<StoredHistoryEntry, 'id' | 'key' | 'messages'>;

/** Returns the name that identifies a payment in a cluster. Its id alone is unique only in its account. */
export const nameOfPayment = (key: string | undefined, path: string | undefined, id: string): string =>
  `${key}/${path ?? ''} ${id}`;

export const paymentsIn = ({ key, messages = [] }: Messages): string[] =>
  messages.flatMap(({ path, payment }) => (payment ? nameOfPayment(key, path, payment.id) : []));

/** Returns the line for a record. A payment that is still waiting has no outcome, and gets no line. */
export function paymentLineOf(
  record: Extract<AuditRecord, { event: 'payment' }>,
): NewPaymentLine | undefined {
  const { time, key, path, payment, request, state, transactionHash, fee, feeAsset, reason, n, hash } =
    record;
  if (state === 'waiting') return undefined;
  return {
    version: HISTORY_VERSION,
    time,
    outcomeOf: nameOfPayment(key, path, payment),
    request,
    outcome: { state, transactionHash, fee, feeAsset, reason },
    record: [n, hash.slice(0, 16)],
  };
}

/**
 * Returns the messages of a request with the outcomes of their payments. `linesOf` returns the lines of a
 * payment, the most authoritative first.
 */
export function withOutcomes(
  { id, key, messages }: Messages,
  linesOf: (name: string) => readonly NewPaymentLine[],
): StoredHistoryEntry['messages'] {
  return messages?.map((message) => {
    const { path, payment } = message;
    if (payment === undefined) return message;
    const lines = linesOf(nameOfPayment(key, path, payment.id));
    const request =
      lines.find((line) => line.request !== undefined)?.request ?? (isUnsent(lines[0]) ? id : undefined);
    if (request === undefined) return message;
    const outcome =
      request === id ? lines[0]!.outcome : ({ state: 'elsewhere', countedIn: request } as const);
    return { ...message, payment: { ...withoutOutcome(payment), ...outcome } };
  });
}

const isUnsent = (line: NewPaymentLine | undefined): boolean =>
  line?.outcome.state === 'failed' && line.outcome.transactionHash === undefined;

const withoutOutcome = ({ id, by, note, payee, replaces }: HistoryPayment): HistoryPayment => ({
  id,
  by,
  note,
  payee,
  replaces,
});
