/**
 * Selects values from the arguments of a contract call, such as all values of `payments.amount`. The
 * configuration uses such paths to say which arguments are the asset, the amount and the recipient. This file
 * also matches values that belong together, such as an amount and its recipient.
 */
import type { ArgumentLeaf, ArgumentTree } from './abi.js';

/**
 * A path to one or more argument values. Each step is the index of a tuple member or of a list item. A
 * negative index counts from the end. The step `all` selects every item of a list.
 */
export type ArgumentSelection = readonly (number | 'all')[];

/** The position of a selected value: the list index that was taken at each `all` step. */
type ListIndexes = readonly number[];

/**
 * Returns the values that a selection leads to, each with its position. If an index is beyond the end of its
 * list, the leaf is undefined.
 */
export function selected(
  selection: ArgumentSelection,
  tree: ArgumentTree | undefined,
  place: ListIndexes = [],
): readonly { readonly leaf: ArgumentLeaf | undefined; readonly place: ListIndexes }[] {
  const [step, ...steps] = selection;
  if (step === undefined || tree === undefined) return [{ leaf: tree as ArgumentLeaf | undefined, place }];
  const items = tree as readonly ArgumentTree[];
  return step === 'all'
    ? items.flatMap((item, index) => selected(steps, item, [...place, index]))
    : selected(steps, items.at(step), place);
}

/**
 * Returns a lookup function that pairs argument values. Suppose that `selection` selects the recipients. The
 * lookup then takes the position of an amount, and returns the recipient of that amount:
 *
 * - A single argument `to` matches every amount.
 * - `recipients[2]` matches `amounts[2]`.
 * - `payments[2].to` matches `payments[2].amounts[5]`.
 */
export function partnersIn(
  selection: ArgumentSelection,
  tree: ArgumentTree,
): (place: ListIndexes) => ArgumentLeaf | undefined {
  const depth = selection.filter((step) => step === 'all').length;
  const partners = new Map(selected(selection, tree).map(({ leaf, place }) => [place.join(), leaf]));
  return (place) => (place.length < depth ? undefined : partners.get(place.slice(0, depth).join()));
}
