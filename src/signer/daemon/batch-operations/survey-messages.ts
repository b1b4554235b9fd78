/**
 * The questions that an initiator sends to its peers before a batch operation (a refresh or resharing of many
 * keys), and their answers (docs/security/protocol.md §12).
 */
import { z } from 'zod';
import { bytesField } from '../../../core/codec.js';
import { MAX_BATCH_OPERATION_KEYS } from '../../party/operations/batch-entry.js';
import { anyPartiesField, keyIdField } from '../../party/request-fields.js';

/**
 * A `holdings-answer` gives only the first half of each key id. Any party can get this answer, even about
 * keys that it does not hold. With the whole id, that party could ask for the public key and the BIP-32 chain
 * code.
 */
export const PREFIX_BYTES = 8;
export const prefixOf = (keyId: string): string => keyId.slice(0, 2 * PREFIX_BYTES);

export const MAX_HOLDINGS = 100_000;

const id = bytesField(32);
const verdict = z.enum(['allow', 'wait', 'deny']);
export type PreviewVerdict = z.output<typeof verdict>;

export const SURVEY_SCHEMAS = {
  /**
   * Asks for the keys that at least one of `parties` may hold. A key also counts if an approved resharing
   * could still give one of them a share.
   */
  holdings: z.strictObject({ id, parties: anyPartiesField }),
  /** The answer to `holdings`: the id prefixes of the keys that were found, concatenated. */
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
  /** Asks how the receiver would decide on a request from the sender to refresh each of these keys. */
  'refresh-preview': z.strictObject({ id, keys: z.array(keyIdField).max(MAX_BATCH_OPERATION_KEYS) }),
  /**
   * The answer to `refresh-preview`: one verdict per key, in the same order. `hasBatchHook` is true if the
   * sender has an approval hook that decides on a batch operation as a whole. The verdicts do not predict
   * that hook's decision.
   */
  'refresh-preview-answer': z.strictObject({
    id,
    verdicts: z.array(verdict).max(MAX_BATCH_OPERATION_KEYS),
    hasBatchHook: z.boolean(),
  }),
} as const;
