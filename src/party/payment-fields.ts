/** The fields by which a signing request refers to a payment (src/payments). */
import { z } from 'zod';

/** An id is compared exactly, so it must not contain anything that is invisible or has two spellings. */
export const paymentIdField = z
  .string()
  .regex(
    /^[\x21-\x7e]([\x20-\x7e]{0,126}[\x21-\x7e])?$/,
    'cannot be used: take 1 to 128 printable ASCII characters, such as invoice-2041',
  );

/** Marks a message as the transaction of a payment. `id`, `by` and `note` are the initiator's word. */
export const paymentTagSchema = z.strictObject({
  id: paymentIdField,
  /** The person who has asked for the transaction on a console. */
  by: z
    .string()
    .regex(/^[ -~]{1,64}$/, 'is not a name')
    .exactOptional(),
  /** The payment's own note, if the request has several payments. */
  note: z.string().max(500).exactOptional(),
  /** For a speed-up or a cancellation: the signed transaction that this one replaces. */
  replaces: z
    .custom<Uint8Array>((value) => value instanceof Uint8Array && value.length <= 512, 'is not a transaction')
    .exactOptional(),
});
export type PaymentTag = z.output<typeof paymentTagSchema>;
