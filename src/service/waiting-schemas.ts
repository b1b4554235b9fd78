/** What the command line asks a daemon in order to find and follow a request. schemas.ts has these commands in its table. */
import { z } from 'zod';
import { requestIdField as id } from './lasting-schemas.js';

const party = z.string();

/** The most ids in an answer of `request-ids`. */
export const MAX_IDS = 10;

export const WAITING_COMMANDS = {
  /** The first whole ids of the open and lasting requests whose ids begin with `digits`. */
  'request-ids': {
    order: z.strictObject({ digits: z.string().regex(/^[0-9a-f]{4,64}$/, 'is not 4 to 64 hex digits') }),
    result: z.strictObject({ event: z.literal('request-ids'), party, ids: z.array(id) }),
  },
  /** For whom an open request waits, as far as this party knows. */
  'waits-for': {
    order: z.strictObject({ id }),
    result: z.strictObject({
      event: z.literal('waits-for'),
      party,
      id,
      /** The rules of this party's approval policy that wait for people, and for which. */
      rules: z.array(z.strictObject({ rule: z.string(), reasons: z.array(z.string()) })),
      /** The parties that have not decided. `hasPolicy`: the party has an approval policy, so its people may decide. */
      parties: z.array(z.strictObject({ name: party, up: z.boolean(), hasPolicy: z.boolean() })),
      /** The id of another request that has reserved or locked the key. */
      keyTakenBy: z.string().optional(),
    }),
  },
} as const;
