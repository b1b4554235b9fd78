/** The list of chains that an organisation keeps, beside those that are built in. */
import { z } from 'zod';

export const chainSchema = z.strictObject({
  chain: z.int().min(1).describe('id of the chain'),
  name: z.string().describe('the name of the chain for approvers'),
  coin: z.string().describe('the symbol of its own coin, which has 18 decimals'),
});

export const chainList = z.array(chainSchema);
