/**
 * The schema of a mark: a range of characters, such as an amount, that the console highlights (see
 * `marks.ts`). The schema has its own file, so that the message decoders can use `marks.ts` without loading
 * zod.
 */
import { z } from 'zod';
import { TYPES } from './marks.js';

export const markSchema = z.strictObject({
  is: z.enum(TYPES),
  field: z.int().optional(),
  from: z.int(),
  to: z.int(),
});
