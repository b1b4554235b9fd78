/** The fields by which a signing request refers to a payment (src/treasury/payments). */
import { z } from 'zod';
import {
  cancellationOf,
  isSameContent,
  type TransactionContent,
} from '../../policy/content/ethereum/transfer.js';
import { PAYMENT_CAUSES } from '../public-types/payment.js';
import { otherSendersField, type PaymentTerms, paymentTermsField } from '../storage/audit/fields.js';
import { hashOfContent } from '../storage/audit/request-id.js';

/** An id is compared exactly, so it must not contain anything that is invisible or has two spellings. */
export const paymentIdField = z
  .string()
  .regex(
    /^[\x21-\x7e]([\x20-\x7e]{0,126}[\x21-\x7e])?$/,
    'cannot be used: take 1 to 128 printable ASCII characters, such as invoice-2041',
  );

/** The number of a batch: the hash of its rows. */
export const batchField = z.string().regex(/^[0-9a-f]{32}$/, 'is not the `batch` of a payment');

/** An invoice number as it was typed. */
export const invoiceField = z
  .string()
  .max(100)
  .regex(/^[^\p{Cc}\p{Cs}]+$/u, 'must be one line of text');

export const causeField = z.enum(PAYMENT_CAUSES);

/** Marks a message as the transaction of a payment. Its id, senders and note are the initiator's word. */
export const paymentTagSchema = z.strictObject({
  id: paymentIdField,
  /** Tells the attempts of one id apart. Missing for a payment from before version 0.8. */
  batch: batchField.exactOptional(),
  /** The person who has asked for the transaction on a console. */
  by: z
    .string()
    .regex(/^[ -~]{1,64}$/, 'is not a name')
    .exactOptional(),
  /** Its other senders, such as the first (policy/rules/senders.ts). */
  alsoBy: otherSendersField.exactOptional(),
  /** The payment's own note, if the request has several payments. */
  note: z.string().max(500).exactOptional(),
  /** For a speed-up or a cancellation: the signed transaction that this one replaces. */
  replaces: z
    .custom<Uint8Array>((value) => value instanceof Uint8Array && value.length <= 512, 'is not a transaction')
    .exactOptional(),
  /**
   * The payment request whose row this transaction signs or replaces. The replacement of a payment that has
   * had none names the request that has signed it.
   */
  request: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .exactOptional(),
  /** Set for a speed-up that nobody has asked for. People are not told of it, so it may change only fees. */
  isAutomatic: z.literal(true).exactOptional(),
  /** Missing in a request of version 0.5. */
  terms: paymentTermsField.exactOptional(),
});
export type PaymentTag = z.output<typeof paymentTagSchema>;

/** The most that the notes of one request may take in the audit log, in characters. */
export const MAX_NOTES_LENGTH = 256 * 1024;

/** Returns the terms of an unsigned transaction from the account `from`. A row has no `nonce`. */
export function termsOf(
  { chain, from }: { readonly chain: number; readonly from: string },
  content: TransactionContent,
  fee: bigint,
  nonce?: number,
): PaymentTerms {
  const { to, value, data } = content;
  const terms: PaymentTerms = { fee: String(fee) };
  if (!isSameContent(content, cancellationOf(from)))
    terms.content = hashOfContent(`${chain} ${to} ${value} ${data}`);
  if (nonce !== undefined) terms.nonce = nonce;
  return terms;
}
