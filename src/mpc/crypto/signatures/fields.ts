/**
 * The JSON form of ECDSA and Schnorr signatures. This file loads no curve, so that clients of a daemon start
 * faster.
 */
import { z } from 'zod';

/** Maximum number of signatures made in one session. */
export const MAX_ITEMS = 64;

/**
 * `r` and `s` are hex of 32 bytes. An ECDSA signature has `recovery`, 0 to 3, and `der`. A Schnorr signature
 * has `signature` instead: its 64 bytes, which are `r` and then `s`.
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
