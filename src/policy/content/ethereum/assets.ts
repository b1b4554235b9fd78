/**
 * Looks up and formats the assets of EVM chains: native coins, such as ETH, and tokens.
 *
 * The catalog is the part of the configuration in which an organisation lists its tokens, chains and
 * contracts. In this file, "listed" means that something is in the catalog.
 */

import { MpcError } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { didYouMean } from '../../../core/similar.js';
import { quotedText } from '../../../core/untrusted.js';
import { decimal } from '../amount.js';
import type { Catalog, ChainId, Contract, Token } from '../catalog.js';
import { marked } from '../marks.js';
import { shownName } from '../names.js';

/**
 * The built-in chains by chain id (EIP-155), each with its name and native coin. All these coins have 18
 * decimals.
 */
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

/**
 * Whether the chain charges a fee for the transaction's data in addition to the gas, as OP Stack chains do.
 * No field of a transaction caps that fee. This function knows only the built-in chains.
 */
export const hasDataFee = (chain: ChainId): boolean => chain === 10 || chain === 8453;

/** Any object with a list of chains, such as a decoder's context or a configuration file. */
type ChainCatalog = Partial<Pick<Catalog, 'chains'>>;

/**
 * Returns the name and the native coin of a built-in or listed chain. The catalog may rename a built-in
 * chain, but cannot change its coin.
 */
function nameAndCoinOf(
  chain: ChainId,
  { chains }: ChainCatalog = {},
): readonly [name: string, coin: string] | undefined {
  if (chain === 'solana') return ['Solana', 'SOL'];
  const listed = chains?.find((entry) => entry.chain === chain);
  return listed === undefined ? CHAINS[chain] : [shownName(listed.name), CHAINS[chain]?.[1] ?? listed.coin];
}

export const chainName = (chain: ChainId, listing?: ChainCatalog): string =>
  nameAndCoinOf(chain, listing)?.[0] ?? `chain ${chain}`;

/** Formats a chain with its name and id, such as `Ethereum (chain 1)`. */
export const chainText = (chain: ChainId, listing?: ChainCatalog): string =>
  `${chainName(chain, listing)}${chain === 'solana' || nameAndCoinOf(chain, listing) === undefined ? '' : ` (chain ${chain})`}`;

const spelled = (name: string): string => name.normalize().trim().toLowerCase().replace(/\s+/g, '-');

/**
 * Returns the chain that a user means by an id, or by a built-in or listed name such as `op-mainnet`.
 * Throws `USAGE` unless that is exactly one chain.
 */
export function chainNamed(text: string, { chains = [] }: ChainCatalog = {}): ChainId {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  const all = [
    ...Object.entries(CHAINS).map(([id, [name]]) => ({ chain: Number(id), name: name.replace(/,.*/, '') })),
    { chain: 'solana', name: 'Solana' } as const,
    ...chains,
  ];
  const wanted = spelled(text).replace(/^sol$/, 'solana');
  const found = [...new Set(all.flatMap(({ chain, name }) => (spelled(name) === wanted ? chain : [])))];
  if (found.length === 1) return found[0]!;
  if (found.length > 1)
    throw new MpcError('USAGE', `the chain ${quotedText(text, 40)} can mean ${found.join(' or ')}`, {
      hint: 'write the id of the chain',
    });
  const names = [...new Set(all.map(({ name }) => spelled(name)))];
  throw new MpcError('USAGE', `there is no chain ${quotedText(text, 40)}`, {
    hint: `${didYouMean(wanted, names)}write the id of the chain, or one of ${names.join(', ')}`,
  });
}

/** Like {@link chainNamed}, where Solana cannot be used. */
export function evmChainNamed(text: string, listing?: ChainCatalog): number {
  const chain = chainNamed(text, listing);
  if (chain !== 'solana') return chain;
  throw new MpcError('USAGE', 'Solana cannot be used here', { hint: 'name Ethereum, or one of its chains' });
}

export const chainsWithCoin = (symbol: string): number[] =>
  Object.entries(CHAINS).flatMap(([id, [, coin]]) => (coin === symbol ? Number(id) : []));

/** Returns the symbol of the chain's native coin, or undefined if the chain is unknown. */
export const coinOf = (chain: ChainId, listing?: ChainCatalog): string | undefined =>
  nameAndCoinOf(chain, listing)?.[1];

/** The default chain ids of development nodes: of anvil and Hardhat, and of geth with `--dev`. */
const DEVELOPMENT_CHAINS = [31337, 1337];

/**
 * Returns the symbol by which a payment names the chain's coin. An unlisted development chain has ETH, unless
 * a listed token has that symbol. These chains are not built in, because that would change their decoded
 * fields, and would invalidate approval policies that list them with another coin.
 */
export function payableCoinOf(chain: number, catalog: Partial<Catalog> = {}): string | undefined {
  const isToken = catalog.tokens?.some((token) => token.chain === chain && /^eth$/i.test(token.symbol));
  return coinOf(chain, catalog) ?? (DEVELOPMENT_CHAINS.includes(chain) && !isToken ? 'ETH' : undefined);
}

/** Says how to list a chain whose coin is unknown. */
export const unlistedChainHint = (chain: number): string =>
  `add {"chain": ${chain}, "name": "NAME", "coin": "SYMBOL"} to "chains" in the approval policy or, without one, in every party's cluster.json`;

/**
 * Returns the unit to print after an amount of the native coin. The unit is the coin's symbol, or a
 * description if the chain is unknown.
 */
export const coinName = (chain: ChainId, listing?: ChainCatalog): string =>
  coinOf(chain, listing) ?? `of the coin of chain ${chain}`;

/** Formats an amount of the native coin, which is given in wei. */
export const coins = (chain: number, wei: bigint, listing?: ChainCatalog): string =>
  `${marked('amount', decimal(wei, COIN_DECIMALS))} ${coinName(chain, listing)}`;

export const gwei = (wei: bigint): string => `${marked('amount', decimal(wei, 9))} gwei`;

export const coinAmount = (wei: bigint): string => decimal(wei, COIN_DECIMALS);

const keyOf = (chain: ChainId, address: string): string => `${chain} ${address.toLowerCase()}`;

/**
 * Builds a map for looking up the items of a list by chain and address. A linear search would be too slow,
 * because a call can contain thousands of addresses and a list can have thousands of items. If an address is
 * listed twice, the first item wins.
 */
const byChainAndAddress = memoized(
  (list: readonly (Token | Contract)[]) =>
    new Map(list.toReversed().map((item) => [keyOf(item.chain, item.address), item])),
);

const itemAt = <T extends Token | Contract>(list: readonly T[] | undefined, chain: number, address: string) =>
  list && (byChainAndAddress(list).get(keyOf(chain, address)) as T | undefined);

export const tokenAt = itemAt<Token>;
export const contractAt = itemAt<Contract>;

/** The unit of an amount: a token, or the native coin of a chain. */
export type AssetUnit = Pick<Token, 'symbol' | 'decimals'>;

/** Returns the native coin or the listed token that has `symbol` on the chain. */
export function unitNamed(symbol: string, chain: number, catalog: Partial<Catalog>): AssetUnit | undefined {
  if (symbol === coinOf(chain, catalog)) return { symbol, decimals: COIN_DECIMALS };
  return catalog.tokens?.find((token) => token.chain === chain && token.symbol === symbol);
}

/**
 * Matches the two placeholder addresses that stand for the native coin: the zero address, and 0xEeee…EEeE
 * (ERC-7528). Contracts accept them in place of a token address.
 */
export const COIN_ADDRESS = /^0x(0{40}|e{40})$/i;

/** Returns the listed token at `address`, or the native coin if `address` is a placeholder for it. */
export function unitAt(address: string, chain: number, catalog: Partial<Catalog>): AssetUnit | undefined {
  const coin = COIN_ADDRESS.test(address) ? coinOf(chain, catalog) : undefined;
  return coin === undefined ? tokenAt(catalog.tokens, chain, address) : unitNamed(coin, chain, catalog);
}

/** The largest uint256. As an allowance, it means "unlimited". */
export const UNLIMITED = 2n ** 256n - 1n;

/** Formats a token amount, which is given in the token's smallest unit. */
export const tokens = ({ symbol, decimals }: AssetUnit, value: bigint): string =>
  `${value === UNLIMITED ? 'all' : marked('amount', decimal(value, decimals))} ${symbol}`;

/**
 * The address of Permit2, a contract that manages token allowances. The address is the same on all chains.
 */
export const PERMIT2 = '0x000000000022D473030F116dDEE9F6B43aC78BA3';

export const contractName = (
  contracts: readonly Contract[] | undefined,
  chain: number,
  address: string,
): string | undefined =>
  shownName(contractAt(contracts, chain, address)?.name) ?? (address === PERMIT2 ? 'Permit2' : undefined);
