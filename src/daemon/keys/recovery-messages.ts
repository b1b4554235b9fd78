/**
 * The messages between daemons with which a party completes its recovery from backups
 * (docs/security/protocol.md §12). The party asks its peers for what it has lost:
 *
 * - The current attributes of its keys: name, message types and state.
 * - The spend totals: the amounts that were signed in the last 24 hours, which count against daily limits.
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

/** The maximum number of sharings that an answer lists for one key. */
export const MAX_REPORTED = 512;

/**
 * The maximum number of entries in an answer with spend totals. An entry is the amount that was signed under
 * one approval rule in one time slot.
 */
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
   * The question. The sender has recovered its shares of `keys`, and asks what the receiver knows about these
   * keys. If `folder` is true, the sender has a new state folder and asks for the receiver's spend totals.
   */
  recovering: z.strictObject({ keys: z.array(keyIdField).max(MAX_ASKED), folder: z.boolean() }),
  /** The answer to `recovering`: what the sender knows about each key that the receiver has recovered. */
  'terms-held': z.strictObject({
    keys: z
      .array(
        z.strictObject({
          key: keyIdField,
          held: z.union([
            /**
             * Why the sender reports no attributes:
             *
             * - `none`: the sender has no share of the key.
             * - `removed`: the receiver is not a holder of the sender's current sharing.
             * - `lost`: the sender does not know the key's attributes either.
             */
            z.enum(['none', 'removed', 'lost']),
            /**
             * The key's attributes (`terms`), the id of its current sharing (`shid`), and the time at which
             * that sharing was created (`since`).
             */
            z.strictObject({ terms: attributesSchema, shid: bytesField(32), since: dateField }),
          ]),
          /** The ids of the sender's sharings that the sender is willing to use with the receiver. */
          sharings: z.array(bytesField(32)).max(MAX_REPORTED).exactOptional(),
          /**
           * The highest epoch for which the sender has a confirmation: the proof that all holders have stored
           * their shares.
           */
          confirmed: epochField.nullable().exactOptional(),
          /**
           * True if the sender is still recovering the key too. The attributes in `held` may then be
           * outdated.
           */
          unverified: z.boolean().exactOptional(),
        }),
      )
      .max(MAX_ASKED),
  }),
  /** The answer to `recovering` with `folder` set: the sender's spend totals. */
  remembered: z.strictObject({ sums: z.array(reportedSpendEntry).max(MAX_SPEND_ENTRIES) }),
} as const;
