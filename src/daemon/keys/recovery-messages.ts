/** The control messages by which a party with recovered shares asks for what it has lost (docs/protocol.md §12). */
import { z } from 'zod';
import { MAX_SUSPENDED, personField } from '../../approvals/people.js';
import { entrySchema } from '../../approvals/spending.js';
import { bytesField } from '../../core/codec.js';
import { dateField, timeField } from '../../core/time-fields.js';
import { keyIdField } from '../../party/operations/fields.js';
import { termsSchema } from '../../storage/keystore/terms.js';

/** Most keys that one question or answer names. */
export const MAX_ASKED = 200;

/** Most entries of sums, and most frozen keys, in an answer. */
export const MAX_SUMS = 1_000;
export const MAX_FROZEN_KEYS = 10_000;

const toldEntry = entrySchema.extend({
  rule: z.string().max(200),
  asset: z.string().max(100).optional(),
  conditions: z.string().max(16).optional(),
  until: timeField,
  amount: z.string().regex(/^\d{1,90}(\.\d{1,78})?$/),
});

export const RECOVERY_SCHEMAS = {
  /** The sender has recovered its shares of these keys, and lacks their terms. `folder`: it has lost its whole state folder. */
  recovering: z.strictObject({ keys: z.array(keyIdField).max(MAX_ASKED), folder: z.boolean() }),
  /** The terms of keys at the sender. `none`: it has no share of the key. `lost`: it lacks the terms, too. */
  'terms-held': z.strictObject({
    keys: z
      .array(
        z.strictObject({
          key: keyIdField,
          held: z.union([
            z.enum(['none', 'lost']),
            /** With the sharing in force, and when it was made. */
            z.strictObject({ terms: termsSchema, shid: bytesField(32), since: dateField }),
          ]),
        }),
      )
      .max(MAX_ASKED),
  }),
  /** Whom the receiver had suspended and what its operator had frozen, as the sender remembers; and the sender's sums. */
  remembered: z.strictObject({
    suspended: z.array(personField).max(MAX_SUSPENDED),
    frozen: z.array(keyIdField).max(MAX_FROZEN_KEYS),
    sums: z.array(toldEntry).max(MAX_SUMS),
  }),
} as const;
