/**
 * Explains why a hand-edited text is not valid JSON. The explanations never quote the text, because it may
 * contain a secret.
 */

/**
 * Matches a typical mistake, such as a comment or a trailing comma. It also matches whole strings, so that
 * their content is not taken for a mistake. The capture group holds a string's closing quote. The group is
 * empty if the line ends without that quote.
 */
const TOKEN = /"(?:[^"\\\n]|\\.)*("?)|\/[/*]|#|['‘’“”„]|,\s*[}\]]|[\0\ufffd]|\u00a0/g;

const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^"/, 'a string that does not end: its line was wrapped, or a quote is missing'],
  [/^[/#]/, 'a comment, and JSON allows none'],
  [/^,/, 'a comma before a closing bracket'],
  [/^[\0\ufffd]/, 'bytes that are neither UTF-8 nor UTF-16 with a byte order mark'],
  [/^\u00a0/, 'a no-break space in place of a space'],
  [/^/, 'other quotes than "'],
];

/**
 * Describes the first common mistake in `text`, such as "line 3 has a comment, and JSON allows none". Returns
 * undefined if it finds none.
 */
export function describeJsonMistake(text: string): string | undefined {
  for (const { 0: token, 1: end, index } of text.matchAll(TOKEN)) {
    if (end === '"') continue;
    const [, description] = MISTAKES.find(([mark]) => mark.test(token))!;
    return `line ${text.slice(0, index).split('\n').length} has ${description}`;
  }
  return undefined;
}
