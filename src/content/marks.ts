/**
 * The typed parts of a decoded message, which the console highlights. A decoder brackets each part with control characters while it
 * builds its sentences, and `readContent` turns the brackets into positions. No requester can forge one: foreign text is escaped.
 */

import { legible } from '../core/untrusted.js';

/** `listed` and `unlisted` are what stands beside an address. `adds` and `removes` are changes of the approval policy. */
export const TYPES = ['amount', 'listed', 'unlisted', 'adds', 'removes'] as const;

/** The characters `from` to `to` of the value of the field with that index, or else of the summary. */
export type Mark = { is: (typeof TYPES)[number]; field?: number | undefined; from: number; to: number };

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the brackets
const MARKED = /([\x01-\x05])([^\x01-\x06]*)\x06/g;

export const marked = (is: Mark['is'], text: string): string =>
  `${String.fromCharCode(TYPES.indexOf(is) + 1)}${text}\x06`;

export const unmarked = (text: string): string => text.replace(MARKED, '$2');

interface Texts {
  readonly summary: string;
  readonly fields: readonly { readonly name: string; readonly value: string }[];
}

/** `texts` without brackets, and where they were. */
export function withMarks<T extends Texts>(texts: T): T & { readonly marks?: Mark[] } {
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

/** The marks for a summary that a list has escaped once more. None, if that moves any character. */
export const summaryMarks = (summary = '', marks: readonly Mark[] = []): Mark[] =>
  legible(summary, Number.POSITIVE_INFINITY) === summary
    ? marks.filter(({ field }) => field === undefined)
    : [];
