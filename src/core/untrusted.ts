/**
 * Makes untrusted text safe to show on a terminal, in a log, in an email or in an API response. There are two
 * levels:
 *
 * - {@link printable} and {@link visible} keep only printable ASCII. They are for identifiers and for content
 *   that is signed.
 * - {@link legible} also keeps the letters of all scripts (writing systems). It is for notes, reasons, names
 *   and titles.
 *
 * Every other character is escaped as `\u{…}` with its code point in hex, or as `\u{…*N}` for N repetitions.
 * Spaces that a reader could miss are escaped too: several spaces in a row, and spaces at the beginning or
 * end of a line.
 */

const QUOTE_MAX = 300;

/**
 * Matches what {@link printable} escapes: spaces that a reader could miss, and everything that is not
 * printable ASCII.
 */
const HIDDEN = / {2,}|^ | $|[^ -~]+/gu;

/** Escapes `characters` as code points. Stops once the result is longer than `max`. */
function escapeCodePoints(characters: string, max = Number.POSITIVE_INFINITY): string {
  let text = '';
  for (let at = 0; at < characters.length && text.length <= max;) {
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
 * Escapes `text` for use inside a line of ecdsa-mpc's own output. Text that exceeds `max` characters is cut
 * and ends with `...`. Applying this function again changes nothing. So an error message can be passed from
 * party to party, and each party can escape it.
 */
export function printable(text: string, max = QUOTE_MAX): string {
  let safe = '';
  let end = 0;
  // Stop as soon as `max` is reached, because the text may be very long.
  for (const { 0: hidden, index } of text.matchAll(HIDDEN)) {
    if (safe.length > max) break;
    safe += text.slice(end, index) + escapeCodePoints(hidden, max);
    end = index + hidden.length;
  }
  return shortened(safe + text.slice(end), max);
}

function shortened(safe: string, max: number): string {
  if (safe.length <= max) return safe;
  const space = max < MIN_LIMIT_FOR_WORD_CUT ? -1 : safe.lastIndexOf(' ', max - 3);
  const cut = space >= 0 && max - space <= LONGEST_WORD ? space : max - 3;
  return `${safe.slice(0, cut).replace(/\\u\{[^}]*$|\ufe0f?\u200d?\p{Cs}?$/u, '')}...`;
}

/**
 * With a limit of at least `MIN_LIMIT_FOR_WORD_CUT` characters, `shortened` prefers to cut at a space. It
 * looks for one in the last `LONGEST_WORD` characters before the limit.
 */
const MIN_LIMIT_FOR_WORD_CUT = 200;
const LONGEST_WORD = 70;

/**
 * The combinations of scripts that may occur in one word (UTS 39, section 5.2). Some scripts, such as Chinese
 * and Thai, put no spaces around a Latin word. So those scripts may be mixed with Latin.
 */
const SCRIPTS: readonly string[] = (
  'Latn+Hani+Hira+Kana Latn+Hani+Hang Latn+Hani+Bopo Latn+Thai Latn+Laoo Latn+Khmr Cyrl Grek Armn Geor Hebr Arab Thaa ' +
  'Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh Tibt Mymr Ethi Syrc Nkoo Adlm Tfng Cans Cher Mong Olck Mtei Yiii'
)
  .replace(/(\w+)\+?/g, '\\p{sc=$1}')
  .split(' ');
const ONE_SCRIPT = new RegExp(SCRIPTS.map((each) => `^[${each}\\p{sc=Zyyy}\\p{sc=Zinh}]+$`).join('|'), 'u');
const WORD = /[\p{L}\p{M}\p{Nd}\p{Nl}\p{Join_Control}]+/gu;

/**
 * A lookahead that requires the next character to be visible. It also excludes Unicode's mathematical
 * variants of letters and digits, which look like the ordinary ones.
 */
const IS_VISIBLE = String.raw`(?![\p{DI}\u2800\u303f\ufffc\u{1d159}\u{1d400}-\u{1d7ff}])`;
const EMOJI = String.raw`(?=\P{Cn})\p{ExtPict}[\ufe0e\ufe0f\p{EMod}]?`;
/**
 * Matches one of two things:
 *
 * - A sequence that can be shown unchanged: an emoji, a number, a punctuation mark, a symbol, a space or a
 *   letter. A letter may have only a few combining marks. A joiner may follow it only in Arabic and Indic
 *   scripts.
 * - Any other character, together with its repetitions. The capture group is then set, and the match must be
 *   escaped.
 */
const SHOWN_OR_NOT = new RegExp(
  String.raw`[\d#*]\ufe0f?\u20e3|${EMOJI}(?:\u200d${EMOJI}){0,3}|${IS_VISIBLE}[\p{N}\p{P}\p{S} \xa0\u202f\u3000]|` +
    String.raw`${IS_VISIBLE}\p{L}\p{Mc}?(?:${IS_VISIBLE}\p{M}){0,4}(?:(?<=[\u0620-\u0dff])\p{Join_Control})?|(.)\1{0,9999}`,
  'gsu',
);
/**
 * Matches spaces that a reader could miss. Also matches check marks and crosses, because ecdsa-mpc reports
 * results with them and untrusted text must not imitate that.
 */
const MISLEADING = /[✓✗]+|[ \xa0\u202f\u3000]{2,}|^[ \xa0\u202f\u3000]|[ \xa0\u202f\u3000]$/g;

export const isPrintable = (text: string): boolean => !/[^ -~]/.test(text);

/**
 * Escapes invisible characters, long runs of combining marks, and the non-ASCII letters of a word that mixes
 * scripts. Other letters and all spaces are left as they are.
 */
export const escapeKeepingLetters = (text: string): string =>
  text
    .replace(WORD, (word) => (ONE_SCRIPT.test(word) ? word : printable(word, Number.POSITIVE_INFINITY)))
    .replace(SHOWN_OR_NOT, (all, hidden?: string) => (hidden === undefined ? all : escapeCodePoints(all)));

/**
 * Like {@link printable}, but keeps the letters of any language. Use it for human-written text, and for lines
 * that contain such text. A word that mixes scripts is escaped so that the reader notices it: "paypal" with a
 * Cyrillic a becomes `p\u{430}ypal`. The result depends on the Unicode version of Node.js, so never hash or
 * compare it.
 */
export function legible(text: string, max = QUOTE_MAX): string {
  if (isPrintable(text)) return printable(text, max);
  const start = text.length > 16 * max ? `${text.slice(0, 16 * max)}...` : text;
  return shortened(escapeKeepingLetters(start.replace(MISLEADING, (found) => escapeCodePoints(found))), max);
}

/** Like {@link visible}, but for human-written text in any language. */
export const legibleLines = (text: string): string =>
  text
    .replaceAll('\\u{', '\\u{5c}u{')
    .replace(/(?<=\n)\n+(?=\n)|[^\n]+/g, (line) => legible(line, Number.POSITIVE_INFINITY));

/**
 * Matches either a complete quotation in typographic quotation marks, or one such mark that has no partner.
 * The capture group is set in the second case.
 */
const INNER_QUOTES = /[“„”][\p{L}\p{N}][^“”]*(?<!\s)[“”]|([“”])/gu;
const LIKE_QUOTE = /[ʺ˝ˮ˶᳓‟″‶❝❞〃〝〞＂🙶🙷]|\u05f4(?!\p{sc=Hebr})/gu;

/**
 * Like {@link quoted}, but for human-written text. Look-alikes of the double quote are escaped, so that they
 * cannot seem to end the quotation.
 */
export function quotedText(text: string, max = QUOTE_MAX): string {
  const inner = text
    .replaceAll('"', "'")
    .replace(LIKE_QUOTE, (mark) => escapeCodePoints(mark))
    .replace(INNER_QUOTES, (all, lone?: string) => (lone === undefined ? all : escapeCodePoints(all)));
  return `"${legible(inner, max)}"`;
}

const RTL = String.raw`[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}][\p{M}\p{Join_Control}]*`;
/**
 * Matches a phrase in a right-to-left script, such as Arabic or Hebrew. The parts of such a phrase may be
 * displayed in reverse order. The match never includes a Latin letter, so that an address, or an amount with
 * its unit, keeps its order.
 */
const RTL_PHRASE = new RegExp(`${RTL}(?:[^A-Za-z"()\n]*${RTL})?(?:[^A-Za-z"(),;:\n]+(?=[")]|$))?`, 'gu');

/**
 * Puts invisible left-to-right marks (U+200E) around each right-to-left phrase, so that the phrase cannot
 * change the order in which the text next to it is displayed. Call this function as the last step before
 * display.
 */
export const isolated = (line: string): string => line.replace(RTL_PHRASE, '\u200e$&\u200e');

/**
 * Prepares a line of ecdsa-mpc's output for a terminal. Untrusted text in the line should already be escaped,
 * so this is a last defence in case that was forgotten. It is safe to apply this function twice.
 */
export const terminalSafe = (line: string): string =>
  isPrintable(line) ? line : isolated(escapeKeepingLetters(line.replaceAll('\u200e', '')));

/**
 * Serialises `value` as JSON in printable ASCII, which a terminal shows unchanged and all parsers read in the
 * same way.
 */
export const asciiJson = (value: unknown): string => asciiOnly(JSON.stringify(value));

/** JSON text with everything beyond printable ASCII escaped. */
export const asciiOnly = (json: string): string =>
  json.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/**
 * Puts {@link printable} text in double quotes. Double quotes in the text become single quotes, so that the
 * text cannot end the quotation.
 */
export const quoted = (text: string, max = QUOTE_MAX): string =>
  `"${printable(text.replaceAll('"', "'"), max)}"`;

/**
 * Applies {@link quoted} to two texts that differ. If a text is too long for it, both are shown starting
 * shortly before their first difference. Otherwise the difference could be cut off.
 */
export function quotedPair(first: string, second: string): readonly [string, string] {
  const one = printable(first, Number.POSITIVE_INFINITY);
  const other = printable(second, Number.POSITIVE_INFINITY);
  if (one.length <= QUOTE_MAX && other.length <= QUOTE_MAX) return [quoted(one), quoted(other)];
  let same = 0;
  while (same < one.length && one[same] === other[same]) same += 1;
  const start = Math.max(0, same - 20);
  const from = (text: string) => quoted(start === 0 ? text : `...${text.slice(start)}`);
  return [from(one), from(other)];
}

/**
 * Like {@link HIDDEN}, but for text with several lines. Line breaks match only if there are three or more in
 * a row. Even then, the first and the last one do not match.
 */
const HIDDEN_IN_LINES = /(?<=\n)\n+(?=\n)| {2,}|^ | $|[^ -~\n]+/gmu;

/**
 * Escapes `text` without shortening it, so that an approver can decide on the whole text. Different texts
 * always look different: a literal `\u{` in the text becomes `\u{5c}u{`, so it cannot pass for an escape.
 *
 * Line breaks are kept. But several empty lines in a row become one line with an escape such as `\u{a*20}`,
 * so that they cannot push the rest of the text off the screen.
 */
export const visible = (text: string): string =>
  text.replaceAll('\\u{', '\\u{5c}u{').replace(HIDDEN_IN_LINES, (hidden) => escapeCodePoints(hidden));

/** The width of a typical terminal. */
export const WIDTH = 80;

/**
 * Formats the result of {@link visible} as lines of at most `width` characters. Each line begins with
 * `indent` and a marker, so that it cannot be mistaken for ecdsa-mpc's own output. The marker is `| ` for a
 * new line of the text, and `> ` for the continuation of a long line.
 */
export const block = (text: string, indent: string, width = WIDTH): string[] =>
  text.split('\n').flatMap((line) => folded(line, `${indent}| `, `${indent}> `, width));

/**
 * Breaks a line into parts of at most `width` columns. Otherwise the terminal would wrap the line, at a
 * position that the author of the text could choose. The wrapped part would have no prefix, and could pass
 * for ecdsa-mpc's own output.
 *
 * The first part gets the prefix `first`, and the other parts get the prefix `next`. If the line is broken at
 * a space, the space starts the next part.
 */
export function folded(line: string, first: string, next: string, width = WIDTH): string[] {
  const parts: string[] = [];
  let mark = first;
  let rest = line;
  for (;;) {
    const fittingLength = fitting(rest, Math.max(20, width - mark.length));
    if (rest.length <= fittingLength) return [...parts, mark + rest];
    const space = rest.lastIndexOf(' ', fittingLength);
    const end = space > 0 ? space : fittingLength;
    parts.push(mark + rest.slice(0, end));
    rest = rest.slice(end);
    mark = next;
  }
}

/**
 * Returns the length of the longest prefix of `text` that fits into `columns`. Characters that may be wide
 * count twice, and combining marks stay with their letter.
 */
function fitting(text: string, columns: number): number {
  if (isPrintable(text.slice(0, columns + 1))) return columns;
  let used = 0;
  for (const { 0: cluster, index } of text.matchAll(/.(?:\u200d\p{ExtPict}|[\p{M}\p{EMod}\p{Cf}]){0,9}/gsu)) {
    used += cluster
      .replace(/(?!\ufe0f)[\p{Mn}\p{Cf}]/gu, '')
      .replace(/[^ -\u10ff\u1e00-\u22ff]/gu, '..').length;
    if (used > columns && index > 0) return index;
  }
  return text.length;
}
