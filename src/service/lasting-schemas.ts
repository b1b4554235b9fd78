/** What users may ask about lasting requests, and what the daemon answers. schemas.ts has these commands in its table. */

import { z } from 'zod';
import { REQUEST_STATES } from '../daemon/requests/states.js';
import { noteField } from '../party/operations/fields.js';
import { transactionField } from '../storage/audit/fields.js';

/** Require the full id: an attacker can craft two requests whose ids share a prefix. */
export const requestIdField = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'is not the id of a request: give all of its 64 hex digits');

const millisField = z
  .int()
  .min(1)
  .max(2 ** 31 - 1);

export const idempotencyKeyField = z
  .string()
  .regex(/^[\x20-\x7e]{1,255}$/, 'cannot be used: take 1 to 255 printable ASCII characters, such as a UUID');

/** The time limits that a caller gives beside the order of an operation, in milliseconds from the request on. */
export const limitsSchema = z.strictObject({
  /** The time until the operation is done. */
  timeout: millisField.optional(),
  /** The time until all participants are connected. */
  connectTimeout: millisField.optional(),
});

/** The fields that the order of every operation may have. */
export const askingSchema = limitsSchema.extend({
  /** The asker's own word for approvers. */
  note: noteField.optional(),
  /** Makes the request last. The same key with the same content is the same request. */
  idempotencyKey: idempotencyKeyField.optional(),
  /** Makes the request last, and has its id answered at once. */
  detach: z.boolean().optional(),
});

const id = requestIdField;
const party = z.string();
const time = z.iso.datetime();
const state = z.enum(REQUEST_STATES);

/** The answer of the control socket to an order with `detach`. */
export const detachedSchema = z.strictObject({ event: z.literal('detached'), party, id, state });
export type Detached = z.output<typeof detachedSchema>;

const lastingRequest = z.strictObject({
  id,
  state,
  operation: z.string(),
  summary: z.string(),
  client: z.string().optional(),
  key: z.string().optional(),
  note: z.string().optional(),
  /** All that is grave about the messages. */
  grave: z.array(z.string()).optional(),
  idempotencyKey: z.string().optional(),
  since: time,
  /** When the request has ended, and until when its end is kept. */
  ended: time.optional(),
  until: time.optional(),
  /** Of `eth_sendTransaction`, once it is signed. */
  transaction: transactionField.optional(),
});
export type LastingDescription = z.output<typeof lastingRequest>;

/** The most requests in one answer of `lasting-requests`. */
export const MAX_LISTED = 100;

export const LASTING_COMMANDS = {
  /** The state of a lasting request, and its result or error. A request that has failed is no error of this command. */
  'request-state': {
    order: z.strictObject({
      id,
      /** How long to wait for the end, in milliseconds. */
      wait: millisField.or(z.literal(0)).optional(),
      /** Asks for `items`. */
      messages: z.boolean().optional(),
    }),
    result: z.strictObject({
      event: z.literal('request-state'),
      party,
      ...lastingRequest.shape,
      /** The parties that have carried the request out. */
      parties: z.array(party).optional(),
      /** The event `result` of the operation. */
      result: z.record(z.string(), z.unknown()).optional(),
      error: z
        .strictObject({
          code: z.string(),
          message: z.string(),
          hint: z.string().optional(),
          culprits: z.array(party),
          exit: z.int(),
        })
        .optional(),
      /** The messages of a signing, as orders have them. Those of clients are not kept after the end. */
      items: z
        .array(z.strictObject({ kind: z.string(), message: z.string(), path: z.string().optional() }))
        .optional(),
    }),
  },
  /** The whole id of the one open or lasting request whose id begins with `digits`. */
  'request-id': {
    order: z.strictObject({ digits: z.string().regex(/^[0-9a-f]{4,64}$/, 'is not 4 to 64 hex digits') }),
    result: z.strictObject({ event: z.literal('request-id'), party, id }),
  },
  /** Withdraws an open request that this party has made. */
  cancel: {
    order: z.strictObject({ id, reason: z.string().max(200).optional() }),
    result: z.strictObject({ event: z.literal('cancelled'), party, id, state: z.literal('cancelled') }),
  },
  /** Lasting requests, the oldest first. `after` is the id of the last request of the answer before. */
  'lasting-requests': {
    order: z.strictObject({
      state: state.optional(),
      key: z.string().max(80).optional(),
      after: id.optional(),
      /** Asks for the field `transaction`. Default: true for clients, and false at the control socket, where the SDK of 0.3 refuses new fields. */
      transactions: z.boolean().optional(),
    }),
    result: z.strictObject({
      event: z.literal('lasting-requests'),
      party,
      requests: z.array(lastingRequest),
      /** Set when further requests follow. */
      more: z.literal(true).optional(),
    }),
  },
} as const;
