/** Suggests the name that a user probably meant when they mistyped it. */
import { skeleton } from './display-name.js';
import { memoized } from './memoized.js';

/** Longer words get no suggestion, so that a comparison is always quick. */
const MAX_LENGTH = 80;
const MAX_SUGGESTIONS = 3;

/**
 * Whether at most `typos` letters must be inserted, deleted, changed or swapped to turn `a` from the index
 * `i` into `b` from the index `j`. It gives up early, because a name is compared with thousands of payees.
 */
function isWithin(typos: number, a: string, b: string, i = 0, j = 0): boolean {
  if (Math.abs(a.length - i - (b.length - j)) > typos) return false;
  while (i < a.length && a[i] === b[j]) [i, j] = [i + 1, j + 1];
  if (i >= a.length || j >= b.length) return true;
  if (typos === 0) return false;
  const after = (inA: number, inB: number): boolean => isWithin(typos - 1, a, b, i + inA, j + inB);
  return after(1, 1) || after(1, 0) || after(0, 1) || (a[i] === b[j + 1] && a[i + 1] === b[j] && after(2, 2));
}

/**
 * Returns the names that are most similar to `typed`. If no name is similar enough, returns the names that
 * begin with `typed`.
 */
export function similarNames(typed: string, names: readonly string[]): string[] {
  const word = typed.toLowerCase();
  if (word.length > MAX_LENGTH || names.includes(typed)) return [];
  const tolerated = word.length < 3 ? 0 : word.length < 6 ? 1 : 2;
  const lowered = names.map((name) => name.toLowerCase());
  let near: string[] = [];
  for (let typos = 0; typos <= tolerated && near.length === 0; typos += 1)
    near = names.filter((_, at) => isWithin(typos, word, lowered[at]!));
  const prefixMatches = names.filter((_, at) => word.length > 1 && lowered[at]!.startsWith(word));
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

/** The result is cached, because each row of a file may be compared with the same names. */
const wordsOfAll = memoized((names: readonly string[]) => {
  const words = names.map(wordsIn);
  return { words, wholes: words.map((each) => each.join(' ')) };
});

/**
 * Like {@link similarNames}, for the names of people and companies. Accents, punctuation and legal forms do
 * not count. If no name is similar as a whole, returns the few that share the most words with `typed`.
 */
export function nearestNames(typed: string, names: readonly string[]): string[] {
  const wanted = wordsIn(typed);
  const whole = wanted.join(' ');
  const { words, wholes } = wordsOfAll(names);
  const similar = wholes.includes(whole) ? [whole] : similarNames(whole, wholes);
  if (similar.length > 0)
    return names.filter((_, at) => similar.includes(wholes[at]!)).slice(0, MAX_SUGGESTIONS);
  const shared = words.map((each) => each.filter((word) => word.length > 2 && wanted.includes(word)).length);
  const most = shared.reduce((a, b) => Math.max(a, b), 1);
  const near = names.filter((_, at) => shared[at] === most);
  return near.length > MAX_SUGGESTIONS ? [] : near;
}
