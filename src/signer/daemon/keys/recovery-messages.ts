/**
 * The messages between daemons with which a party completes its recovery from backups
 * (docs/security/protocol.md §12). The party asks its peers for the current attributes of its keys: name,
 * message types and state.
 */
import { z } from 'zod';
import { bytesField } from '../../../core/codec.js';
import { dateField } from '../../../core/time-fields.js';
import { epochField } from '../../../mpc/protocol/stored-sharing.js';
import { attributesSchema } from '../../../policy/key-attributes.js';
import { keyIdField } from '../../party/request-fields.js';

/** The maximum number of keys in one question or answer. */
export const MAX_ASKED = 200;

/** The maximum number of sharings that an answer lists for one key. */
export const MAX_REPORTED = 512;

export const RECOVERY_SCHEMAS = {
  /**
   * The question. The sender has recovered its shares of `keys`, and asks what the receiver knows about these
   * keys.
   */
  recovering: z.strictObject({ keys: z.array(keyIdField).max(MAX_ASKED) }),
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
} as const;
