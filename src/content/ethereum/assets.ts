/** What moves on chains like Ethereum: their own coins, and the tokens that the organisation has listed. */
import { decimal } from '../amount.js';
import type { Token } from '../catalog.js';

/** Chains whose names people know, by chain id (EIP-155), with their coins. All have 18 decimals. */
const CHAINS: Readonly<Record<number, readonly [name: string, coin: string]>> = {
  1: ['Ethereum', 'ETH'],
  10: ['OP Mainnet', 'ETH'],
  56: ['BNB Smart Chain', 'BNB'],
  100: ['Gnosis', 'XDAI'],
  137: ['Polygon', 'POL'],
  8453: ['Base', 'ETH'],
  42161: ['Arbitrum One', 'ETH'],
  43114: ['Avalanche', 'AVAX'],
  560048: ['Hoodi, a test network', 'ETH'],
  11155111: ['Sepolia, a test network', 'ETH'],
};
const COIN_DECIMALS = 18;

export const chainName = (chain: number): string => CHAINS[chain]?.[0] ?? `chain ${chain}`;

/** Name and number of a chain. */
export const chainText = (chain: number): string =>
  CHAINS[chain] === undefined ? chainName(chain) : `${chainName(chain)} (chain ${chain})`;

/** The symbol of the chain's own coin, if it is known. */
export const coinOf = (chain: number): string | undefined => CHAINS[chain]?.[1];

/** An amount of the chain's own coin, given in its smallest unit (wei). */
export const coins = (chain: number, wei: bigint): string =>
  `${decimal(wei, COIN_DECIMALS)} ${coinOf(chain) ?? `of the coin of chain ${chain}`}`;

export const coinAmount = (wei: bigint): string => decimal(wei, COIN_DECIMALS);

export const tokenAt = (tokens: readonly Token[] | undefined, chain: number, address: string) =>
  tokens?.find((token) => token.chain === chain && token.address.toLowerCase() === address.toLowerCase());

/** The largest amount that a contract can hold. As a permission it means: all, for ever. */
const UNLIMITED = 2n ** 256n - 1n;

/** An amount of a token, given in its smallest unit. */
export const tokens = ({ symbol, decimals }: Token, value: bigint): string =>
  `${value === UNLIMITED ? 'all' : decimal(value, decimals)} ${symbol}`;
