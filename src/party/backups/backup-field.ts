/** The place of a backup, as orders name it. The schema stands apart, so that clients can load it without the backup code. */
import { z } from 'zod';

/** In orders: the recipient, as `readRecipientText` gives it, and the absolute path of a new file. */
export const backupField = z.strictObject({
  to: z.string().max(16_384),
  file: z.string().startsWith('/').max(4_096),
});
