/** Handles escape sequences such as `\u{fc}` in the texts that the console shows and searches. */

import type { DisplayField } from '../../content/message-type.js';
import { memoized } from '../../core/memoized.js';
import { asciiOnly, isPrintable, withLetters } from '../../core/untrusted.js';

interface DecodedContent {
  readonly message: Uint8Array;
  readonly fields: readonly DisplayField[];
}

/**
 * Whether a message, or one of its encoded parts, literally contains the characters `\u{`. If so, the page
 * must not convert escapes to letters, because `M\u{fc}ller` in a summary could be exactly what the requester
 * typed.
 */
export const hasOwnEscapes = memoized(
  ({ message, fields }: DecodedContent): boolean =>
    Buffer.from(message.buffer, message.byteOffset, message.length).includes('\\u{') ||
    fields.some(({ name, value }) => `${name} ${value}`.includes('\\u{5c}')),
);

const HUMAN_TEXT: ReadonlySet<string> = new Set(['name', 'rule', 'rules', 'reason', 'note', 'message']);

const shown = (value: unknown): unknown =>
  typeof value === 'string'
    ? value.replace(/[^\n]+/g, withLetters)
    : Array.isArray(value)
      ? value.map(shown)
      : value;

/**
 * Serialises `value` for the page, and escapes misleading characters in names, titles and reasons. A
 * challenge is left unchanged, because its reason must match the text that is signed.
 */
export function shownJson(value: object): string {
  const json = JSON.stringify(value);
  if (isPrintable(json) || 'challenge' in value) return asciiOnly(json);
  return asciiOnly(JSON.stringify(value, (key, each: unknown) => (HUMAN_TEXT.has(key) ? shown(each) : each)));
}

/**
 * Normalises a text for searching. The result ignores escapes, Unicode normalisation forms and case,
 * including the special cases of Turkish, Greek and ß.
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
