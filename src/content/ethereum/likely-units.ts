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

/** The path of the tuple that has a value, and the name of the member. */
function placeOf({ path, name }: Leaf): readonly [owner: string, member: string] {
  return [path.slice(0, path.lastIndexOf('.') + 1), name.slice(name.lastIndexOf('.') + 1)];
}

/** For each number whose token is probably a listed one: the amount that it would be. */
export function likelyAmounts(leaves: readonly Leaf[], { chain, context }: Scene): ReadonlyMap<Leaf, string> {
  const addresses = new Map<string, Leaf[]>();
  for (const leaf of leaves.filter(({ type }) => type === 'address')) {
    const key = placeOf(leaf).join('');
    addresses
      .set(key, addresses.get(key) ?? [])
      .get(key)!
      .push(leaf);
  }
  const texts = new Map<Leaf, string>();
  for (const leaf of leaves.filter(({ type }) => type?.startsWith('uint'))) {
    const [owner, member] = placeOf(leaf);
    const [, names = [], end] = PAIRS.find(([numbers]) => numbers.test(member)) ?? [];
    const [found = []] = names.map((name) => addresses.get(owner + name)).filter((all) => all !== undefined);
    const source = found.length === 1 || end !== undefined ? found.at(end === 'last' ? -1 : 0) : undefined;
    const token = source && tokenAt(context.tokens, chain, source.value as string);
    if (source !== undefined && token !== undefined)
      texts.set(leaf, `${leaf.value} (${tokens(token, leaf.value as bigint)}, if it counts .${source.path})`);
  }
  return texts;
}
