/**
 * The schema of the backup target in an API call. It has its own file, so that clients can load it without
 * the backup code.
 */
import { z } from 'zod';

/**
 * `to` is the recovery key or the trustees, as `readRecipientText` returns them. `file` is the absolute path
 * of a new file.
 */
export const backupField = z.strictObject({
  to: z.string().max(16_384),
  file: z.string().startsWith('/').max(4_096),
});
