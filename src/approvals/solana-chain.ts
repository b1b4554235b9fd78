/**
 * Two things that rules for Solana imply: the chain, if no other chain can be meant, and the permission to
 * cancel their payments.
 */

import type { Catalog, ChainId } from '../content/catalog.js';
import { SOLANA } from '../content/solana/address.js';
import type { RequestPart } from './parts.js';

interface ChainFields {
  readonly kind?: string | readonly string[] | undefined;
  readonly chain?: ChainId | undefined;
  readonly asset?: string | undefined;
}

/**
 * Sets the missing `chain` of a rule or test request to `solana` if that is its only message type, or if it
 * has no message type and its asset exists only on Solana. Policies from earlier versions are never affected:
 * they cannot contain that message type, and their only assets without a chain are those of Bitcoin.
 */
export function withSolanaChain<T extends ChainFields>(
  fields: T,
  catalog: Pick<Catalog, 'tokens' | 'chains'>,
): T {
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

/**
 * Whether a transaction only advances a durable nonce. Such a transaction cancels a pending payment that uses
 * the nonce, whatever the asset and recipient of that payment.
 */
export const isCancellation = ({ facts, riskFlags }: RequestPart): boolean =>
  riskFlags.includes('durable-nonces') && facts.to?.length === 0;
