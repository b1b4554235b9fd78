/** The list of Bitcoin wallets in which a key is one of several signers. */
import { z } from 'zod';

export const walletSchema = z.strictObject({
  name: z.string().describe('the name of the wallet for approvers'),
  descriptor: z.string().describe('its output descriptor'),
});

export const walletList = z.array(walletSchema);
