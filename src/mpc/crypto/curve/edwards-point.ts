/**
 * Tests whether 32 bytes are a point of edwards25519. Solana uses this test when it derives an address that
 * has no key.
 */
import { ed25519 } from '@noble/curves/ed25519.js';

/**
 * Accepts any point, also outside the subgroup and in an encoding that is not canonical. Never use this
 * function to validate a key.
 */
export function isEdwardsPoint(bytes: Uint8Array): boolean {
  try {
    ed25519.Point.fromBytes(bytes, true);
    return true;
  } catch {
    return false;
  }
}
