/**
 * Implements two special cases in approval rules for Solana:
 *
 * - A rule may omit `chain` if its other fields show that it is for Solana.
 * - A transaction that only cancels an earlier payment need not match the rule's asset and recipients.
 */

import type { Catalog, ChainId } from '../content/catalog.js';
import { SOLANA } from '../content/solana/address.js';
import type { RequestPart } from '../parts.js';

interface ChainFields {
  readonly kind?: string | readonly string[] | undefined;
  readonly chain?: ChainId | null | undefined;
  readonly asset?: string | null | undefined;
}

/**
 * Fills in a missing `chain` with `solana`, in a rule or in a sample request of a policy's tests. This
 * happens in two cases:
 *
 * - The only message type in `kind` is `solana`.
 * - There is no `kind`, and `asset` exists only on Solana.
 *
 * Neither case can occur in a policy from before ecdsa-mpc supported Solana, so such a policy keeps its
 * meaning.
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
  const isOnlySolana = (names: readonly unknown[]): boolean =>
    names.length > 0 && names.every((name) => name === SOLANA);
  const meansSolana = isOnlySolana(kinds.length > 0 ? kinds : assets.map((each) => each.chain));
  return meansSolana ? { ...fields, chain: SOLANA } : fields;
}

const SOLANA_COIN = { chain: SOLANA, symbol: 'SOL' };
const BITCOINS = ['BTC', 'tBTC'].map((symbol) => ({ chain: undefined, symbol }));

/**
 * Whether a Solana transaction only advances a durable nonce, and pays nobody. A durable nonce is an on-chain
 * value that keeps a signed payment valid until the value changes. Advancing the nonce therefore cancels the
 * payment, whatever its asset and recipient.
 */
export const isCancellation = ({ facts, riskFlags }: RequestPart): boolean =>
  riskFlags.includes('durable-nonces') && facts.to?.length === 0;
