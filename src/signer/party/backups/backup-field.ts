/**
 * Some API calls have a field that says where to write a backup. This is its schema. The schema has its own
 * file, so that clients can load it without loading the backup code.
 */
import { z } from 'zod';

/**
 * `to` is the text that `readRecipientText` returns. It contains either one public recovery key, or the
 * public keys of several trustees (people who can decrypt the backup together). `file` is the absolute path
 * of a new file.
 */
export const backupField = z.strictObject({
  to: z.string().max(16_384),
  file: z.string().startsWith('/').max(4_096),
});
