/** The values of a call that an entry names, such as all `payments.amount`, and which of them belong together. */
import type { Leaf, Tree } from './abi.js';

/** The way to some values. A step leads to a member or item, counted from the end if negative, or to all items of a list. */
export type Selection = readonly (number | 'all')[];

/** The indices that the steps to all items have taken. */
type Place = readonly number[];

/** The values that a selection leads to. An index beyond the end of its list leads to no leaf. */
export function selected(
  selection: Selection,
  tree: Tree | undefined,
  place: Place = [],
): readonly { readonly leaf: Leaf | undefined; readonly place: Place }[] {
  const [step, ...steps] = selection;
  if (step === undefined || tree === undefined) return [{ leaf: tree as Leaf | undefined, place }];
  const items = tree as readonly Tree[];
  return step === 'all'
    ? items.flatMap((item, index) => selected(steps, item, [...place, index]))
    : selected(steps, items.at(step), place);
}

/**
 * Finds the value of `selection` that belongs to a place: the only one, or the one at the same index of its own list, or
 * the one of the tuple around the place.
 */
export function partnersIn(selection: Selection, tree: Tree): (place: Place) => Leaf | undefined {
  const depth = selection.filter((step) => step === 'all').length;
  const partners = new Map(selected(selection, tree).map(({ leaf, place }) => [place.join(), leaf]));
  return (place) => (place.length < depth ? undefined : partners.get(place.slice(0, depth).join()));
}
