/** What rules about Solana imply: their chain, where nothing else can be meant, and the cancellation of their payments. */

import type { Catalog, ChainId } from '../content/catalog.js';
import { SOLANA } from '../content/solana/address.js';
import type { Part } from './parts.js';

interface Fields {
  readonly kind?: string | readonly string[] | undefined;
  readonly chain?: ChainId | undefined;
  readonly asset?: string | undefined;
}

/**
 * `fields` with the chain `solana`, if that is their only kind, or if no other chain has their asset. Files of earlier versions are
 * never meant: they have no such kind, and no asset without a chain but those of Bitcoin.
 */
export function withSolanaChain<T extends Fields>(fields: T, catalog: Pick<Catalog, 'tokens' | 'chains'>): T {
  const { kind = [], chain, asset } = fields;
  if (chain !== undefined) return fields;
  const kinds = [kind].flat();
  const assets = [
    ...[SOLANA_COIN, ...BITCOINS, ...catalog.tokens],
    ...catalog.chains.map(({ chain, coin }) => ({ chain, symbol: coin })),
  ].filter(({ symbol }) => symbol === asset);
  const isOnly = (names: readonly unknown[]): boolean =>
    names.length > 0 && names.every((name) => name === SOLANA);
  const isMeant = isOnly(kinds.length > 0 ? kinds : assets.map((each) => each.chain));
  return isMeant ? { ...fields, chain: SOLANA } : fields;
}

const SOLANA_COIN = { chain: SOLANA, symbol: 'SOL' };
const BITCOINS = ['BTC', 'tBTC'].map((symbol) => ({ chain: undefined, symbol }));

/** Whether a transaction only advances a nonce. That cancels a durable payment of any asset to any recipient. */
export const isCancellation = ({ facts, grave }: Part): boolean =>
  grave.includes('durable-nonces') && facts.to?.length === 0;
