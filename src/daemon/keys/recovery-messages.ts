/**
 * The control messages with which a recovering party asks its peers for the state that it has lost
 * (docs/security/protocol.md §12).
 */
import { z } from 'zod';
import { entrySchema } from '../../approvals/spend-entries.js';
import { bytesField } from '../../core/codec.js';
import { dateField, timeField } from '../../core/time-fields.js';
import { keyIdField } from '../../party/request-fields.js';
import { epochField } from '../../protocol/stored-sharing.js';
import { attributesSchema } from '../../storage/keystore/attributes.js';

/** The maximum number of keys in one question or answer. */
export const MAX_ASKED = 200;

/** The maximum number of sharings of one key in a report. */
export const MAX_REPORTED = 512;

/** The maximum number of spend entries in an answer. */
export const MAX_SPEND_ENTRIES = 1_000;

const reportedSpendEntry = entrySchema.extend({
  rule: z.string().max(200),
  asset: z.string().max(100).optional(),
  conditions: z.string().max(16).optional(),
  until: timeField,
  amount: z.string().regex(/^\d{1,90}(\.\d{1,78})?$/),
});

export const RECOVERY_SCHEMAS = {
  /**
   * The sender has recovered its shares of these keys. `folder` is true if the sender has a new state folder.
   */
  recovering: z.strictObject({ keys: z.array(keyIdField).max(MAX_ASKED), folder: z.boolean() }),
  /** The sender's report on the keys that the receiver has recovered. */
  'terms-held': z.strictObject({
    keys: z
      .array(
        z.strictObject({
          key: keyIdField,
          held: z.union([
            /**
             * `none`: the sender has no share of the key. `removed`: the receiver is not a holder of the key.
             * `lost`: the sender does not know the key's attributes.
             */
            z.enum(['none', 'removed', 'lost']),
            /**
             * The key's attributes, the id of the sharing in force, and the time at which that sharing was
             * created.
             */
            z.strictObject({ terms: attributesSchema, shid: bytesField(32), since: dateField }),
          ]),
          /** The ids of the sharings that the sender would use together with the receiver. */
          sharings: z.array(bytesField(32)).max(MAX_REPORTED).exactOptional(),
          /** The highest epoch for which the sender has a confirmation. */
          confirmed: epochField.nullable().exactOptional(),
          /** Whether the sender's own attributes come from a recovery that is not complete yet. */
          unverified: z.boolean().exactOptional(),
        }),
      )
      .max(MAX_ASKED),
  }),
  /** The sender's spend totals, for a receiver with a new state folder. */
  remembered: z.strictObject({ sums: z.array(reportedSpendEntry).max(MAX_SPEND_ENTRIES) }),
} as const;
