/**
 * Converts signatures of both schemes, ECDSA and Schnorr, to and from JSON.
 *
 * This folder defines the JSON form of a signature.
 */
import { fromHex, toHex } from '../../../core/bytes.js';
import { Signature } from '../curve/ecdsa.js';
import { SchnorrSignature } from '../schnorr/signature.js';
import type { DescribedSignature } from './fields.js';

export { type DescribedSignature, usualHex } from './fields.js';

export function describeSignature(signature: Signature): DescribedSignature {
  const hex = toHex(signature.compact);
  const r = hex.slice(0, 64);
  const s = hex.slice(64);
  return signature instanceof SchnorrSignature
    ? { r, s, signature: hex }
    : { r, s, recovery: signature.recovery, der: toHex(signature.der) };
}

export const signatureOf = ({ r, s, recovery }: DescribedSignature): Signature =>
  recovery === undefined
    ? new SchnorrSignature(fromHex(r + s)!)
    : new Signature(BigInt(`0x${r}`), BigInt(`0x${s}`), recovery);
