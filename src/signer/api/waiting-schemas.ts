/**
 * The schemas of the commands that the command line uses to find and follow a request. They are part of the
 * table in `schemas.ts`.
 */
import { z } from 'zod';
import { requestIdField as id } from './durable-schemas.js';
import { noEffect, waitsBecause } from './limit-schemas.js';

const party = z.string();

export const MAX_IDS = 10;

export const WAITING_COMMANDS = {
  /**
   * Returns the full ids that begin with `digits`, among all open requests and all durable requests. At most
   * {@link MAX_IDS} ids are returned.
   */
  'request-ids': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ digits: z.string().regex(/^[0-9a-f]{4,64}$/, 'is not 4 to 64 hex digits') }),
    result: z.strictObject({ event: z.literal('request-ids'), party, ids: z.array(id) }),
  },
  /** Returns the approvers and parties that an open request waits for, as far as this party knows. */
  'waits-for': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ id, limits: noEffect }),
    result: z.strictObject({
      event: z.literal('waits-for'),
      party,
      id,
      /**
       * The rules of this party's approval policy that wait for approvers. `reasons` says which approvals are
       * missing.
       */
      rules: z.array(z.strictObject({ rule: z.string(), reasons: z.array(z.string()) })),
      /**
       * The parties that have not decided yet. `hasPolicy` is true if the party has an approval policy. Such
       * a party may be waiting for approvers.
       */
      parties: z.array(
        z.strictObject({
          name: party,
          up: z.boolean(),
          hasPolicy: z.boolean(),
          /** The version that keeps the party from connecting. */
          otherVersion: z.string().optional(),
        }),
      ),
      /** The id of another request that has reserved or locked the key. */
      keyTakenBy: z.string().optional(),
      waitsBecause,
      /** Set if an approved payment request waits only for its payments. */
      onlyPayments: z.literal(true).optional(),
    }),
  },
} as const;
