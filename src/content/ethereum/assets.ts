/** What moves on chains like Ethereum: their own coins, and the tokens that the organisation has listed. */

import { memoized } from '../../core/memoized.js';
import { decimal } from '../amount.js';
import type { Catalog, ChainId, Contract, Token } from '../catalog.js';
import { marked } from '../marks.js';
import { shownName } from '../names.js';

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
export const COIN_DECIMALS = 18;

/** Whether a built-in chain also charges for a transaction's data. No field of a transaction caps that fee of the OP Stack. */
export const hasDataFee = (chain: ChainId): boolean => chain === 10 || chain === 8453;

/** What has the list of chains: a reader's context, or a file. */
type Listing = Partial<Pick<Catalog, 'chains'>>;

/** Name and coin of a chain. The list may rename a chain that is built in, but never its coin. */
function known(chain: ChainId, { chains }: Listing = {}): readonly [name: string, coin: string] | undefined {
  if (chain === 'solana') return ['Solana', 'SOL'];
  const listed = chains?.find((entry) => entry.chain === chain);
  return listed === undefined ? CHAINS[chain] : [shownName(listed.name), CHAINS[chain]?.[1] ?? listed.coin];
}

export const chainName = (chain: ChainId, listing?: Listing): string =>
  known(chain, listing)?.[0] ?? `chain ${chain}`;

/** Name and number of a chain. */
export const chainText = (chain: ChainId, listing?: Listing): string =>
  `${chainName(chain, listing)}${chain === 'solana' || known(chain, listing) === undefined ? '' : ` (chain ${chain})`}`;

/** The symbol of the chain's own coin, if it is known. */
export const coinOf = (chain: ChainId, listing?: Listing): string | undefined => known(chain, listing)?.[1];

/** What follows an amount of the chain's own coin. */
export const coinName = (chain: ChainId, listing?: Listing): string =>
  coinOf(chain, listing) ?? `of the coin of chain ${chain}`;

/** An amount of the chain's own coin, given in its smallest unit (wei). */
export const coins = (chain: number, wei: bigint, listing?: Listing): string =>
  `${marked('amount', decimal(wei, COIN_DECIMALS))} ${coinName(chain, listing)}`;

/** A price of gas. */
export const gwei = (wei: bigint): string => `${marked('amount', decimal(wei, 9))} gwei`;

export const coinAmount = (wei: bigint): string => decimal(wei, COIN_DECIMALS);

const keyOf = (chain: ChainId, address: string): string => `${chain} ${address.toLowerCase()}`;

/** A call can have thousands of addresses, and a list thousands of items. The first item of an address counts. */
const indexOf = memoized(
  (list: readonly (Token | Contract)[]) =>
    new Map(list.toReversed().map((item) => [keyOf(item.chain, item.address), item])),
);

/** The item of a list that has this chain and address. */
const itemAt = <T extends Token | Contract>(list: readonly T[] | undefined, chain: number, address: string) =>
  list && (indexOf(list).get(keyOf(chain, address)) as T | undefined);

export const tokenAt = itemAt<Token>;
export const contractAt = itemAt<Contract>;

/** What amounts are counted in: a token, or the coin of a chain. */
export type Unit = Pick<Token, 'symbol' | 'decimals'>;

/** The coin or listed token of a chain that has this symbol. */
export function unitNamed(symbol: string, chain: number, catalog: Partial<Catalog>): Unit | undefined {
  if (symbol === coinOf(chain, catalog)) return { symbol, decimals: COIN_DECIMALS };
  return catalog.tokens?.find((token) => token.chain === chain && token.symbol === symbol);
}

/** Addresses that contracts take for the coin of the chain, where they expect a token (ERC-7528). */
export const COIN_ADDRESS = /^0x(0{40}|e{40})$/i;

/** The listed token or the coin that an address stands for. */
export function unitAt(address: string, chain: number, catalog: Partial<Catalog>): Unit | undefined {
  const coin = COIN_ADDRESS.test(address) ? coinOf(chain, catalog) : undefined;
  return coin === undefined ? tokenAt(catalog.tokens, chain, address) : unitNamed(coin, chain, catalog);
}

/** The largest amount that a contract can hold. As a permission it means: all, for ever. */
export const UNLIMITED = 2n ** 256n - 1n;

/** An amount of a token, given in its smallest unit. */
export const tokens = ({ symbol, decimals }: Unit, value: bigint): string =>
  `${value === UNLIMITED ? 'all' : marked('amount', decimal(value, decimals))} ${symbol}`;

/** Permit2 has this address on all chains. */
export const PERMIT2 = '0x000000000022D473030F116dDEE9F6B43aC78BA3';

/** The name of a contract that is listed or built in. */
export const contractName = (
  contracts: readonly Contract[] | undefined,
  chain: number,
  address: string,
): string | undefined =>
  shownName(contractAt(contracts, chain, address)?.name) ?? (address === PERMIT2 ? 'Permit2' : undefined);
