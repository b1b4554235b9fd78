/**
 * What a number probably counts, by the names that Uniswap and others give their arguments. The guess helps where an entry
 * says nothing. It stands beside the number itself, and gives no fact.
 */
import { grouped } from '../outflows.js';
import type { Leaf } from './abi.js';
import type { Scene } from './action.js';
import { tokenAt, tokens, type Unit } from './assets.js';

/** Names of numbers, and of the arguments beside them that have their token. `path` is a list: its first or last item counts. */
const PAIRS: readonly (readonly [numbers: RegExp, tokens: readonly string[], end?: 'first' | 'last'])[] = [
  [/^amountIn(Max|Maximum)?$/, ['tokenIn', 'path'], 'first'],
  [/^amountOut(Min|Minimum)?$/, ['tokenOut', 'path'], 'last'],
  [/^(amounts?|values?)$/, ['token', 'asset', 'tokens', 'assets']],
];

const RECEIVER = /(^|\.)_?(to|dst|onBehalfOf)$|receiver|recipient|beneficiar|spender/i;

export const isLikelyReceiver = ({ name }: Pick<Leaf, 'name'>): boolean => RECEIVER.test(name);

/** Whether the name of a number says that it is a time. */
export const isLikelyTime = ({ name, type }: Leaf): boolean =>
  type?.startsWith('uint') === true && /(^|\.)(deadline|expiry|expiration)$/.test(name);

/** Whether a value is the largest number of a type that is wide enough for amounts. Contracts take it for "no limit". */
export const isLargest = ({ type = '', value }: Leaf): boolean =>
  /^uint(96|\d{3})$/.test(type) && value === 2n ** BigInt(type.slice('uint'.length)) - 1n;

/** The path of the tuple that has a value, and the name of the member. */
function placeOf({ path, name }: Leaf): readonly [owner: string, member: string] {
  return [path.slice(0, path.lastIndexOf('.') + 1), name.replace(/^(.*\.)?_*/, '')];
}

/** The amount that a number would be, and the argument that has its token. */
interface Guess {
  readonly amount: string;
  readonly source: string;
  readonly token: Unit;
  /** Whether the number is what the caller spends, and who probably gets that or its proceeds. */
  readonly isSpent: boolean;
  readonly receiver: string | undefined;
}

/** A guess for each number whose token is probably a listed one. */
export function likelyAmounts(leaves: readonly Leaf[], { chain, context }: Scene): ReadonlyMap<Leaf, Guess> {
  const keyOf = (leaf: Leaf): string => placeOf(leaf)[0] + (isLikelyReceiver(leaf) ? 'to' : placeOf(leaf)[1]);
  const all = leaves.filter(({ type }) => type === 'address');
  const addresses = new Map(grouped(all, keyOf).map((group) => [keyOf(group[0]!), group]));
  const guesses = new Map<Leaf, Guess>();
  for (const leaf of leaves.filter(({ type }) => type?.startsWith('uint'))) {
    const [owner, member] = placeOf(leaf);
    const [, names = [], end] = PAIRS.find(([numbers]) => numbers.test(member)) ?? [];
    // Lists side by side are paired by their indices.
    const index = Number(/\[(\d+)\]$/.exec(leaf.path)?.[1] ?? Number.NaN);
    const beside = (list: readonly Leaf[] = []): Leaf | undefined => list[list.length === 1 ? 0 : index];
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
