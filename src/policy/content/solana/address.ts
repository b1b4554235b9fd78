/** Solana addresses: 32 bytes in base58, without a checksum. The address of a key is its public key. */
import { base58 } from '@scure/base';
import type { Point } from '../../../mpc/crypto/curve/curve.js';

/**
 * The chain's name in configuration files and approval rules. All Solana networks, such as mainnet and
 * devnet, share this name, because a message does not identify its network.
 */
export const SOLANA = 'solana';

export const addressOf = (bytes: Uint8Array): string => base58.encode(bytes);

export const bytesOf = (address: string): Uint8Array => base58.decode(address);

/**
 * Whether `text` is a Solana address. A base58 Bitcoin address never passes, because it decodes to 25 bytes.
 */
export const isSolanaAddress = (text: string): boolean =>
  /^[1-9A-HJ-NP-Za-km-z]{32,44}$/.test(text) && bytesOf(text).length === 32;

/**
 * Returns the Solana address of a key. Returns undefined unless the key is an Ed25519 key that may sign
 * messages of the type `solana`.
 */
export const solanaAddressOf = (publicKey: Point, kinds: readonly string[]): string | undefined =>
  kinds.includes(SOLANA) && publicKey.curve.name === 'Ed25519'
    ? addressOf(publicKey.toBytes().subarray(1))
    : undefined;
