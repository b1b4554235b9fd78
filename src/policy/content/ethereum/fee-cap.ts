/**
 * Nodes refuse a transaction whose gas times its highest price exceeds their cap (`rpc.txfeecap`), whatever
 * it would really pay. Once signed, such a transaction would hold up all later nonces of its account.
 */
import { COIN_DECIMALS } from './assets.js';

/** The default caps in coins that differ from the 1 of Geth, Polygon's Bor and most others. */
const CAPS: Readonly<Record<number, bigint>> = {
  // Avalanche and its test network
  43114: 100n,
  43113: 100n,
  // Celo
  42220: 1_000n,
  // Anvil and Hardhat have no cap.
  31337: 2n ** 128n,
};

/** Returns the default cap of a chain's nodes, in wei. */
export const nodeCapOf = (chain: number): bigint => (CAPS[chain] ?? 1n) * 10n ** BigInt(COIN_DECIMALS);

/** Returns the highest price of gas that a cancellation can outbid within the fee `most`. */
export const cancellableCap = (most: bigint, gas: bigint): bigint => ((most / gas - 1n) * 8n) / 9n;
