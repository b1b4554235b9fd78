/**
 * Verifies address checksums, which detect typing errors: EIP-55 on Ethereum, and Base58Check, Bech32
 * (BIP-173) and Bech32m (BIP-350) on Bitcoin.
 *
 * This file deliberately imports no wallet library. A party validates the addresses in its configuration at
 * startup, and loading such a library would slow the start.
 */

import { keccak_256 } from '@noble/hashes/sha3.js';
import { bech32, bech32m, createBase58check } from '@scure/base';
import { toHex } from '../../core/bytes.js';
import { isSegwit, normalizedAddress } from './addresses.js';
import { sha256 } from './message-type.js';
import { isSolanaAddress } from './solana/address.js';

/**
 * Whether `text` looks like an address but has an invalid checksum. Returns false for a text that is not an
 * address.
 */
export function hasWrongChecksum(text: string): boolean {
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return !isEip55(text.slice(2));
  // A Solana address has no checksum, but can begin like a Bitcoin address. So accept Solana addresses before
  // the Bitcoin checksums are tested.
  if (isSolanaAddress(text) && !isSegwit(text)) return false;
  if (/^(bc|tb|bcrt)1[0-9a-z]{11,87}$/i.test(text)) return !isBech32(text);
  return normalizedAddress(text) !== undefined && base58Payload(text, 21) === undefined;
}

/**
 * Verifies the EIP-55 checksum, which is encoded in the case of the letters. The lower-case address is
 * hashed. A letter must be upper case if the hash has a hex digit of 8 or higher at the same position, and
 * lower case otherwise. An address that is all lower case or all upper case has no checksum, and is accepted.
 */
function isEip55(digits: string): boolean {
  const lower = digits.toLowerCase();
  if (digits === lower || digits === digits.toUpperCase()) return true;
  if (checksummed.size >= MAX_CHECKSUMMED) checksummed.clear();
  return digits === checksummed.getOrInsertComputed(lower, () => withEip55(lower));
}

function withEip55(lower: string): string {
  const hash = toHex(keccak_256(new TextEncoder().encode(lower)));
  return lower.replace(/[a-f]/g, (letter, at) => (hash[at]! >= '8' ? letter.toUpperCase() : letter));
}

/** Hashing takes long, and each version of an approval policy repeats thousands of addresses. */
const checksummed = new Map<string, string>();
const MAX_CHECKSUMMED = 20_000;

/**
 * Verifies the checksum of a SegWit address. Witness version 0, which is written as `q`, uses Bech32. Later
 * versions use Bech32m.
 */
function isBech32(address: string): boolean {
  const coder = /^[a-z]+1q/i.test(address) ? bech32 : bech32m;
  const decoded = coder.decodeUnsafe(address, false);
  // The prefix ends at the last `1`, so a further `1` would make this the address of no Bitcoin network.
  return decoded !== undefined && !decoded.prefix.includes('1');
}

export const base58check = createBase58check(sha256);

/**
 * Decodes Base58Check, and returns the payload. Returns undefined if `text` is invalid, or if the payload
 * does not have `length` bytes (21 for an address).
 */
export function base58Payload(text: string, length: number): Uint8Array | undefined {
  try {
    const payload = base58check.decode(text);
    return payload.length === length ? payload : undefined;
  } catch {
    return undefined;
  }
}
