/** Compares texts for a search, as people type them. */

/**
 * Normalises a text so that a search ignores escapes, letter case, the Unicode normalisation form, and the
 * style of apostrophes. For example, `M\u{fc}ller` and `müller` both become `MÜLLER`. `ß` becomes `SS`, and
 * the Turkish `İ` and `ı` become `I`.
 */
export const searchForm = (text: string): string =>
  text
    .replace(/\\u\{([0-9a-f]{1,5})(?:\*(\d))?\}/g, (_, code: string, count = '1') =>
      String.fromCodePoint(Number.parseInt(code, 16)).repeat(Number(count)),
    )
    .normalize('NFKC')
    .toUpperCase()
    .replaceAll('İ', 'I')
    .replaceAll('’', "'");

/** The words of a search, each in the forms that match it. An amount may be typed with separators. */
export type SearchWords = readonly (readonly string[])[];

export const wordsOf = (search: string): SearchWords =>
  search
    .split(/\s+/)
    .filter(Boolean)
    .map((word) =>
      [word, /^[\d,.]+$/.test(word) ? word.replace(/(?<=\d),(?=\d{3})/g, '') : word].map(searchForm),
    );

export function hasWords(text: string, words: SearchWords): boolean {
  const searched = searchForm(text);
  return words.every((forms) => forms.some((form) => searched.includes(form)));
}
