/** Formatting helpers for the sentences that describe an approval policy. */

import { asciiJson, isPrintable, quotedText, visible } from '../core/untrusted.js';

/**
 * Formats a string from the policy. Anything but a simple word is quoted, so that it cannot be mistaken for
 * text that ecdsa-mpc generates.
 */
export const word = (text: string): string => (/^[\w.:/*+=$-]+$/.test(text) ? text : inQuotes(text));

export const inQuotes = (value: unknown): string => visible(asciiJson(value));

/** Names in other scripts are slow to escape, and a change can mention thousands of them several times. */
const titles = new Map<string, string>();
const MAX_TITLES = 20_000;

export function titled(name: string): string {
  if (isPrintable(name)) return inQuotes(name);
  if (titles.size >= MAX_TITLES) titles.clear();
  return titles.getOrInsertComputed(name, () => quotedText(name, Number.POSITIVE_INFINITY));
}

/** Joins strings as in `ann, bea and cleo`. */
export const joined = (texts: readonly string[], last: 'and' | 'or' = 'and'): string =>
  texts.length < 2 ? texts.join('') : `${texts.slice(0, -1).join(', ')} ${last} ${texts.at(-1)}`;

/**
 * Like {@link joined}, but shortens a long list, as in `ann, bea and 7 others`. Use this only where the full
 * list is also shown elsewhere.
 */
export const joinedAbridged = (texts: readonly string[], maxItems = 8): string =>
  joined(
    texts.length > maxItems
      ? [...texts.slice(0, maxItems - 1), `${texts.length - maxItems + 1} others`]
      : texts,
  );

/** Says how many of `names` are needed: `cleo`, `ann and bea`, `ann or bea`, `2 of 3 (ann, bea and cleo)`. */
export function someOf(needed: number, names: readonly string[]): string {
  if (needed === names.length) return joined(names);
  return needed === 1 ? joined(names, 'or') : `${needed} of ${names.length} (${joined(names)})`;
}

export const withThousandsSeparators = (amount: string): string =>
  amount.replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Turns a sentence into the text of an error message, which has no full stop. */
export const withoutFullStop = (sentence: string): string => sentence.replace(/\.$/, '');
