/** The schema of a mark. It has its own file, so that the decoders do not load zod. */
import { z } from 'zod';
import { TYPES } from './marks.js';

export const markSchema = z.strictObject({
  is: z.enum(TYPES),
  field: z.int().optional(),
  from: z.int(),
  to: z.int(),
});
