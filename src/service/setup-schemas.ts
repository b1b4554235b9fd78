/** The commands with which `approvals setup` brings a first approval policy to all parties: a part of the table in schemas.ts. */
import { z } from 'zod';

const party = z.string();

export const SETUP_COMMANDS = {
  /** Offers the text of a first approval policy to the operators of all peers. Without `text`, takes the offer back. */
  'offer-approvals': {
    order: z.strictObject({
      text: z
        .string()
        .max(128 * 1024)
        .optional(),
    }),
    result: z.strictObject({ event: z.literal('approvals-offered'), party }),
  },
  /** What a peer offers, and the origin of its console. Both are only the peer's word. */
  'offered-approvals': {
    order: z.strictObject({ peer: party }),
    result: z.strictObject({
      event: z.literal('approvals-offer'),
      party,
      text: z.string().optional(),
      console: z.string().optional(),
    }),
  },
  /** Has the daemon read its files again, as SIGHUP does. Fails when they are not valid. */
  reload: {
    order: z.strictObject({}),
    result: z.strictObject({
      event: z.literal('files-read'),
      party,
      warnings: z.array(z.string()).optional(),
    }),
  },
} as const;
