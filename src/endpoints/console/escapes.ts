/**
 * Handles escapes in the texts that the console shows and searches. The daemon replaces risky characters in
 * untrusted text with escapes, such as `\u{fc}` for `ü`. The page normally turns harmless escapes back into
 * letters.
 */

import type { DisplayField } from '../../content/message-type.js';
import { memoized } from '../../core/memoized.js';
import { asciiOnly, escapeKeepingLetters, isPrintable } from '../../core/untrusted.js';

interface DecodedContent {
  readonly message: Uint8Array;
  readonly fields: readonly DisplayField[];
}

/**
 * Whether the requester's message itself contains the sequence `\u{`. If so, the page must not convert
 * escapes to letters: `M\u{fc}ller` in a summary could be exactly what the requester typed.
 *
 * The sequence may be hidden in an encoded part of the message, so the decoded fields are checked too. In
 * those fields, the decoder has replaced the requester's backslash with `\u{5c}`.
 */
export const hasOwnEscapes = memoized(
  ({ message, fields }: DecodedContent): boolean =>
    Buffer.from(message.buffer, message.byteOffset, message.length).includes('\\u{') ||
    fields.some(({ name, value }) => `${name} ${value}`.includes('\\u{5c}')),
);

const HUMAN_TEXT: ReadonlySet<string> = new Set(['name', 'rule', 'rules', 'reason', 'note', 'message']);

const escapeMisleading = (value: unknown): unknown =>
  typeof value === 'string'
    ? value.replace(/[^\n]+/g, escapeKeepingLetters)
    : Array.isArray(value)
      ? value.map(escapeMisleading)
      : value;

/**
 * Serialises `value` as JSON for the page. Misleading characters are escaped in the fields that humans have
 * written (`HUMAN_TEXT`). An object with a passkey challenge is not escaped, because its `reason` must stay
 * exactly the text that the approver signs.
 */
export function shownJson(value: object): string {
  const json = JSON.stringify(value);
  if (isPrintable(json) || 'challenge' in value) return asciiOnly(json);
  return asciiOnly(
    JSON.stringify(value, (key, each: unknown) => (HUMAN_TEXT.has(key) ? escapeMisleading(each) : each)),
  );
}

/**
 * Normalises a text for searching. Two texts get the same result if they differ only in escapes, Unicode
 * normalisation form or letter case. The unusual upper-case forms in Turkish, Greek and German (ß) are
 * covered too.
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
