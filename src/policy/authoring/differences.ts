/**
 * Compares the items in one section of two approval policies, and describes each difference in words. The
 * sections are defined in changes.ts.
 */

import { countOf } from '../content/message-type.js';
import { inQuotes, joinedAbridged } from '../wording.js';

/** One difference between two policies. */
export interface ItemDifference {
  /** A short description, such as `adds the approver dan`. */
  readonly headline: string;
  readonly is?: 'adds' | 'removes';
  readonly details: readonly string[];
}

/** An item of a section, such as an approver or a rule. */
export interface PolicyItem {
  /** The key that identifies the same item in the other policy. */
  readonly key: string;
  /** The name of the item in headlines, such as `the approver dan`. */
  readonly title: string;
  /** The item's data. Two items differ if their data differs, even if their descriptions are the same. */
  readonly value: unknown;
  /** Returns one phrase for each property of the item. */
  readonly phrases: () => readonly string[];
  /**
   * Describes the whole item in one text. If defined, it is used instead of `phrases` for an added or removed
   * item.
   */
  readonly whole?: () => string;
  /** Returns a headline for a change of the item that says more than its title, if there is one. */
  readonly headlineOfChange?: () => string | undefined;
  /** Returns the consequences of adding the item. */
  readonly effects?: () => readonly string[];
}

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

/**
 * Returns the strings of `all` that are not in `others`. Duplicates count: each string in `others` removes
 * only one occurrence.
 */
export function without(all: readonly string[], others: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const text of others) counts.set(text, (counts.get(text) ?? 0) + 1);
  return all.filter((text) => {
    const left = counts.get(text) ?? 0;
    counts.set(text, left - 1);
    return left <= 0;
  });
}

/**
 * Indexes items by their keys. If several items have the same key, they are numbered in the order in which
 * they appear.
 */
function byKey(items: readonly PolicyItem[]): ReadonlyMap<string, PolicyItem> {
  const counts = new Map<string, number>();
  return new Map(
    items.map((item) => {
      const count = (counts.get(item.key) ?? 0) + 1;
      counts.set(item.key, count);
      return [`${count} ${item.key}`, item];
    }),
  );
}

const descriptionOf = ({ whole, phrases }: PolicyItem): readonly string[] =>
  whole === undefined ? phrases() : [whole()];

/**
 * Yields the added, changed and removed items, and then any change in their order. `plural` is the name of
 * the section.
 */
export function* itemDifferences(
  plural: string,
  before: readonly PolicyItem[],
  after: readonly PolicyItem[],
): Generator<ItemDifference> {
  const old = byKey(before);
  const next = byKey(after);
  for (const [key, item] of next) {
    const was = old.get(key);
    if (was === undefined)
      yield {
        is: 'adds',
        headline: `adds ${item.title}`,
        details: [...descriptionOf(item), ...(item.effects?.() ?? [])],
      };
    else if (!isSame(was.value, item.value))
      yield { headline: item.headlineOfChange?.() ?? `changes ${was.title}`, details: detailsOf(was, item) };
  }
  for (const [key, item] of old)
    if (!next.has(key))
      yield { is: 'removes', headline: `removes ${item.title}`, details: descriptionOf(item) };
  const kept = (one: typeof old, other: typeof old): string[] =>
    [...one.keys()].filter((key) => other.has(key));
  if (!isSame(kept(old, next), kept(next, old)))
    yield { headline: `changes the order of the ${plural}`, details: after.map(({ title }) => title) };
}

function detailsOf(was: PolicyItem, item: PolicyItem): string[] {
  const old = was.phrases();
  const next = item.phrases();
  const lines = [
    ...without(old, next).map((phrase) => `no longer: ${phrase}`),
    ...without(next, old).map((phrase) => `new: ${phrase}`),
  ];
  // The data can change while the phrases stay the same, for example if only the order of some values has
  // changed. No change may be hidden from approvers, so show the raw data in that case.
  if (lines.length === 0)
    lines.push(`written before: ${inQuotes(was.value)}`, `written anew: ${inQuotes(item.value)}`);
  return item.whole === undefined ? lines : [...lines, `in full: ${item.whole()}`];
}

/** Maps the name of each group or list to its members or items, formatted for display. */
export type NamedSets = ReadonlyMap<string, readonly string[]>;

/**
 * Yields the differences between the groups, or the lists, of two policies. This includes added and removed
 * members. `effects` returns the consequences of adding or removing members of the group or list `name`.
 */
export function* setDifferences(
  noun: 'group' | 'list',
  before: NamedSets,
  after: NamedSets,
  effects: (name: string, members: readonly string[], is: 'adds' | 'removes') => readonly string[],
  /** Returns the name by which a headline calls a member, whose full text is then in the details. */
  nameOf: (member: string) => string | undefined = () => undefined,
): Generator<ItemDifference> {
  const items = (sets: NamedSets): PolicyItem[] =>
    Array.from(sets, ([key, members]) => ({
      key,
      title: `the ${noun} ${key}`,
      value: undefined,
      phrases: () => (members.length === 0 ? [`the ${noun} is empty`] : members),
      effects: () => effects(key, members, 'adds'),
    }));
  const many = (members: readonly string[]): string => {
    const names = members.flatMap((member) => nameOf(member) ?? []);
    if (names.length === members.length) return joinedAbridged(names, 3);
    return members.length === 1 ? members[0]! : countOf(members.length, noun === 'list' ? 'item' : 'member');
  };
  const each = (members: readonly string[]): readonly string[] =>
    members.length === 1 && nameOf(members[0]!) === undefined ? [] : members;
  for (const [name, next] of after) {
    const old = before.get(name) ?? next;
    const added = without(next, old);
    const removed = without(old, next);
    const title = `the ${noun} ${name}`;
    if (added.length > 0)
      yield {
        is: 'adds',
        headline: `adds ${many(added)} to ${title}`,
        details: [...each(added), ...effects(name, added, 'adds')],
      };
    if (removed.length > 0)
      yield {
        is: 'removes',
        headline: `removes ${many(removed)} from ${title}`,
        details: [...each(removed), ...effects(name, removed, 'removes')],
      };
    if (!isSame(without(old, removed), without(next, added)))
      yield { headline: `changes the order in ${title}`, details: next };
  }
  yield* itemDifferences(`${noun}s`, items(before), items(after));
}
