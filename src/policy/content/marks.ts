/**
 * A mark is a range of characters in a decoded message that the console highlights, such as an amount.
 *
 * A decoder calls {@link marked} to enclose a piece of its text in control characters. Afterwards,
 * {@link withMarks} removes the control characters and records their positions. A requester cannot forge a
 * mark, because decoders escape any control characters that come from the message.
 */

import { legible } from '../../core/untrusted.js';

/**
 * The types of marks:
 *
 * - `amount`: an amount.
 * - `listed`: the name next to a known address.
 * - `unlisted`: the warning next to an unknown or unsafe address.
 * - `adds`, `removes`: the description of an item that a change adds to the approval policy, or removes from
 *   it.
 */
export const TYPES = ['amount', 'listed', 'unlisted', 'adds', 'removes'] as const;

/**
 * A marked range of characters, from `from` to `to`. The range is in the text `fields[field].value` of the
 * decoded message, or in the summary if `field` is absent.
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
      // `at` is a position in the original text. Subtract the two control characters of each earlier mark,
      // because the result does not contain them.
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
 * Reverses {@link withMarks} for one text, so that it can become part of a longer one. `text` is the value of
 * the field with the index `field`, or the summary.
 */
export const remarked = (text: string, marks: readonly Mark[] = [], field?: number): string =>
  marks
    .filter((mark) => mark.field === field)
    .reduceRight(
      (all, { is, from, to }) => all.slice(0, from) + marked(is, all.slice(from, to)) + all.slice(to),
      text,
    );

/**
 * Returns the marks of the summary, for a page that lists requests. That page escapes the summary with
 * `legible`. If escaping changes the text, the positions of the marks would be wrong, so the result is empty.
 */
export const summaryMarks = (summary = '', marks: readonly Mark[] = []): Mark[] =>
  legible(summary, Number.POSITIVE_INFINITY) === summary
    ? marks.filter(({ field }) => field === undefined)
    : [];
