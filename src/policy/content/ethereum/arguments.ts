/**
 * Converts the arguments of a contract call to the fields that approvers see, and to the values that approval
 * rules check.
 *
 * The catalog is the configured list of tokens and contracts. It can give *roles* to a function's arguments:
 * which one is the amount, which one is the recipient, and which unit a number has.
 */

import { marked } from '../marks.js';
import { type Arguments, type DisplayField, timeText, utf8 } from '../message-type.js';
import type { AbiValue, ArgumentLeaf, ArgumentTree, DecodedArguments } from './abi.js';
import type { CallContext } from './action.js';
import { type AssetUnit, tokens, unitAt } from './assets.js';
import { addressInSummary, addressText, hexText, quotation } from './display.js';
import type { ArgumentRoles } from './function-entry.js';
import { isLargest, isLikelyTime, likelyAmounts } from './likely-units.js';
import { partnersIn, selected } from './selection.js';
import { type FunctionSignature, plainTypesOf } from './signature.js';

/** Returns the text of a `string` argument. Returns undefined for other types, and for invalid UTF-8. */
const textOf = ({ type, value }: ArgumentLeaf): string | undefined =>
  type === 'string' ? utf8(value as Uint8Array) : undefined;

/**
 * Whether approvers cannot read a value. This applies to non-empty `bytes`, and to a `string` that is not
 * valid UTF-8.
 */
export const isOpaque = (leaf: ArgumentLeaf): boolean =>
  (leaf.type === 'bytes' && (leaf.value as Uint8Array).length > 0) ||
  (leaf.type === 'string' && textOf(leaf) === undefined);

const plainText = (value: AbiValue): string => (value instanceof Uint8Array ? hexText(value) : String(value));

export function argumentFacts({ parameters }: FunctionSignature, { leaves }: DecodedArguments): Arguments {
  const all = new Map([...plainTypesOf(parameters).keys()].map((name) => [name, [] as string[]]));
  for (const leaf of leaves)
    if (leaf.type !== undefined) all.get(leaf.name)!.push(textOf(leaf) ?? plainText(leaf.value));
  return Object.fromEntries(all);
}

/**
 * Returns one field for each argument value, for approvers to see. The field names start with a dot, so that
 * an argument cannot be mistaken for a field that ecdsa-mpc adds itself.
 */
export function argumentFields(
  { leaves, tree }: DecodedArguments,
  roles: ArgumentRoles,
  scene: CallContext,
): readonly DisplayField[] {
  const textsByLeaf = textsWithUnits(tree, roles, scene);
  const likely = likelyAmounts(leaves, scene);
  const guessed = (leaf: ArgumentLeaf): string | undefined => {
    const guess = likely.get(leaf);
    return guess && `${leaf.value} (${guess.amount}, if it counts .${guess.source})`;
  };
  return leaves.map((leaf) => ({
    name: `.${leaf.path}`,
    value: textsByLeaf.get(leaf) ?? guessed(leaf) ?? valueText(leaf, scene),
  }));
}

/**
 * Formats an extra amount for the call's one-line summary, such as the minimum output of a swap. Takes the
 * first argument in `roles.units` that is neither a time nor a list.
 */
export function secondaryAmountText(
  { tree }: DecodedArguments,
  roles: ArgumentRoles,
  scene: CallContext,
): string | undefined {
  const units = roles.units.filter(([numbers, unit]) => unit !== 'time' && !numbers.includes('all'));
  const [first] = textsWithUnits(tree, { ...roles, amount: undefined, units }, scene);
  return first && `${first[0].name.split('.').at(-1)} ${first[1]}`;
}

/** The last second of the year 9999. */
const LAST_TIME = 253_402_300_799n;

export const secondsText = (seconds: bigint): string =>
  seconds > 0n && seconds <= LAST_TIME ? `${seconds} (${timeText(Number(seconds))})` : String(seconds);

/**
 * Formats each numeric argument that has a unit in the catalog. If the call pays a list of recipients, each
 * amount is followed by its recipient.
 */
function textsWithUnits(
  tree: ArgumentTree,
  { asset, amount, to, units }: ArgumentRoles,
  scene: CallContext,
): ReadonlyMap<ArgumentLeaf, string> {
  const texts = new Map<ArgumentLeaf, string>();
  const all = asset === undefined || amount === undefined ? units : [...units, [amount, asset] as const];
  for (const [numbers, source] of all) {
    const tokenOf =
      source !== 'time' && 'selection' in source ? partnersIn(source.selection, tree) : undefined;
    const payeeOf = numbers === amount && to?.includes('all') ? partnersIn(to, tree) : undefined;
    for (const { leaf, place } of selected(numbers, tree)) {
      if (leaf === undefined) continue;
      const number = leaf.value as bigint;
      const token = tokenOf?.(place);
      const payee = payeeOf?.(place);
      if (source === 'time') {
        texts.set(leaf, secondsText(number));
        continue;
      }
      const unit =
        'selection' in source ? token && unitAt(token.value as string, scene.chain, scene.context) : source;
      const receiver = payee === undefined ? '' : `, for ${addressInSummary(payee.value as string, scene)}`;
      texts.set(leaf, amountText(number, unit, leaf.type) + receiver);
    }
  }
  return texts;
}

function valueText(leaf: ArgumentLeaf, scene: CallContext): string {
  if (leaf.type === undefined) return 'an empty list';
  if (leaf.type === 'address') return addressText(leaf.value as string, scene);
  if (isLargest(leaf)) return `${leaf.value} (the largest number)`;
  if (isLikelyTime(leaf)) return secondsText(leaf.value as bigint);
  const text = textOf(leaf);
  return text === undefined ? plainText(leaf.value) : quotation(text);
}

/** In the Permit2 contract, an amount has 160 bits, and the maximum value means "unlimited". */
const ALL_OF_160_BITS = 2n ** 160n - 1n;

export function amountText(amount: bigint, unit: AssetUnit | undefined, type?: string): string {
  if (unit === undefined)
    return `${marked('amount', String(amount))} in the smallest unit of a token that is not listed`;
  return type === 'uint160' && amount === ALL_OF_160_BITS ? `all ${unit.symbol}` : tokens(unit, amount);
}
