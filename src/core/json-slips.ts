/** Why a text that a person has saved is no JSON. The words never quote the text, which may be a secret. */

/** A string, to its end or to the end of its line; or a mark that JSON does not have. */
const TOKEN = /"(?:[^"\\\n]|\\.)*("?)|\/[/*]|#|['‘’“”„]|,\s*[}\]]|[\0\ufffd]|\u00a0/g;

const SLIPS: readonly (readonly [RegExp, string])[] = [
  [/^"/, 'a string that does not end: its line was wrapped, or a quote is missing'],
  [/^[/#]/, 'a comment, and JSON allows none'],
  [/^,/, 'a comma before a closing bracket'],
  [/^[\0\ufffd]/, 'bytes that are neither UTF-8 nor UTF-16'],
  [/^\u00a0/, 'a no-break space in place of a space'],
  [/^/, 'other quotes than "'],
];

/** The first usual slip in `text`, such as "line 3 has a comment, and JSON allows none", if there is one. */
export function jsonSlip(text: string): string | undefined {
  for (const { 0: token, 1: end, index } of text.matchAll(TOKEN)) {
    if (end === '"') continue;
    const [, slip] = SLIPS.find(([mark]) => mark.test(token))!;
    return `line ${text.slice(0, index).split('\n').length} has ${slip}`;
  }
  return undefined;
}
