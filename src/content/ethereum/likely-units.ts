/**
 * What a number probably counts, by the names that Uniswap and others give their arguments. The guess helps where an entry
 * says nothing. It stands beside the number itself, and gives no fact.
 */
import type { Leaf } from './abi.js';
import type { Scene } from './action.js';
import { tokenAt, tokens } from './assets.js';

/** Names of numbers, and of the arguments beside them that have their token. `path` is a list: its first or last item counts. */
const PAIRS: readonly (readonly [numbers: RegExp, tokens: readonly string[], end?: 'first' | 'last'])[] = [
  [/^amountIn(Max|Maximum)?$/, ['tokenIn', 'path'], 'first'],
  [/^amountOut(Min|Minimum)?$/, ['tokenOut', 'path'], 'last'],
  [/^(amounts?|values?)$/, ['token', 'asset']],
];

/** Whether the name of a number says that it is a time. */
export const isLikelyTime = ({ name, type }: Leaf): boolean =>
  type?.startsWith('uint') === true && /(^|\.)(deadline|expiry|expiration)$/.test(name);

/** Whether a value is the largest number of a type that is wide enough for amounts. Contracts take it for "no limit". */
export const isLargest = ({ type = '', value }: Leaf): boolean =>
  /^uint(96|\d{3})$/.test(type) && value === 2n ** BigInt(type.slice('uint'.length)) - 1n;

/** The path of the tuple that has a value, and the name of the member. */
function placeOf({ path, name }: Leaf): readonly [owner: string, member: string] {
  return [path.slice(0, path.lastIndexOf('.') + 1), name.slice(name.lastIndexOf('.') + 1)];
}

/** The amount that a number would be, and the argument that has its token. */
interface Guess {
  readonly amount: string;
  readonly source: string;
}

/** A guess for each number whose token is probably a listed one. */
export function likelyAmounts(leaves: readonly Leaf[], { chain, context }: Scene): ReadonlyMap<Leaf, Guess> {
  const addresses = new Map<string, Leaf[]>();
  for (const leaf of leaves.filter(({ type }) => type === 'address')) {
    const key = placeOf(leaf).join('');
    addresses
      .set(key, addresses.get(key) ?? [])
      .get(key)!
      .push(leaf);
  }
  const guesses = new Map<Leaf, Guess>();
  for (const leaf of leaves.filter(({ type }) => type?.startsWith('uint'))) {
    const [owner, member] = placeOf(leaf);
    const [, names = [], end] = PAIRS.find(([numbers]) => numbers.test(member)) ?? [];
    const [found = []] = names.map((name) => addresses.get(owner + name)).filter((all) => all !== undefined);
    const source = found.length === 1 || end !== undefined ? found.at(end === 'last' ? -1 : 0) : undefined;
    const token = source && tokenAt(context.tokens, chain, source.value as string);
    if (source !== undefined && token !== undefined)
      guesses.set(leaf, { amount: tokens(token, leaf.value as bigint), source: source.path });
  }
  return guesses;
}
