/**
 * The list of tokens that an organisation keeps. A token is found by chain and address, and named by its symbol: both are
 * unique, and no symbol is that of the chain's own coin, because a rule or an approver would mistake the token for the coin.
 */

import { z } from 'zod';
import type { ChainId, Token } from '../content/catalog.js';
import { hasWrongChecksum } from '../content/checksums.js';
import { coinOf } from '../content/ethereum/assets.js';
import { isSolanaAddress, SOLANA } from '../content/solana/address.js';
import { type Fault, rule, show } from './json-file.js';

export const addressSchema = z
  .string()
  .refine(
    (text) => /^0x[0-9a-fA-F]{40}$/.test(text),
    rule('is not an address', 'write 0x and 40 hex digits'),
  );
export const symbolSchema = z
  .string()
  .refine(
    (text) => /^[A-Za-z0-9][A-Za-z0-9.-]{0,15}$/.test(text),
    rule('is not a symbol', 'use 1 to 16 letters and digits'),
  );

/** The id of a chain, or `solana` in any case. Not a union, whose error would name no cause. */
export const chainId = z.unknown().transform((input, context): ChainId => {
  if (typeof input === 'string' && /^sol(ana)?$/i.test(input)) return SOLANA;
  const { data, error } = z.int().min(1).safeParse(input, { reportInput: true });
  for (const issue of error?.issues ?? []) context.issues.push(issue as z.core.$ZodRawIssue);
  return data ?? z.NEVER;
});

export const tokenSchema = z.strictObject({
  chain: chainId.describe('chain id (1 is Ethereum), or `"solana"`'),
  address: z.string().describe('contract address, or on Solana the mint address (alias: `mint`)'),
  symbol: symbolSchema.describe('token symbol, shown to approvers and used in rules'),
  decimals: z.int().min(0).max(77).describe('number of decimal places'),
});

/** A token of Solana may call its address `mint`, and needs no chain: no other chain has such addresses. */
function withUsualFields(entry: unknown): unknown {
  if (typeof entry !== 'object' || entry === null) return entry;
  if ('mint' in entry && !('address' in entry)) {
    const { mint, ...others } = entry;
    return { chain: SOLANA, address: mint, ...others };
  }
  return 'address' in entry && isSolanaAddress(String(entry.address)) ? { chain: SOLANA, ...entry } : entry;
}

const mintSchema = z
  .string()
  .refine(isSolanaAddress, rule('is not the address of a mint', 'write its 32 bytes in base58'));

/** The chain says which form the address has. */
const checkedToken = tokenSchema.check(({ value: { chain, address }, issues }) => {
  const { error } = (chain === SOLANA ? mintSchema : addressSchema).safeParse(address, { reportInput: true });
  for (const issue of error?.issues ?? [])
    issues.push({ ...issue, path: ['address'] } as z.core.$ZodRawIssue);
});

/** The list in a file, for its schema. List tokens of ERC-20 only: the same calls move the items of collections. */
export const tokenList = z
  .array(z.preprocess(withUsualFields, checkedToken))
  .refine(
    hasOwnNames,
    rule(
      'name one thing twice',
      'list each token once, by a symbol of its own; the coin of a chain needs no entry',
    ),
  );

/** The fault of an address with a wrong checksum, which stands at `field` of a file. */
export const checksumFault = (field: string, address: string): Fault => ({
  what: `${field} ${show(address)} has a wrong checksum`,
  hint: 'a character is probably wrong: copy the address again from its source',
});

/** Tokens whose addresses have a wrong checksum. The schema lets them pass: an approval policy in force may have some. */
export function* tokenFaults(tokens: readonly Token[]): Generator<Fault> {
  for (const [index, { address }] of tokens.entries())
    if (hasWrongChecksum(address)) yield checksumFault(`tokens[${index}].address`, address);
}

function hasOwnNames(tokens: readonly Token[]): boolean {
  const names = tokens.flatMap((token) =>
    [token.address, token.symbol].map((name) => `${token.chain} ${name.toLowerCase()}`),
  );
  const isCoin = ({ chain, symbol }: Token) => symbol.toLowerCase() === coinOf(chain, {})?.toLowerCase();
  return new Set(names).size === names.length && !tokens.some(isCoin);
}
