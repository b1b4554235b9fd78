/** The texts in which tools write the bytes of a message, and the way back from such a text to the bytes. */
import { isSavedText, savedBase64, savedHex, savedText, unwrapped } from '../core/saved-text.js';
import { quoted } from '../core/untrusted.js';
import { type Forms, type TextForm, utf8 } from './kind.js';

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

export const HEX: TextForm = { name: 'hex', decode: savedHex };

export const BASE64: TextForm = { name: 'base64', decode: savedBase64 };

/** One block with any label (RFC 7468): no label is registered for what is still to be signed. */
export const PEM: TextForm = {
  name: 'PEM',
  decode: (text) => {
    const [, body, ...others] = text.split(/-----(?:BEGIN|END) [^-\n]{1,64}-----/, 4);
    return body !== undefined && others.length === 1 ? savedBase64(body) : undefined;
  },
};

/** The message is a text itself, which was saved in another encoding. */
export const TEXT: TextForm = { name: 'text', decode: encode };

/** The message is the beginning of a token, which may be wrapped. Some tools write the point before the signature, too. */
export const TOKEN: TextForm = { name: 'text', decode: (text) => encode(unwrapped(text).replace(/\.$/, '')) };

/** Enough for the largest PSBT in hex and UTF-16. Readers refuse a larger message for its size. */
const MAX_SAVED_BYTES = 64 * 1024 * 1024;

/** The text that was saved as `message`; `undefined` for binary data. */
export const textIn = (message: Uint8Array): string | undefined =>
  message.length <= MAX_SAVED_BYTES && isSavedText(message) ? savedText(message) : undefined;

/** The bytes for which `text` stands in one of the forms. The result fits the kind, so it is never decoded again. */
export function decoded({ fits, texts }: Forms, text: string | undefined): Uint8Array | undefined {
  if (text === undefined) return undefined;
  for (const { decode } of texts) {
    const bytes = decode(text);
    if (bytes !== undefined && fits(bytes)) return bytes;
  }
  return undefined;
}

/** Why `text` stands for no message in these forms, as far as the text shows it. */
export function faultOf({ texts }: Forms, text: string): string | undefined {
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

/** Whether `message` is UTF-8 that matches `pattern`. */
export const matches = (message: Uint8Array, pattern: RegExp): boolean =>
  message.length <= MAX_SAVED_BYTES && pattern.test(utf8(message) ?? '');

/** `bytes` in base64 between two lines with the label (RFC 7468 §2). */
export function armored(label: string, bytes: Uint8Array, width = 64): string {
  const lines =
    Buffer.from(bytes)
      .toString('base64')
      .match(new RegExp(`.{1,${width}}`, 'g')) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ''].join('\n');
}
