/** Typed data that a token's own contract accepts. */
import { decimal } from '../amount.js';
import { tokenAt, tokens } from './assets.js';
import type { KnownType } from './typed-meaning.js';

export const TOKEN_TYPES: readonly KnownType[] = [
  {
    type: 'Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)',
    read: (message, { chain = 0, contract = '', where, context }) => {
      const token = tokenAt(context.tokens, chain, contract);
      if (token === undefined) return undefined;
      const { spender, value } = message as { spender: string; value: bigint };
      const amount = decimal(value, token.decimals);
      const facts = { asset: token.symbol, function: 'permit', to: [spender], amount };
      return {
        summary: `a permission for ${spender} to take ${tokens(token, value)} on ${where}`,
        fields: [{ name: 'amount', value: tokens(token, value) }],
        facts,
        basicFacts: facts,
      };
    },
  },
];
