/** Addresses on Solana: 32 bytes in base58, without a checksum. The address of a key is its public key. */
import { base58 } from '@scure/base';
import type { Point } from '../../crypto/curve/curve.js';

/** The chain, as files and facts name it. No message names its network, so all networks are this one chain. */
export const SOLANA = 'solana';

export const addressOf = (bytes: Uint8Array): string => base58.encode(bytes);

export const bytesOf = (address: string): Uint8Array => base58.decode(address);

/** An address of Bitcoin in base58 has 25 bytes, so no text is both. */
export const isSolanaAddress = (text: string): boolean =>
  /^[1-9A-HJ-NP-Za-km-z]{32,44}$/.test(text) && bytesOf(text).length === 32;

/** The address of a key that signs `kinds`, if `solana` is among them. */
export const solanaAddressOf = (publicKey: Point, kinds: readonly string[]): string | undefined =>
  kinds.includes(SOLANA) && publicKey.curve.name === 'Ed25519'
    ? addressOf(publicKey.toBytes().subarray(1))
    : undefined;
