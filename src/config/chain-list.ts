/** The list of chains that an organisation keeps, beside those that are built in. */

import { z } from 'zod';
import type { Catalog, ChainId } from '../content/catalog.js';
import { coinOf } from '../content/ethereum/assets.js';
import { isDisplayName, keepsBrackets } from '../core/display-name.js';
import { isPrintable } from '../core/untrusted.js';
import { type Fault, rule, show } from './json-file.js';
import { symbolSchema } from './token-list.js';

/** The name of a chain or contract is shown without quotes. An ASCII name in a policy in force may have any brackets. */
export const nameSchema = z
  .string()
  .refine(
    (text) => isDisplayName(text, 64) && (isPrintable(text) || keepsBrackets(text)),
    rule(
      'is not a name',
      'use 1 to 64 visible characters, with single spaces between words and brackets in pairs',
    ),
  );

export const chainSchema = z.strictObject({
  chain: z.int().min(1).describe('chain id'),
  name: nameSchema.describe('chain name shown to approvers'),
  coin: symbolSchema.describe('symbol of its native coin, which has 18 decimals'),
});

export const chainList = z.array(chainSchema);

/** Rules and approvers know an asset by its symbol, so no symbol of a chain may change or have two meanings. */
export function* chainFaults({ chains, tokens }: Pick<Catalog, 'chains' | 'tokens'>): Generator<Fault> {
  const coins = new Map<ChainId, string>();
  for (const [index, { chain, coin }] of chains.entries()) {
    if (coins.has(chain))
      yield {
        what: `chains[${index}].chain is ${chain}, which is listed already`,
        hint: 'list each chain once',
      };
    coins.set(chain, coin);
    const builtIn = coinOf(chain, {});
    if (builtIn !== undefined && builtIn !== coin)
      yield {
        what: `chains[${index}].coin is ${show(coin)}, but the coin of chain ${chain} is ${builtIn}`,
        hint: `write "${builtIn}", or remove the chain: it is built in`,
      };
  }
  for (const [index, { chain, symbol }] of tokens.entries())
    if (symbol.toLowerCase() === coins.get(chain)?.toLowerCase())
      yield {
        what: `tokens[${index}].symbol ${show(symbol)} is that of the coin of chain ${chain}`,
        hint: 'give the token a symbol of its own',
      };
}
