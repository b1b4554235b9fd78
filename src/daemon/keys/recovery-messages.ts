/** The control messages by which a party with recovered shares asks for what it has lost (docs/security/protocol.md §12). */
import { z } from 'zod';
import { entrySchema } from '../../approvals/spend-entries.js';
import { bytesField } from '../../core/codec.js';
import { dateField, timeField } from '../../core/time-fields.js';
import { keyIdField } from '../../party/operations/fields.js';
import { epochField } from '../../protocol/stored-sharing.js';
import { termsSchema } from '../../storage/keystore/terms.js';

/** Most keys that one question or answer names. */
export const MAX_ASKED = 200;

/** Most sharings of a key in a report. */
export const MAX_REPORTED = 512;

/** Most entries of sums in an answer. */
export const MAX_SUMS = 1_000;

const toldEntry = entrySchema.extend({
  rule: z.string().max(200),
  asset: z.string().max(100).optional(),
  conditions: z.string().max(16).optional(),
  until: timeField,
  amount: z.string().regex(/^\d{1,90}(\.\d{1,78})?$/),
});

export const RECOVERY_SCHEMAS = {
  /** The sender has recovered its shares of these keys. `folder`: it has a new state folder. */
  recovering: z.strictObject({ keys: z.array(keyIdField).max(MAX_ASKED), folder: z.boolean() }),
  /** What the sender has of keys that the receiver has recovered. */
  'terms-held': z.strictObject({
    keys: z
      .array(
        z.strictObject({
          key: keyIdField,
          held: z.union([
            /** The sender has no share; the receiver is no holder; the sender lacks the attributes. */
            z.enum(['none', 'removed', 'lost']),
            /** With the sharing in force, and when it was made. */
            z.strictObject({ terms: termsSchema, shid: bytesField(32), since: dateField }),
          ]),
          /** The shids of the sharings that the sender would use with the receiver. */
          sharings: z.array(bytesField(32)).max(MAX_REPORTED).exactOptional(),
          /** The highest epoch of which the sender has a confirmation. */
          confirmed: epochField.nullable().exactOptional(),
          /** Whether the sender's own attributes are from a recovery that is not complete. */
          unverified: z.boolean().exactOptional(),
        }),
      )
      .max(MAX_ASKED),
  }),
  /** The sender's spend totals, for a receiver with a new state folder. */
  remembered: z.strictObject({ sums: z.array(toldEntry).max(MAX_SUMS) }),
} as const;
