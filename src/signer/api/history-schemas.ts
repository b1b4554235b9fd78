/** The schemas of the commands for requests that have ended. They are part of the table in `schemas.ts`. */
import { z } from 'zod';
import { entrySchema } from '../storage/history/entry.js';
import { filterSchema } from '../storage/history/filter.js';

export const earlierRejectionSchema = z.strictObject({
  id: z.string(),
  person: z.string(),
  /** When this party learned of the rejection. */
  time: z.iso.datetime(),
  reason: z.string().optional(),
});
export type EarlierRejection = z.output<typeof earlierRejectionSchema>;

/**
 * The rejections by approvers of similar earlier requests. A request is similar if it has the same key, and
 * at least one of the same messages.
 */
export const earlierRejections = z.array(earlierRejectionSchema).optional();

/** Why a request may pay something twice. Never sent to clients. */
export const paymentWarnings = z.array(z.string()).optional();

/**
 * Returns the schemas of the history commands. `id` is the schema of a request id, and `message` is the
 * schema of a decoded message.
 */
export const historyCommands = <M extends z.ZodType>(id: z.ZodString, message: M) =>
  ({
    /** Returns one page of the ended requests that match a filter, newest first. */
    history: {
      route: 'socket',
      waitsFor: 'nothing',
      params: z.strictObject({
        ...filterSchema.shape,
        limit: z.int().min(1).max(200).optional(),
        /** The id of the last request on the previous page. */
        after: z.string().max(64).optional(),
      }),
      result: z.strictObject({
        event: z.literal('history'),
        party: z.string(),
        requests: z.array(entrySchema),
        more: z.boolean(),
        warnings: z.array(z.string()),
      }),
    },
    /**
     * Returns the stored copy of a request, with its messages as the approvers saw them. Only requests that
     * approvers have decided on are stored.
     */
    'kept-request': {
      route: 'socket',
      waitsFor: 'nothing',
      params: z.strictObject({ id }),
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
