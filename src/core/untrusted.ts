/**
 * Makes text from others safe to show: on a terminal, in a log, in a mail, in an answer of an API.
 *
 * Identifiers and signed content become printable ASCII: {@link printable}, {@link visible}. Notes, reasons, names and titles keep
 * their letters: {@link legible}. Every other character becomes `\u{…}` with its code point in hex, or `\u{…*N}` for N of them. So
 * do spaces that a reader could miss: several in a row, and spaces at the beginning or end of a line.
 */

const QUOTE_MAX = 300;

/** Characters that are replaced. */
const HIDDEN = / {2,}|^ | $|[^ -~]+/gu;

/** `characters` as code points. Stops when the result is longer than `max`. */
function spelled(characters: string, max = Number.POSITIVE_INFINITY): string {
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
  return shortened(safe + text.slice(end), max);
}

function shortened(safe: string, max: number): string {
  if (safe.length <= max) return safe;
  const space = max < SENTENCE ? -1 : safe.lastIndexOf(' ', max - 3);
  const cut = space >= 0 && max - space <= LONGEST_WORD ? space : max - 3;
  return `${safe.slice(0, cut).replace(/\\u\{[^}]*$|\ufe0f?\u200d?\p{Cs}?$/u, '')}...`;
}

/** A text with room for so many characters is cut between words, unless the last word is very long. */
const SENTENCE = 200;
const LONGEST_WORD = 70;

/** The scripts that may share a word (UTS 39, section 5.2). Those that put no spaces around Latin words include Latin. */
const SCRIPTS: readonly string[] = (
  'Latn+Hani+Hira+Kana Latn+Hani+Hang Latn+Hani+Bopo Latn+Thai Latn+Laoo Latn+Khmr Cyrl Grek Armn Geor Hebr Arab Thaa ' +
  'Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh Tibt Mymr Ethi Syrc Nkoo Adlm Tfng Cans Cher Mong Olck Mtei Yiii'
)
  .replace(/(\w+)\+?/g, '\\p{sc=$1}')
  .split(' ');
const ONE_SCRIPT = new RegExp(SCRIPTS.map((each) => `^[${each}\\p{sc=Zyyy}\\p{sc=Zinh}]+$`).join('|'), 'u');
const WORD = /[\p{L}\p{M}\p{Nd}\p{Nl}\p{Join_Control}]+/gu;

/** Excludes characters that are drawn as nothing, and the mathematical copies of the alphabet. */
const SEEN = String.raw`(?![\p{DI}\u2800\u303f\ufffc\u{1d159}\u{1d400}-\u{1d7ff}])`;
const EMOJI = String.raw`(?=\P{Cn})\p{ExtPict}[\ufe0e\ufe0f\p{EMod}]?`;
/** What is shown as it is, or else a run of one character. A letter has few marks, and a joiner only in Arabic and Indic scripts. */
const SHOWN_OR_NOT = new RegExp(
  String.raw`[\d#*]\ufe0f?\u20e3|${EMOJI}(?:\u200d${EMOJI}){0,3}|${SEEN}[\p{N}\p{P}\p{S} \xa0\u202f\u3000]|` +
    String.raw`${SEEN}\p{L}\p{Mc}?(?:${SEEN}\p{M}){0,4}(?:(?<=[\u0620-\u0dff])\p{Join_Control})?|(.)\1{0,9999}`,
  'gsu',
);
/** Spaces that a reader could miss, and the marks with which this program reports results. */
const MISLEADING = /[✓✗]+|[ \xa0\u202f\u3000]{2,}|^[ \xa0\u202f\u3000]|[ \xa0\u202f\u3000]$/g;

export const isPrintable = (text: string): boolean => !/[^ -~]/.test(text);

/** Escapes hidden characters, piles of marks and words that mix scripts. Leaves spaces as they are. */
export const withLetters = (text: string): string =>
  text
    .replace(WORD, (word) => (ONE_SCRIPT.test(word) ? word : printable(word, Number.POSITIVE_INFINITY)))
    .replace(SHOWN_OR_NOT, (all, hidden?: string) => (hidden === undefined ? all : spelled(all)));

/**
 * {@link printable} for human text in any language, and for lines that contain such text. A word that mixes scripts is marked by
 * its escapes: `p\u{430}ypal`. The result depends on the Unicode version of Node.js, so never hash or compare it.
 */
export function legible(text: string, max = QUOTE_MAX): string {
  if (isPrintable(text)) return printable(text, max);
  const start = text.length > 16 * max ? `${text.slice(0, 16 * max)}...` : text;
  return shortened(withLetters(start.replace(MISLEADING, (found) => spelled(found))), max);
}

/** {@link visible} for human text. */
export const legibleLines = (text: string): string =>
  text
    .replaceAll('\\u{', '\\u{5c}u{')
    .replace(/(?<=\n)\n+(?=\n)|[^\n]+/g, (line) => legible(line, Number.POSITIVE_INFINITY));

/** A quotation within a text, or else a quotation mark without a partner. */
const INNER_QUOTES = /[“„”][\p{L}\p{N}][^“”]*(?<!\s)[“”]|([“”])/gu;
const LIKE_QUOTE = /[ʺ˝ˮ˶᳓‟″‶❝❞〃〝〞＂🙶🙷]|\u05f4(?!\p{sc=Hebr})/gu;

/** {@link quoted} for human text. Look-alikes of the double quote cannot end the quotation either. */
export function quotedText(text: string, max = QUOTE_MAX): string {
  const inner = text
    .replaceAll('"', "'")
    .replace(LIKE_QUOTE, (mark) => spelled(mark))
    .replace(INNER_QUOTES, (all, lone?: string) => (lone === undefined ? all : spelled(all)));
  return `"${legible(inner, max)}"`;
}

const RTL = String.raw`[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}][\p{M}\p{Join_Control}]*`;
/** A right-to-left phrase. It includes no amount with its unit and no address, because those have Latin letters. */
const RTL_PHRASE = new RegExp(`${RTL}(?:[^A-Za-z"()\n]*${RTL})?(?:[^A-Za-z"(),;:\n]+(?=[")]|$))?`, 'gu');

/** Puts left-to-right marks around right-to-left phrases, so that they reorder nothing beside them. The last step before display. */
export const isolated = (line: string): string => line.replace(RTL_PHRASE, '\u200e$&\u200e');

/**
 * A line of this program, ready for a terminal. Texts of others in it are escaped already; this is the last check, for what was
 * forgotten. A line may pass twice.
 */
export const terminalSafe = (line: string): string =>
  isPrintable(line) ? line : isolated(withLetters(line.replaceAll('\u200e', '')));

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
  text.replaceAll('\\u{', '\\u{5c}u{').replace(HIDDEN_IN_LINES, (hidden) => spelled(hidden));

/** The width of a usual terminal. */
export const WIDTH = 80;

/**
 * {@link visible} text as lines of at most `width` characters that cannot be mistaken for ours. Each begins with `indent`
 * and a mark: `| ` for a new line of the text, `> ` for the rest of a long line.
 */
export const block = (text: string, indent: string, width = WIDTH): string[] =>
  text.split('\n').flatMap((line) => folded(line, `${indent}| `, `${indent}> `, width));

/**
 * Breaks a line into parts of at most `width` columns, so that the terminal does not break it at a place that its author
 * chose. The first part begins with `first`, the others with `next`. If the line is broken at a space, the space starts the
 * next part.
 */
export function folded(line: string, first: string, next: string, width = WIDTH): string[] {
  const parts: string[] = [];
  let mark = first;
  let rest = line;
  for (;;) {
    const room = fitting(rest, Math.max(20, width - mark.length));
    if (rest.length <= room) return [...parts, mark + rest];
    const space = rest.lastIndexOf(' ', room);
    const end = space > 0 ? space : room;
    parts.push(mark + rest.slice(0, end));
    rest = rest.slice(end);
    mark = next;
  }
}

/** The length of the start of `text` that fits into `columns`. Characters that may be wide count twice, and marks stay with their letter. */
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
