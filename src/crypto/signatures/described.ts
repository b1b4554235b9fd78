/** Signatures of both schemes in JSON. */
import { z } from 'zod';
import { fromHex, toHex } from '../../core/bytes.js';
import { Signature } from '../curve/ecdsa.js';
import { SchnorrSignature } from '../schnorr/signature.js';

/**
 * `r` and `s` are hex of 32 bytes. A signature of ECDSA has `recovery`, 0 to 3, and `der`. A Schnorr signature has `signature` in
 * their place: its 64 bytes, which are `r` and then `s`.
 */
export const signatureField = z.strictObject({
  r: z.string(),
  s: z.string(),
  recovery: z.int().optional(),
  der: z.string().optional(),
  signature: z.string().optional(),
});
export type DescribedSignature = z.output<typeof signatureField>;

export function describeSignature(signature: Signature): DescribedSignature {
  const hex = toHex(signature.compact);
  const [r, s] = [hex.slice(0, 64), hex.slice(64)];
  return signature instanceof SchnorrSignature
    ? { r, s, signature: hex }
    : { r, s, recovery: signature.recovery, der: toHex(signature.der) };
}

export const signatureOf = ({ r, s, recovery }: DescribedSignature): Signature =>
  recovery === undefined
    ? new SchnorrSignature(fromHex(r + s)!)
    : new Signature(BigInt(`0x${r}`), BigInt(`0x${s}`), recovery);

/** The usual form in hex: DER for ECDSA, and else the 64 bytes. */
export const usualHex = ({ r, s, der }: DescribedSignature): string => der ?? r + s;
