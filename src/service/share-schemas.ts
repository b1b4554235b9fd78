/** What `status` says about missing, recovered and old shares: a part of the table in schemas.ts. */
import { z } from 'zod';

export const sharesStatus = {
  /** The first parties that cannot sign with a key, as the parties report their epochs. Missing when there are none. */
  staleShares: z
    .array(
      z.strictObject({
        key: z.string(),
        /** Of a key that this party lacks, as its peers tell. */
        name: z.string().optional(),
        party: z.string(),
        /** The epoch of the party's newest share. Missing when the party has none. */
        epoch: z.int().optional(),
        message: z.string(),
        hint: z.string(),
      }),
    )
    .optional(),
  moreStaleShares: z.int().optional(),
  /** The first keys whose name, kinds or state differ at other holders, as those report. Missing when there are none. */
  differentAttributes: z
    .array(
      z.strictObject({
        key: z.string(),
        parties: z.array(z.string()),
        message: z.string(),
        hint: z.string(),
      }),
    )
    .optional(),
  /** What this party has not got back after a recovery, and what to do. Missing when there is nothing. */
  recovery: z.array(z.string()).optional(),
  /** With the setting `refreshEvery`. */
  refresh: z
    .strictObject({
      everySeconds: z.number(),
      /** How many keys have shares that are older, and when the next key will. */
      due: z.int(),
      next: z.iso.datetime().optional(),
      problems: z.array(z.string()),
    })
    .optional(),
} as const;
