/**
 * The schemas of the commands that `approvals setup` uses to distribute the first approval policy to all
 * parties. They are part of the table in `schemas.ts`.
 */
import { z } from 'zod';

const party = z.string();

export const SETUP_COMMANDS = {
  /**
   * Offers the text of a first approval policy to the operators of all peers. Without `text`, withdraws the
   * offer.
   */
  'offer-approvals': {
    params: z.strictObject({
      text: z
        .string()
        .max(128 * 1024)
        .optional(),
    }),
    result: z.strictObject({ event: z.literal('approvals-offered'), party }),
  },
  /**
   * Returns the policy that a peer offers, and the origin of the peer's console. Both are unverified claims
   * of that peer.
   */
  'offered-approvals': {
    params: z.strictObject({ peer: party }),
    result: z.strictObject({
      event: z.literal('approvals-offer'),
      party,
      text: z.string().optional(),
      console: z.string().optional(),
    }),
  },
  /** Makes the daemon read its files again, like SIGHUP. Fails if the files are invalid. */
  reload: {
    params: z.strictObject({}),
    result: z.strictObject({
      event: z.literal('files-read'),
      party,
      warnings: z.array(z.string()).optional(),
    }),
  },
} as const;
