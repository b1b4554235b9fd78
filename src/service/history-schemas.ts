/** The commands on requests that have ended, as rows of the table in schemas.ts. */
import { z } from 'zod';
import { earlierRejectionSchema } from '../daemon/history/earlier-rejections.js';
import { entrySchema } from '../storage/history/entry.js';
import { filterSchema } from '../storage/history/filter.js';

/** People's rejections of other requests that had a message of this one, for the same key. */
export const earlierRejections = z.array(earlierRejectionSchema).optional();

/** `id` is the schema of a request's id, and `message` that of a message as this party has read it. */
export const historyCommands = <M extends z.ZodType>(id: z.ZodString, message: M) =>
  ({
    /** One page of the ended requests that match a filter, the newest first. */
    history: {
      order: z.strictObject({
        ...filterSchema.shape,
        limit: z.int().min(1).max(200).optional(),
        /** The id of the last request of the page before. */
        after: z.string().max(64).optional(),
      }),
      result: z.strictObject({
        event: z.literal('history'),
        party: z.string(),
        requests: z.array(entrySchema),
        /** Whether another page follows. */
        more: z.boolean(),
        /** Why the answer may lack requests. */
        warnings: z.array(z.string()),
      }),
    },
    /** A request that people have decided on, as they saw it. */
    'kept-request': {
      order: z.strictObject({ id }),
      result: z.strictObject({
        event: z.literal('kept-request'),
        party: z.string(),
        id,
        summary: z.string(),
        note: z.string().optional(),
        messages: z.array(message),
      }),
    },
  }) as const;
