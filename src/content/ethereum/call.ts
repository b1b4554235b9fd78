/** One call: a payment in the coin of the chain, or a function of a listed token. */
import { bytesToBigint, toHex } from '../../core/bytes.js';
import { decimal } from '../amount.js';
import type { Token } from '../catalog.js';
import { refusal } from '../kind.js';
import type { Action, Call, Library, Scene } from './action.js';
import { chainText, coinAmount, coinOf, coins, tokenAt, tokens } from './assets.js';

/** Reads a payment, or a call that has no other calls inside. */
export function readCall({ to, value, data }: Call, { chain, context, library }: Scene): Action {
  const token = tokenAt(context.tokens, chain, to);
  if (data.length === 0) {
    const receiver = token === undefined ? to : `${to}, the contract of ${token.symbol}`;
    return {
      what: `a payment of ${coins(chain, value)} to ${receiver}`,
      fields: [
        { name: 'to', value: receiver },
        { name: 'amount', value: coins(chain, value) },
      ],
      facts: { asset: coinOf(chain), function: 'transfer', to: [to], amount: coinAmount(value) },
    };
  }
  if (token === undefined)
    throw refusal(
      `the transaction calls the contract ${to} on ${chainText(chain)}, which is not in the list of tokens`,
      'if the contract is a token, add it to the list; calls of other contracts cannot be read',
    );
  if (value !== 0n)
    throw refusal(
      `the transaction attaches ${coins(chain, value)} to a call of ${token.symbol}, whose contract would keep it`,
      'set the value to 0',
    );
  return callOf(token, data, library);
}

/** The functions of a token (ERC-20) that can be called, by the first four bytes of the call in hex. */
const FUNCTIONS: Readonly<Record<string, 'transfer' | 'transferFrom' | 'approve'>> = {
  a9059cbb: 'transfer',
  '23b872dd': 'transferFrom',
  '095ea7b3': 'approve',
};

/** A call: the name of the function, then addresses and last the amount, each in 32 bytes with zeros before it. */
function callOf(token: Token, data: Uint8Array, { addr }: Library): Action {
  const name = FUNCTIONS[toHex(data.subarray(0, 4))];
  const starts = name === 'transferFrom' ? [4, 36] : [4];
  const end = 4 + 32 * starts.length;
  const isPadded = starts.every((start) => data.subarray(start, start + 12).every((byte) => byte === 0));
  if (name === undefined || data.length !== end + 32 || !isPadded)
    throw refusal(
      `the call of ${token.symbol} is none of ${Object.values(FUNCTIONS).join(', ')}`,
      'use one of these functions, as a library for Ethereum encodes it; other calls cannot be read',
    );
  const addresses = starts.map((start) => addr.addChecksum(toHex(data.subarray(start + 12, start + 32))));
  const amount = bytesToBigint(data.subarray(end));
  const [to = '', owner] = addresses.toReversed();
  if (to.toLowerCase() === token.address.toLowerCase())
    throw refusal(
      `the call gives ${token.symbol} to its own contract, which would keep it`,
      'name the receiver',
    );
  const sum = tokens(token, amount);
  const fields = [
    ...(owner === undefined ? [] : [{ name: 'out of', value: owner }]),
    { name: name === 'approve' ? 'who may take' : 'to', value: to },
    { name: 'amount', value: sum },
    { name: 'token', value: `${token.symbol} (${token.address})` },
  ];
  const what =
    name === 'approve'
      ? `a permission for ${to} to take ${sum}`
      : `a payment of ${sum} to ${to}${owner === undefined ? '' : ` out of ${owner}`}`;
  return {
    what,
    fields,
    facts: { asset: token.symbol, function: name, to: [to], amount: decimal(amount, token.decimals) },
  };
}
