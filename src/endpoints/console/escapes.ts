/**
 * Finds the messages whose escapes the page must not turn into letters. Summaries quote a text without marking a `\u{` that
 * stands in the text itself, so `M\u{fc}ller` there may be six characters of the asker's, or one.
 */
import type { Field } from '../../content/kind.js';
import { memoized } from '../../core/memoized.js';

interface Read {
  readonly message: Uint8Array;
  readonly fields: readonly Field[];
}

/** Whether a message has the characters `\u{` of its own. Its fields tell that also of encoded parts. */
export const hasOwnEscapes = memoized(
  ({ message, fields }: Read): boolean =>
    Buffer.from(message.buffer, message.byteOffset, message.length).includes('\\u{') ||
    fields.some(({ name, value }) => `${name} ${value}`.includes('\\u{5c}')),
);
