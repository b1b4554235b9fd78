/** The control messages with which an initiator surveys its peers before a batch operation (docs/security/protocol.md §12). */
import { z } from 'zod';
import { bytesField } from '../../core/codec.js';
import { MAX_LOT_KEYS } from '../../party/lots/entry.js';
import { anyPartiesField, keyIdField } from '../../party/operations/fields.js';

/** Answers name keys by half of their ids: with a whole id, a party that is no holder could ask for the public key and chain code. */
export const PREFIX_BYTES = 8;
export const prefixOf = (keyId: string): string => keyId.slice(0, 2 * PREFIX_BYTES);

/** The most keys in one `holdings-answer`. */
export const MAX_HOLDINGS = 100_000;

const id = bytesField(32);
const verdict = z.enum(['allow', 'wait', 'deny']);
export type Verdict = z.output<typeof verdict>;

export const SURVEY_SCHEMAS = {
  /** Which keys of the receiver does one of these parties hold, or could it hold without a new approval? */
  holdings: z.strictObject({ id, parties: anyPartiesField }),
  /** The concatenated id prefixes of these keys. */
  'holdings-answer': z.strictObject({
    id,
    prefixes: z.custom<Uint8Array>(
      (value) =>
        value instanceof Uint8Array &&
        value.length % PREFIX_BYTES === 0 &&
        value.length <= MAX_HOLDINGS * PREFIX_BYTES,
      'is not a list of keys',
    ),
  }),
  /** How would the receiver decide on the sender's request to refresh each of these keys? */
  'refresh-preview': z.strictObject({ id, keys: z.array(keyIdField).max(MAX_LOT_KEYS) }),
  /** The verdicts, in the same order. `hasBatchHook`: an approval hook decides on whole batches, which no verdict predicts. */
  'refresh-preview-answer': z.strictObject({
    id,
    verdicts: z.array(verdict).max(MAX_LOT_KEYS),
    hasBatchHook: z.boolean(),
  }),
} as const;
