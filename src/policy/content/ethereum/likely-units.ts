/**
 * Guesses the token of an amount in a contract call, for example that `amountIn` is counted in `tokenIn`. The
 * guess relies on the argument names that Uniswap and other contracts commonly use. It helps approvers when
 * the configuration defines no units for a function. A guess is only displayed next to the raw number.
 * Approval rules never see it.
 */
import { grouped } from '../outflows.js';
import type { ArgumentLeaf } from './abi.js';
import type { CallContext } from './action.js';
import { type AssetUnit, tokenAt, tokens } from './assets.js';

/**
 * Each row pairs the names of an amount argument with the usual names of its token argument. If the token
 * argument is a list, such as `path`, `end` says whether to take its first or its last item.
 */
const PAIRS: readonly (readonly [numbers: RegExp, tokens: readonly string[], end?: 'first' | 'last'])[] = [
  [/^amountIn(Max|Maximum)?$/, ['tokenIn', 'path'], 'first'],
  [/^amountOut(Min|Minimum)?$/, ['tokenOut', 'path'], 'last'],
  [/^(amounts?|values?)$/, ['token', 'asset', 'tokens', 'assets']],
];

const RECEIVER = /(^|\.)_?(to|dst|onBehalfOf)$|receiver|recipient|beneficiar|spender/i;

export const isLikelyReceiver = ({ name }: Pick<ArgumentLeaf, 'name'>): boolean => RECEIVER.test(name);

export const isLikelyTime = ({ name, type }: ArgumentLeaf): boolean =>
  type?.startsWith('uint') === true && /(^|\.)(deadline|expiry|expiration)$/.test(name);

/**
 * Whether a value is the largest number of its type. Only `uint96` and wider unsigned types count. Contracts
 * treat such an amount as "unlimited".
 */
export const isLargest = ({ type = '', value }: ArgumentLeaf): boolean =>
  /^uint(96|\d{3})$/.test(type) && value === 2n ** BigInt(type.slice('uint'.length)) - 1n;

/** Splits a path such as `params.amountIn` into the enclosing tuple (`params.`) and the member name. */
function splitPath({ path, name }: ArgumentLeaf): readonly [owner: string, member: string] {
  return [path.slice(0, path.lastIndexOf('.') + 1), name.replace(/^(.*\.)?_*/, '')];
}

/** A guess for a number: the formatted amount, and the argument that probably holds its token. */
interface AmountGuess {
  readonly amount: string;
  readonly source: string;
  readonly token: AssetUnit;
  /** True if the calling account spends this amount. False if the amount is the output of a swap. */
  readonly isSpent: boolean;
  /** The address that probably gets the amount, or the proceeds of the swap. */
  readonly receiver: string | undefined;
}

/** Returns a guess for each number that is probably an amount of one of the configured tokens. */
export function likelyAmounts(
  leaves: readonly ArgumentLeaf[],
  { chain, context }: CallContext,
): ReadonlyMap<ArgumentLeaf, AmountGuess> {
  const keyOf = (leaf: ArgumentLeaf): string =>
    splitPath(leaf)[0] + (isLikelyReceiver(leaf) ? 'to' : splitPath(leaf)[1]);
  const all = leaves.filter(({ type }) => type === 'address');
  const addresses = new Map(grouped(all, keyOf).map((group) => [keyOf(group[0]!), group]));
  const guesses = new Map<ArgumentLeaf, AmountGuess>();
  for (const leaf of leaves.filter(({ type }) => type?.startsWith('uint'))) {
    const [owner, member] = splitPath(leaf);
    const [, names = [], end] = PAIRS.find(([numbers]) => numbers.test(member)) ?? [];
    // In parallel lists, items with the same index belong together: `amounts[2]` is an amount of `tokens[2]`.
    const index = Number(/\[(\d+)\]$/.exec(leaf.path)?.[1] ?? Number.NaN);
    const beside = (list: readonly ArgumentLeaf[] = []): ArgumentLeaf | undefined =>
      list[list.length === 1 ? 0 : index];
    const found = names.map((name) => addresses.get(owner + name) ?? addresses.get(name)).find(Boolean);
    const source = end === undefined ? beside(found) : found?.at(end === 'last' ? -1 : 0);
    const token = source && tokenAt(context.tokens, chain, source.value as string);
    if (source === undefined || token === undefined) continue;
    const receiver = beside(addresses.get(`${owner}to`) ?? addresses.get('to'))?.value as string | undefined;
    const amount = tokens(token, leaf.value as bigint);
    guesses.set(leaf, { amount, source: source.path, token, isSpent: end !== 'last', receiver });
  }
  return guesses;
}
