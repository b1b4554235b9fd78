/**
 * Whether 32 bytes are a point of edwards25519, as Solana asks when it derives an address that has no key.
 */
import { ed25519 } from '@noble/curves/ed25519.js';

/**
 * Any point counts, also outside the subgroup and in an encoding that is not canonical. Never judge a key by
 * this.
 */
export function isEdwardsPoint(bytes: Uint8Array): boolean {
  try {
    ed25519.Point.fromBytes(bytes, true);
    return true;
  } catch {
    return false;
  }
}
