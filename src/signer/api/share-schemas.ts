/** The fields in the result of `status` that report missing, recovered and old shares. */
import { z } from 'zod';

export const sharesStatus = {
  /**
   * The parties that cannot sign with a key, because their share is missing or outdated. This is judged from
   * the epochs that the parties report. The list is limited in length, and is omitted if it would be empty.
   */
  staleShares: z
    .array(
      z.strictObject({
        key: z.string(),
        /** For a key that this party does not have: its name, according to the peers. */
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
  /**
   * The keys whose attributes (name, message types or state) differ between this party and other holders. The
   * list is limited in length, and is missing if it would be empty.
   */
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
  /**
   * Messages that say which data is still missing after a recovery, and what to do about it. Omitted if there
   * are none.
   */
  recovery: z.array(z.string()).optional(),
  /** The state of scheduled refreshes. Present only with the setting `refreshEvery`. */
  refresh: z
    .strictObject({
      everySeconds: z.number(),
      /**
       * `due` is the number of keys whose shares are older than `everySeconds`. `next` is the time when the
       * next key becomes due.
       */
      due: z.int(),
      next: z.iso.datetime().optional(),
      problems: z.array(z.string()),
    })
    .optional(),
} as const;
