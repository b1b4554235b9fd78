/**
 * What only this party knows about a payment. It is stored with the claim, because a table of its own would
 * double the memory that a kept id takes.
 */
import { z } from 'zod';
import { PAYMENT_STATES } from '../../core/payment.js';

const state = z.enum(PAYMENT_STATES);
const text = z.string().optional();

/** The transaction that has used the payment's nonce, as this party's node has shown it. */
const minedSchema = z.strictObject({
  state,
  reason: text,
  hash: z.string(),
  block: z.int(),
  /** In wei. Missing if the node does not say. */
  fee: text,
  final: z.literal(true).optional(),
});
export type Mined = z.output<typeof minedSchema>;

export const progressSchema = z.strictObject({
  /**
   * Set if the payment was submitted at this party, which therefore reports its states. It is the access key
   * id of the client, or '' for the operator and the console.
   */
  owner: text,
  /** The latest state that this party has reported. */
  reported: state.optional(),
  mined: minedSchema.optional(),
  /** The latest speed-up or cancellation that was asked for at this party. */
  replacement: z
    .strictObject({
      kind: z.enum(['speed-up', 'cancel']),
      state: z.enum(['waiting', 'sent', 'failed']),
      request: text,
      reason: text,
    })
    .optional(),
});
export type Progress = z.output<typeof progressSchema>;
