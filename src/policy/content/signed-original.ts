/**
 * The proof that a transaction was signed before with other fees. The chain accepts only one of the two
 * transactions, and both do the same. So the new one adds only its higher fee to the spend totals, even if
 * other parties have signed the original.
 */
import { z } from 'zod';

export const signedOriginalSchema = z.strictObject({
  /** The fields of the original that determine its fee, as in `DecodedMessage.fees`. */
  fees: z.string().regex(/^\d{1,78}( \d{1,78}){2}$/),
  /** The original's signature: `r` and `s` in hex. */
  signature: z.string().regex(/^[0-9a-f]{128}$/),
});
export type SignedOriginal = z.output<typeof signedOriginalSchema>;
