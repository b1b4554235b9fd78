/** Suggests the name that a user probably meant when they mistyped it. */
import { skeleton } from './display-name.js';

/** Longer words get no suggestion, so that a comparison is always quick. */
const MAX_LENGTH = 80;
const MAX_SUGGESTIONS = 3;

/**
 * Returns the edit distance: the number of letters that must be inserted, deleted, changed or swapped to turn
 * `a` into `b`.
 */
function distance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, at) => at)];
  for (let i = 1; i <= a.length; i++) {
    const [row, above] = [[i], rows[i - 1]!];
    for (let j = 1; j <= b.length; j++) {
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const changed = isSwap ? rows[i - 2]![j - 2]! + 1 : above[j - 1]! + Number(a[i - 1] !== b[j - 1]);
      row.push(Math.min(changed, above[j]! + 1, row[j - 1]! + 1));
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}

/**
 * Returns the names that are most similar to `typed`. If no name is similar enough, returns the names that
 * begin with `typed`.
 */
export function similarNames(typed: string, names: readonly string[]): string[] {
  const word = typed.toLowerCase();
  if (word.length > MAX_LENGTH || names.includes(typed)) return [];
  const distances = names.map((name) => distance(word, name.toLowerCase()));
  // The smallest distance, but at most the number of typos that are tolerated: 0, 1 or 2, depending on the
  // word's length.
  const least = distances.reduce((a, b) => Math.min(a, b), word.length < 3 ? 0 : word.length < 6 ? 1 : 2);
  const near = names.filter((_, at) => distances[at] === least);
  const prefixMatches = names.filter((name) => word.length > 1 && name.toLowerCase().startsWith(word));
  return [...new Set(near.length > 0 ? near : prefixMatches)].slice(0, MAX_SUGGESTIONS);
}

/**
 * Returns the beginning of a hint, such as "did you mean sign? ", or an empty string if no name is similar.
 */
export function didYouMean(typed: string, names: readonly string[], find = similarNames): string {
  const similar = find(typed, names);
  return similar.length === 0 ? '' : `did you mean ${similar.join(' or ')}? `;
}

/** Ignores what keyboards and programs change in a name: case, spaces, and the style of quotes and dashes. */
export const looseName = (name: string): string =>
  name
    .normalize()
    .toLowerCase()
    .replace(/[‘’‚‛ʼʻ`´′]/g, "'")
    .replace(/[“”„]/g, '"')
    .replace(/[\u2010-\u2015\u2212]/g, '-')
    .replace(/\s+/g, ' ')
    .trim();

const LEGAL_FORM = /^(the|and|ltd|limited|inc|llc|llp|plc|corp|corporation|company|gmbh|sarl)$/;

const wordsIn = (name: string): string[] =>
  (
    skeleton(looseName(name))
      .replace(/['.]/g, '')
      .match(/[\p{L}\p{N}]+/gu) ?? []
  ).filter((word) => !LEGAL_FORM.test(word));

/**
 * Like {@link similarNames}, for the names of people and companies. Accents, punctuation and legal forms do
 * not count. If no name is similar as a whole, returns the few that share the most words with `typed`.
 */
export function nearestNames(typed: string, names: readonly string[]): string[] {
  const wanted = wordsIn(typed);
  const words = names.map(wordsIn);
  const [whole, wholes] = [wanted.join(' '), words.map((each) => each.join(' '))];
  const similar = wholes.includes(whole) ? [whole] : similarNames(whole, wholes);
  if (similar.length > 0)
    return names.filter((_, at) => similar.includes(wholes[at]!)).slice(0, MAX_SUGGESTIONS);
  const shared = words.map((each) => each.filter((word) => word.length > 2 && wanted.includes(word)).length);
  const most = shared.reduce((a, b) => Math.max(a, b), 1);
  const near = names.filter((_, at) => shared[at] === most);
  return near.length > MAX_SUGGESTIONS ? [] : near;
}
