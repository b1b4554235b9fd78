/**
 * Helpers for untrusted text that the console shows or searches. The daemon writes characters that could
 * mislead a reader as *escapes*: `Müller` may become `M\u{fc}ller` (see core/untrusted.ts). The page in the
 * browser normally shows harmless escapes, such as this one, as letters again.
 */

import { memoized } from '../../../core/memoized.js';
import { asciiOnly, escapeKeepingLetters, isPrintable } from '../../../core/untrusted.js';
import type { DisplayField } from '../../../policy/content/message-type.js';

interface DecodedContent {
  readonly message: Uint8Array;
  readonly fields: readonly DisplayField[];
}

/**
 * Whether the message to sign contains text that only looks like an escape. If so, the page must not turn
 * escapes into letters. Otherwise it would show `Müller` for a message that literally says `M\u{fc}ller`.
 *
 * Such text may be encoded in the message, for example in base64, so the decoded fields are searched too. In
 * these fields, a literal `\u{` appears as `\u{5c}u{`.
 */
export const hasOwnEscapes = memoized(
  ({ message, fields }: DecodedContent): boolean =>
    Buffer.from(message.buffer, message.byteOffset, message.length).includes('\\u{') ||
    fields.some(({ name, value }) => `${name} ${value}`.includes('\\u{5c}')),
);

const HUMAN_TEXT: ReadonlySet<string> = new Set([
  'name',
  'rule',
  'rules',
  'budget',
  'reason',
  'note',
  'payee',
  'invoice',
  'reference',
  'by',
  'approvers',
  'message',
]);

const escapeMisleading = (value: unknown): unknown =>
  typeof value === 'string'
    ? value.replace(/[^\n]+/g, escapeKeepingLetters)
    : Array.isArray(value)
      ? value.map(escapeMisleading)
      : value;

/**
 * Serialises `value` as JSON for the page. Escapes misleading characters, such as invisible ones, in the
 * fields that `HUMAN_TEXT` names.
 *
 * A `value` with a passkey `challenge` is left unchanged, because the approver is about to sign its exact
 * `reason`.
 */
export function shownJson(value: object): string {
  const json = JSON.stringify(value);
  if (isPrintable(json) || 'challenge' in value) return asciiOnly(json);
  return asciiOnly(
    JSON.stringify(value, (key, each: unknown) => (HUMAN_TEXT.has(key) ? escapeMisleading(each) : each)),
  );
}
