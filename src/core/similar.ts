/** Finds the name that somebody has meant by a typing error. */

/** Longer words get no suggestion, so that a comparison is always quick. */
const MAX_LENGTH = 80;
const MAX_SUGGESTIONS = 3;

/** How many letters must be added, dropped, changed or swapped to make `b` of `a`. */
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

/** The names that are nearest to `typed`, if they are near; else the names that begin with it. */
export function similarNames(typed: string, names: readonly string[]): string[] {
  const word = typed.toLowerCase();
  if (word.length > MAX_LENGTH || names.includes(typed)) return [];
  const far = names.map((name) => distance(word, name.toLowerCase()));
  const least = far.reduce((a, b) => Math.min(a, b), word.length < 3 ? 0 : word.length < 6 ? 1 : 2);
  const near = names.filter((_, at) => far[at] === least);
  const begun = names.filter((name) => word.length > 1 && name.toLowerCase().startsWith(word));
  return [...new Set(near.length > 0 ? near : begun)].slice(0, MAX_SUGGESTIONS);
}

/** The beginning of a hint, "did you mean sign? ", or nothing. */
export function didYouMean(typed: string, names: readonly string[]): string {
  const similar = similarNames(typed, names);
  return similar.length === 0 ? '' : `did you mean ${similar.join(' or ')}? `;
}
