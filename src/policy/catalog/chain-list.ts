/**
 * The list `chains` in cluster.json and in the approval policy. It adds Ethereum-like chains to the built-in
 * ones.
 */

import { z } from 'zod';
import { hasPairedBrackets, isDisplayName } from '../../core/display-name.js';
import { type ConfigProblem, rule, show } from '../../core/json-file.js';
import { isPrintable } from '../../core/untrusted.js';
import type { Catalog, ChainId } from '../content/catalog.js';
import { coinOf } from '../content/ethereum/assets.js';
import { symbolSchema } from './token-list.js';

/**
 * The schema for the name of a chain or contract. Brackets in the name must come in pairs. Approvers see the
 * name without quotes, so an unmatched bracket could make part of the name look like text from ecdsa-mpc.
 *
 * Pure ASCII names skip the bracket check, so that existing approval policies with such names still load.
 */
export const nameSchema = z
  .string()
  .refine(
    (text) => isDisplayName(text, 64) && (isPrintable(text) || hasPairedBrackets(text)),
    rule(
      'is not a name',
      'use 1 to 64 visible characters, with single spaces between words and brackets in pairs',
    ),
  );

export const chainSchema = z.strictObject({
  chain: z.int().min(1).describe('chain id'),
  name: nameSchema.describe('chain name shown to approvers'),
  coin: symbolSchema.describe('symbol of its native coin, which has 18 decimals'),
  explorer: z
    .string()
    .regex(
      /^https:\/\/[a-z0-9.-]{1,100}(:\d{1,5})?(\/[\w.~/-]{0,100})?$/,
      rule('is not the address of a block explorer', 'write for example "https://etherscan.io"'),
    )
    .optional()
    .describe('block explorer to which the console links a transaction, at /tx/HASH'),
});

export const chainList = z.array(chainSchema);

/**
 * Checks the listed chains. Rules and approvers identify an asset by its symbol, so no symbol may have two
 * meanings on one chain. An entry must not change the coin of a built-in chain, and a token must not have the
 * symbol of its chain's coin.
 */
export function* chainProblems({
  chains,
  tokens,
}: Pick<Catalog, 'chains' | 'tokens'>): Generator<ConfigProblem> {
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
