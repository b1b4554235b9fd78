/** The arguments of a call, as fields for approvers and as facts for rules. */
import { type Arguments, type Field, timeText, utf8 } from '../kind.js';
import type { Decoded, Leaf, Value } from './abi.js';
import type { Scene } from './action.js';
import { tokens, type Unit, unitAt } from './assets.js';
import { type Roles, selected, type UnitSource } from './entry.js';
import { addressText, hexText, quotation } from './shown.js';
import { plainTypesOf, type Signature } from './signature.js';

/** The text of a `string`, if it is UTF-8. */
const textOf = ({ type, value }: Leaf): string | undefined =>
  type === 'string' ? utf8(value as Uint8Array) : undefined;

/** Whether nobody can tell what a value means: `bytes`, and a `string` that is no text. */
export const isUnread = (leaf: Leaf): boolean =>
  (leaf.type === 'bytes' && (leaf.value as Uint8Array).length > 0) ||
  (leaf.type === 'string' && textOf(leaf) === undefined);

const plainText = (value: Value): string => (value instanceof Uint8Array ? hexText(value) : String(value));

export function argumentFacts({ parameters }: Signature, { leaves }: Decoded): Arguments {
  const all = new Map([...plainTypesOf(parameters).keys()].map((name) => [name, [] as string[]]));
  for (const leaf of leaves)
    if (leaf.type !== undefined) all.get(leaf.name)!.push(textOf(leaf) ?? plainText(leaf.value));
  return Object.fromEntries(all);
}

/** The last second of the year 9999. */
const LAST_TIME = 253_402_300_799n;

/** One field for each value. A point before its name tells it from the fields of this program. */
export function argumentFields(
  { leaves, values }: Decoded,
  scene: Scene,
  units: Roles['units'] = new Map(),
): readonly Field[] {
  const counted = new Map<Leaf, string>();
  for (const [name, source] of units) {
    const numbers = leaves.filter((leaf) => leaf.name === name && leaf.type !== undefined);
    const found = source === 'time' ? [] : unitsOf(source, values, numbers.length, scene);
    for (const [index, leaf] of numbers.entries()) {
      const number = leaf.value as bigint;
      if (source !== 'time') counted.set(leaf, amountText(number, found[index], leaf.type));
      else if (number > 0n && number <= LAST_TIME)
        counted.set(leaf, `${number} (${timeText(Number(number))})`);
    }
  }
  return leaves.map((leaf) => ({
    name: `.${leaf.path}`,
    value: counted.get(leaf) ?? valueText(leaf, scene),
  }));
}

function valueText(leaf: Leaf, scene: Scene): string {
  if (leaf.type === undefined) return 'an empty list';
  if (leaf.type === 'address') return addressText(leaf.value as string, scene);
  const text = textOf(leaf);
  return text === undefined ? plainText(leaf.value) : quotation(text);
}

/** Permit2 counts in 160 bits, and takes their largest number for all. */
const ALL_OF_160_BITS = 2n ** 160n - 1n;

export function amountText(amount: bigint, unit: Unit | undefined, type?: string): string {
  if (unit === undefined) return `${amount} of the smallest unit of a token that is not listed`;
  return type === 'uint160' && amount === ALL_OF_160_BITS ? `all ${unit.symbol}` : tokens(unit, amount);
}

/** The unit of each of `count` amounts: one for all, or the token at the same place of its own list. */
function unitsOf(
  source: UnitSource,
  values: readonly Value[],
  count: number,
  { chain, context }: Scene,
): readonly (Unit | undefined)[] {
  if (!('selection' in source)) return Array(count).fill(source);
  const addresses = selected(source.selection, values) as readonly (string | undefined)[];
  const units = addresses.map((address) =>
    address === undefined ? undefined : unitAt(address, chain, context),
  );
  if (new Set(addresses).size === 1) return Array(count).fill(units[0]);
  return units.length === count ? units : [];
}
