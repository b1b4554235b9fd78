/** Signatures of both schemes in JSON. This file loads no curve, so that clients of a daemon start faster. */
import { z } from 'zod';

/** Maximum number of signatures made in one session. */
export const MAX_ITEMS = 64;

/**
 * `r` and `s` are hex of 32 bytes. A signature of ECDSA has `recovery`, 0 to 3, and `der`. A Schnorr
 * signature has `signature` in their place: its 64 bytes, which are `r` and then `s`.
 */
export const signatureField = z.strictObject({
  r: z.string(),
  s: z.string(),
  recovery: z.int().optional(),
  der: z.string().optional(),
  signature: z.string().optional(),
});
export type DescribedSignature = z.output<typeof signatureField>;

/** The usual form in hex: DER for ECDSA, and else the 64 bytes. */
export const usualHex = ({ r, s, der }: DescribedSignature): string => der ?? r + s;
