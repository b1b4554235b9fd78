/** The schemas of the commands for durable requests. They are part of the table in `schemas.ts`. */

import { z } from 'zod';
import { idempotencyKeyField, noteField } from '../party/request-fields.js';
import { REQUEST_STATES } from '../public-types/request-states.js';
import { transactionField } from '../storage/audit/fields.js';
import { noEffect } from './limit-schemas.js';

/**
 * A request id. All digits are required, because an attacker can craft two requests whose ids begin with the
 * same digits.
 */
export const requestIdField = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'is not the id of a request: give all of its 64 hex digits');

const millisField = z
  .int()
  .min(1)
  .max(2 ** 31 - 1);

export { idempotencyKeyField };

/**
 * The time limits that a caller can set when it calls an operation. They are in milliseconds from the start
 * of the request.
 */
export const limitsSchema = z.strictObject({
  /** The time limit for the whole operation. */
  timeout: millisField.optional(),
  /** The time limit for connecting to all parties that take part. */
  connectTimeout: millisField.optional(),
});

export const commonCallFieldsSchema = limitsSchema.extend({
  /** The requester's note for the approvers. */
  note: noteField.optional(),
  /**
   * Makes the request durable. A later call with the same idempotency key and the same content creates no new
   * request, and gets the result of this one.
   */
  idempotencyKey: idempotencyKeyField.optional(),
  /** Makes the request durable, and returns its id immediately instead of waiting for the result. */
  detach: z.boolean().optional(),
});

const id = requestIdField;
const party = z.string();
const time = z.iso.datetime();
const state = z.enum(REQUEST_STATES);

/**
 * The response to a call with `detach` that arrives at the control socket. The control socket is the local
 * socket through which the operator calls the daemon.
 */
export const detachedSchema = z.strictObject({ event: z.literal('detached'), party, id, state });
export type DetachedResponse = z.output<typeof detachedSchema>;

const durableRequest = z.strictObject({
  id,
  state,
  operation: z.string(),
  summary: z.string(),
  client: z.string().optional(),
  key: z.string().optional(),
  note: z.string().optional(),
  /** All risk flags of the messages. */
  grave: z.array(z.string()).optional(),
  idempotencyKey: z.string().optional(),
  since: time,
  /** `ended` is the time when the request ended. Its result is kept until `until`. */
  ended: time.optional(),
  until: time.optional(),
  /** For an `eth_sendTransaction` request: the transaction, once it is signed. */
  transaction: transactionField.optional(),
});
export type DurableDescription = z.output<typeof durableRequest>;

/** The maximum number of requests in one result of `lasting-requests`. */
export const MAX_LISTED = 100;

export const DURABLE_COMMANDS = {
  /**
   * Returns the state of a durable request, with its result or error. The command succeeds even if the
   * request has failed.
   */
  'request-state': {
    route: {
      operationId: 'getRequestState',
      summary: 'Get the state of a durable request, with its result or error',
      isRepeatable: true,
    },
    waitsFor: 'peers if asked',
    params: z.strictObject({
      id,
      /** How long to wait for the request to end, in milliseconds. */
      wait: millisField.or(z.literal(0)).optional(),
      /** Whether the result should include the request's messages, in the field `items`. */
      messages: z.boolean().optional(),
    }),
    result: z.strictObject({
      event: z.literal('request-state'),
      party,
      ...durableRequest.shape,
      /** The parties that executed the request. */
      parties: z.array(party).optional(),
      /** The operation's `result` event. */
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
      /**
       * The messages of a signing request, in the same form as in the call that made the request. If a client
       * made the request, the messages are available only while the request is open.
       */
      items: z
        .array(z.strictObject({ kind: z.string(), message: z.string(), path: z.string().optional() }))
        .optional(),
    }),
  },
  /** Returns the full id of the only open or durable request whose id begins with `digits`. */
  'request-id': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ digits: z.string().regex(/^[0-9a-f]{4,64}$/, 'is not 4 to 64 hex digits') }),
    result: z.strictObject({ event: z.literal('request-id'), party, id }),
  },
  /** Withdraws an open request that this party has made. */
  cancel: {
    route: {
      operationId: 'cancelRequestWithReason',
      summary: 'Cancel a request of this client, with a reason',
      isRepeatable: false,
    },
    waitsFor: 'nothing',
    params: z.strictObject({ id, reason: z.string().max(200).optional() }),
    result: z.strictObject({ event: z.literal('cancelled'), party, id, state: z.literal('cancelled') }),
  },
  /** Lists durable requests, oldest first. `after` is the id of the last request on the previous page. */
  'lasting-requests': {
    route: {
      operationId: 'queryRequests',
      summary: 'The same as listRequests, with its parameters in the body',
      isRepeatable: true,
    },
    waitsFor: 'nothing',
    params: z.strictObject({
      state: state.optional(),
      key: z.string().max(80).optional(),
      after: id.optional(),
      transactions: noEffect,
    }),
    result: z.strictObject({
      event: z.literal('lasting-requests'),
      party,
      requests: z.array(durableRequest),
      more: z.literal(true).optional(),
    }),
  },
} as const;
