/**
 * Makes text from others safe to show: on a terminal, in a log, in a mail, in an answer of an API.
 *
 * The result is printable ASCII. Every other character becomes `\u{…}` with its code point in hex, or `\u{…*N}` for N of
 * them. So do spaces that a reader could miss: several in a row, and spaces at the beginning or end of a line. Thus no text
 * can move the cursor, hide or reverse anything, or imitate other letters.
 */

const QUOTE_MAX = 300;

/** Characters that are replaced. */
const HIDDEN = / {2,}|^ | $|[^ -~]+/gu;

/** `characters` as code points. Stops when the result is longer than `max`. */
function spelled(characters: string, max: number): string {
  let text = '';
  for (let at = 0; at < characters.length && text.length <= max; ) {
    const code = characters.codePointAt(at)!;
    const size = code > 0xffff ? 2 : 1;
    let end = at + size;
    while (characters.codePointAt(end) === code) end += size;
    const count = (end - at) / size;
    text += `\\u{${code.toString(16)}${count === 1 ? '' : `*${count}`}}`;
    at = end;
  }
  return text;
}

/**
 * `text` for use inside a line of ours, in at most `max` characters; a longer one ends with `...`. A text that has been
 * through this function before does not change, so that messages can be passed on from party to party.
 */
export function printable(text: string, max = QUOTE_MAX): string {
  let safe = '';
  let end = 0;
  // Stops early, because the text may be very long.
  for (const { 0: hidden, index } of text.matchAll(HIDDEN)) {
    if (safe.length > max) break;
    safe += text.slice(end, index) + spelled(hidden, max);
    end = index + hidden.length;
  }
  safe += text.slice(end);
  if (safe.length <= max) return safe;
  const space = max < SENTENCE ? -1 : safe.lastIndexOf(' ', max - 3);
  const cut = space >= 0 && max - space <= LONGEST_WORD ? space : max - 3;
  return `${safe.slice(0, cut).replace(/\\u\{[^}]*$/, '')}...`;
}

/** A text with room for so many characters is cut between words, unless the last word is very long. */
const SENTENCE = 200;
const LONGEST_WORD = 70;

/**
 * A line of this program, ready for a terminal. Texts of others in it are {@link printable} or {@link visible} already; this
 * is the last check, for what was forgotten. Only the marks that the program itself uses may stand beside ASCII.
 */
export const terminalSafe = (line: string): string =>
  line.replace(/[^ -~✓✗…]+/gu, (hidden) => spelled(hidden, Number.POSITIVE_INFINITY));

/** Latin, Greek and Cyrillic letters, dashes, quotation marks and currency signs: visible, one column wide, left to right. */
const LEGIBLE = /^[¡-¬®-ɏΆ-ώЀ-џ‐-‧₠-₿]$/u;

/** {@link printable} text with its legible characters restored. Only for an approver's own words, by which nobody decides. */
export const unescaped = (text: string): string =>
  text.replace(/\\u\{([0-9a-f]{2,4})(?:\*([2-9]))?\}/g, (all, code: string, count = '1') => {
    const character = String.fromCodePoint(Number.parseInt(code, 16));
    return LEGIBLE.test(character) ? character.repeat(Number(count)) : all;
  });

/** {@link terminalSafe} for a line that may have {@link unescaped} text. */
export const legible = (line: string): string =>
  line.replace(/[^ -~]/gu, (character) => (LEGIBLE.test(character) ? character : terminalSafe(character)));

/** `value` as JSON in printable ASCII: a terminal shows it as it is, and all programs read the same. */
export const asciiJson = (value: unknown): string => asciiOnly(JSON.stringify(value));

/** JSON text with everything beyond printable ASCII escaped. */
export const asciiOnly = (json: string): string =>
  json.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** {@link printable} text in double quotes. Double quotes in it become single ones, so that it cannot end the quotation. */
export const quoted = (text: string, max = QUOTE_MAX): string =>
  `"${printable(text.replaceAll('"', "'"), max)}"`;

/** Two different texts, {@link quoted}. Long ones begin shortly before their first difference, so that it is visible. */
export function quotedPair(first: string, second: string, max = QUOTE_MAX): readonly [string, string] {
  const [one, other] = [
    printable(first, Number.POSITIVE_INFINITY),
    printable(second, Number.POSITIVE_INFINITY),
  ];
  if (one.length <= max && other.length <= max) return [quoted(one, max), quoted(other, max)];
  let same = 0;
  while (same < one.length && one[same] === other[same]) same += 1;
  const start = Math.max(0, same - 20);
  const from = (text: string) => quoted(start === 0 ? text : `...${text.slice(start)}`, max);
  return [from(one), from(other)];
}

/** Like {@link HIDDEN}, for several lines. Of three or more line breaks in a row, only the first and the last are kept. */
const HIDDEN_IN_LINES = /(?<=\n)\n+(?=\n)| {2,}|^ | $|[^ -~\n]+/gmu;

/**
 * All of `text`, for a person who decides on it. May have several lines. Different texts always look different: a `\u{` in
 * the text itself becomes `\u{5c}u{`. Line breaks are kept, but several empty lines in a row are replaced by their number,
 * so that they cannot push the rest off the screen.
 */
export const visible = (text: string): string =>
  text
    .replaceAll('\\u{', '\\u{5c}u{')
    .replace(HIDDEN_IN_LINES, (hidden) => spelled(hidden, Number.POSITIVE_INFINITY));

/** The width of a usual terminal. */
export const WIDTH = 80;

/**
 * {@link visible} text as lines of at most `width` characters that cannot be mistaken for ours. Each begins with `indent`
 * and a mark: `| ` for a new line of the text, `> ` for the rest of a long line.
 */
export const block = (text: string, indent: string, width = WIDTH): string[] =>
  text.split('\n').flatMap((line) => folded(line, `${indent}| `, `${indent}> `, width));

/**
 * Breaks a line into parts of at most `width` characters, so that the terminal does not break it at a place that its author
 * chose. The first part begins with `first`, the others with `next`. If the line is broken at a space, the space starts the
 * next part.
 */
export function folded(line: string, first: string, next: string, width = WIDTH): string[] {
  const parts: string[] = [];
  let mark = first;
  let rest = line;
  for (;;) {
    const room = Math.max(20, width - mark.length);
    if (rest.length <= room) return [...parts, mark + rest];
    const space = rest.lastIndexOf(' ', room);
    const end = space > 0 ? space : room;
    parts.push(mark + rest.slice(0, end));
    rest = rest.slice(end);
    mark = next;
  }
}
