/**
 * How the audit logs of formats 1 to 8 differ from the present one (see `FORMAT_VERSION` in record.ts). A log
 * cannot be converted, because that would break its hash chain. So its readers ask this file, and verify each
 * record under the rules of the version that wrote it.
 */
import type { RecordedPaymentTag } from './fields.js';
import type { AuditEvent, AuditEventOf } from './record.js';

type RequestEvent = AuditEventOf<'requested' | 'carried' | 'rejection'>;

// Format 1

/** The format of the records that follow. Only the records of format 1 do not name it. */
export const formatOf = ({ format = 1 }: AuditEventOf<'opened' | 'continued'>): number => format;

/** Whether the request has a field with which format 1 described its only message. */
export const hasFormat1Fields = ({ messageHash, messageBytes }: RequestEvent): boolean =>
  (messageHash ?? messageBytes) !== undefined;

/** Returns the `items` of a request. Format 1 has the hash and the length of one message instead. */
export const itemsOf = ({
  items,
  messageHash,
  messageBytes = 0,
}: RequestEvent): readonly string[] | undefined =>
  messageHash === undefined ? items : [`bytes ${messageHash} ${messageBytes}`];

/** Format 1 has no `done`, but a record of success for each operation. Returns its signatures, if any. */
export const signaturesInFormat1 = (
  record: AuditEventOf<'signed' | 'refreshed' | 'generated'>,
): string[] | undefined =>
  record.event === 'signed' && record.signature !== undefined ? [record.signature] : undefined;

// Formats 1 to 3

/** The first format whose records have all the fields from which a request's id is computed. */
export const FORMAT_WITH_IDS = 4;

/**
 * Whether the request was recorded before {@link FORMAT_WITH_IDS}. It may have been carried over into a file
 * of a later format. For such a request:
 *
 * - The id cannot be computed again, and the log lacks the data to check who allowed it.
 * - A `carried` record does not say who approved it.
 * - No end is final, because the initiator could send it again.
 */
export const predatesIds = ({ nonce }: RequestEvent): boolean => nonce === undefined;

// Format 4

/**
 * Whether a rule with the field `contract` counted a call with attached native coin, such as ETH, as a
 * payment of that coin. Version 0.3 did so, with the decoded fields of {@link asCoinPayment}.
 */
export const countedCallsAsCoinPayments = (format: number): boolean => format < 5;

export const asCoinPayment = <Fields extends object>(fields: Fields, coin: string | undefined): Fields => ({
  asset: coin,
  amount: '0',
  ...fields,
});

// Format 5

/**
 * Whether the decision may be that of version 0.4 or earlier, which knew only the wildcards of
 * {@link wildcardsInVersion04}. `version` is undefined if the file that names it was not provided.
 */
export const mayBeBefore05 = (version: string | undefined): boolean =>
  version === undefined || /^0\.[0-4]\./.test(version);

export const wildcardsInVersion04 = (names: readonly string[] | undefined): string[] | undefined =>
  names?.filter((name) => name.startsWith('*.'));

// Format 6

/** Whether the payment lacks both fields that format 7 added. The request's id then leaves them out. */
export const predatesPaymentRequests = ({ request, terms }: RecordedPaymentTag): boolean =>
  (request ?? terms) === undefined;

/** Whether a transaction counted towards the limits in full, even if it replaced another one. */
export const countedReplacementsInFull = (format: number): boolean => format < 7;

// Formats 1 to 8

/** Whether an omitted field of a rule allowed anything, where it has a default now. */
export const predatesDefaults = (format: number): boolean => format < 9;

/** Whether the record names a batch, although its format has only one attempt for each payment id. */
export function hasEarlyBatch(record: AuditEvent, format: number): boolean {
  if (format >= 9) return false;
  if (record.event === 'payment') return record.batch !== undefined;
  return 'payments' in record && record.payments?.some((tag) => 'batch' in tag) === true;
}
