/**
 * The input formats: text encodings, such as hex or base64, in which tools write a message. This file
 * converts them back to bytes.
 */
import { isSavedText, savedBase64, savedHex, savedText, unwrapped } from '../../core/saved-text.js';
import { quoted } from '../../core/untrusted.js';
import { type InputFormats, type TextFormat, utf8 } from './message-type.js';

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

export const HEX: TextFormat = { name: 'hex', decode: savedHex };

export const BASE64: TextFormat = { name: 'base64', decode: savedBase64 };

/**
 * A single PEM block (RFC 7468). Any label is accepted, because no label is registered for unsigned content.
 */
export const PEM: TextFormat = {
  name: 'PEM',
  decode: (text) => {
    const [, body, ...others] = text.split(/-----(?:BEGIN|END) [^-\n]{1,64}-----/, 4);
    return body !== undefined && others.length === 1 ? savedBase64(body) : undefined;
  },
};

/**
 * The format for a message that is itself a text. The input may have been saved in another encoding, such as
 * UTF-16, and is converted to UTF-8.
 */
export const TEXT: TextFormat = { name: 'text', decode: encode };

/**
 * The format for an unsigned JWT. Line breaks are removed. A final dot is removed too, because some tools
 * write an unsigned JWT as `header.claims.`, with an empty signature.
 */
export const TOKEN: TextFormat = {
  name: 'text',
  decode: (text) => encode(unwrapped(text).replace(/\.$/, '')),
};

/**
 * The maximum size of encoded input. It is enough for the largest allowed Bitcoin transaction (PSBT), even if
 * that is written in hex and saved as UTF-16. A larger input is not converted. The decoder of the message
 * type then rejects it as too large.
 */
const MAX_INPUT_BYTES = 64 * 1024 * 1024;

/** Returns the content of `message` as text. Returns undefined if it is binary data, or too large. */
export const textIn = (message: Uint8Array): string | undefined =>
  message.length <= MAX_INPUT_BYTES && isSavedText(message) ? savedText(message) : undefined;

/**
 * Converts `text` to the bytes of a message. Tries each input format in `texts`, and returns the first result
 * that looks like a message of the expected type (`fits`). Returns undefined if there is none.
 *
 * Callers do not convert input that already passes `fits`, so a message is never converted twice.
 */
export function decodeInputText(
  { fits, texts }: InputFormats,
  text: string | undefined,
): Uint8Array | undefined {
  if (text === undefined) return undefined;
  for (const { decode } of texts) {
    const bytes = decode(text);
    if (bytes !== undefined && fits(bytes)) return bytes;
  }
  return undefined;
}

/**
 * Explains why `text` could not be converted with any of the input formats in `texts`. Returns undefined if
 * no specific cause can be found.
 */
export function formatProblemOf({ texts }: InputFormats, text: string): string | undefined {
  const word = unwrapped(text);
  if (word === '') return 'the message is empty';
  if (texts.includes(TEXT) || texts.includes(TOKEN)) return undefined;
  if (/^[{["]/.test(word)) return 'the message looks like JSON';
  const form = texts.find(({ decode }) => decode(text) !== undefined);
  const [, digits, stray] = /^(?:0x|(?=[\da-f]{16}))([\da-f]*)(.)?/iu.exec(word) ?? [];
  if (digits !== undefined && form !== HEX)
    return stray === undefined
      ? `the hex has ${digits.length} digits`
      : `the hex has the character ${quoted(stray)} after ${digits.length} digits`;
  if (form !== undefined) return `the ${form.name} is cut off, or holds something else`;
  return `the message is a text, but not in ${texts.map(({ name }) => name).join(' or ')}`;
}

export const matches = (message: Uint8Array, pattern: RegExp): boolean =>
  message.length <= MAX_INPUT_BYTES && pattern.test(utf8(message) ?? '');

/**
 * Encodes `bytes` as a PEM block: base64 between a BEGIN line and an END line with the label (RFC 7468 §2).
 */
export function armored(label: string, bytes: Uint8Array, width = 64): string {
  const lines =
    Buffer.from(bytes)
      .toString('base64')
      .match(new RegExp(`.{1,${width}}`, 'g')) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ''].join('\n');
}
