/**
 * Marks the typed parts of a decoded message, such as amounts, so that the console can highlight them. While
 * a decoder builds its sentences, it encloses each such part in control characters. `readContent` then
 * replaces those characters with positions. A requester cannot forge a mark, because control characters in
 * text from the message are escaped.
 */

import { legible } from '../core/untrusted.js';

/**
 * The types of marks. `listed` and `unlisted` mark the label next to an address. `adds` and `removes` mark
 * changes to the approval policy.
 */
export const TYPES = ['amount', 'listed', 'unlisted', 'adds', 'removes'] as const;

/**
 * A marked range of characters, from `from` to `to`. It refers to the value of the display field with the
 * index `field`, or to the summary if `field` is absent.
 */
export type Mark = { is: (typeof TYPES)[number]; field?: number | undefined; from: number; to: number };

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the brackets
const MARKED = /([\x01-\x05])([^\x01-\x06]*)\x06/g;

export const marked = (is: Mark['is'], text: string): string =>
  `${String.fromCharCode(TYPES.indexOf(is) + 1)}${text}\x06`;

export const unmarked = (text: string): string => text.replace(MARKED, '$2');

interface MarkedTexts {
  readonly summary: string;
  readonly fields: readonly { readonly name: string; readonly value: string }[];
}

/**
 * Removes the marker characters from the summary and the field values, and records their positions in
 * `marks`.
 */
export function withMarks<T extends MarkedTexts>(texts: T): T & { readonly marks?: Mark[] } {
  const marks: Mark[] = [];
  const plain = (text: string, field?: number): string => {
    const before = marks.length;
    return text.replace(MARKED, (_, type: string, part: string, at: number) => {
      const from = at - 2 * (marks.length - before);
      marks.push({ is: TYPES[type.charCodeAt(0) - 1]!, field, from, to: from + part.length });
      return part;
    });
  };
  const summary = plain(texts.summary);
  const fields = texts.fields.map(({ name, value }, at) => ({ name, value: plain(value, at) }));
  return marks.length === 0 ? texts : { ...texts, summary, fields, marks };
}

/**
 * Returns the marks of a summary that a request list escapes a second time. Returns no marks if that escaping
 * changes the summary, because the positions would then be wrong.
 */
export const summaryMarks = (summary = '', marks: readonly Mark[] = []): Mark[] =>
  legible(summary, Number.POSITIVE_INFINITY) === summary
    ? marks.filter(({ field }) => field === undefined)
    : [];
