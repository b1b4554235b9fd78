/**
 * Verifies address checksums, which detect typing errors: EIP-55 on Ethereum, and Base58Check, Bech32
 * (BIP-173) and Bech32m (BIP-350) on Bitcoin.
 *
 * This file deliberately imports no wallet library. A party validates the addresses in its configuration at
 * startup, and loading such a library would slow the start.
 */

import { keccak_256 } from '@noble/hashes/sha3.js';
import { bigintToBytes, bytesToBigint, toHex } from '../core/bytes.js';
import { getOrInsert } from '../core/collections.js';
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

const hasOneCase = (text: string): boolean => text === text.toLowerCase() || text === text.toUpperCase();

/**
 * Verifies the EIP-55 checksum, which is encoded in the case of the letters. The lower-case address is
 * hashed. A letter must be upper case if the hash has a hex digit of 8 or higher at the same position, and
 * lower case otherwise. An address that is all lower case or all upper case has no checksum, and is accepted.
 */
function isEip55(digits: string): boolean {
  if (hasOneCase(digits)) return true;
  const lower = digits.toLowerCase();
  if (checksummed.size >= MAX_CHECKSUMMED) checksummed.clear();
  return digits === getOrInsert(checksummed, lower, () => withEip55(lower));
}

function withEip55(lower: string): string {
  const hash = toHex(keccak_256(new TextEncoder().encode(lower)));
  return lower.replace(/[a-f]/g, (letter, at) => (hash[at]! >= '8' ? letter.toUpperCase() : letter));
}

/** Hashing takes long, and each version of an approval policy repeats thousands of addresses. */
const checksummed = new Map<string, string>();
const MAX_CHECKSUMMED = 20_000;

const BECH32_DIGITS = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l';
const BECH32_GENERATOR = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];
const BECH32 = 1;
const BECH32M = 0x2bc830a3;

/**
 * Verifies the checksum of a SegWit address. Witness version 0 uses Bech32, and later versions use Bech32m.
 */
function isBech32(address: string): boolean {
  const end = address.indexOf('1');
  const prefix = Array.from(address.slice(0, end).toLowerCase(), (letter) => letter.charCodeAt(0));
  const digits = Array.from(address.slice(end + 1).toLowerCase(), (digit) => BECH32_DIGITS.indexOf(digit));
  if (!hasOneCase(address) || digits.includes(-1)) return false;
  let sum = 1;
  for (const digit of [
    ...prefix.map((code) => code >> 5),
    0,
    ...prefix.map((code) => code & 31),
    ...digits,
  ]) {
    const top = sum >> 25;
    sum = ((sum & 0x1ffffff) << 5) ^ digit;
    for (const [bit, value] of BECH32_GENERATOR.entries()) if ((top >> bit) & 1) sum ^= value;
  }
  return sum === (digits[0] === 0 ? BECH32 : BECH32M);
}

const BASE58_DIGITS = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';

/**
 * Decodes Base58Check, and returns the payload. Returns undefined if `text` is invalid, or if the payload
 * does not have `length` bytes (21 for an address).
 *
 * In this encoding, the payload is followed by the first 4 bytes of its double SHA-256, and each leading zero
 * byte is written as `1`.
 */
export function base58Payload(text: string, length: number): Uint8Array | undefined {
  const digitValues = Array.from(text, (digit) => BASE58_DIGITS.indexOf(digit));
  if (digitValues.includes(-1)) return undefined;
  const value = digitValues.reduce((sum, digitValue) => sum * 58n + BigInt(digitValue), 0n);
  const zeros = /^1*/.exec(text)![0].length;
  if (zeros + Math.ceil(value.toString(16).length / 2) !== length + 4) return undefined;
  const payload = bigintToBytes(value >> 32n, length);
  return bytesToBigint(sha256(sha256(payload)).subarray(0, 4)) === (value & 0xffffffffn)
    ? payload
    : undefined;
}
