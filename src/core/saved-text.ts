/**
 * The single place that decodes text files which users have saved. It is tolerant, because editors, shells
 * and email may change the encoding and the line ends of a file, and may wrap or indent its lines.
 *
 * The files may contain secrets, and an error message could quote them. So none of these functions throws.
 * They also wipe their temporary byte arrays, except for {@link createChunkDecoder}. Strings cannot be wiped.
 */
import { isUtf8 } from 'node:buffer';
import { fromHex } from './bytes.js';

const TAB = 0x09;
const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;

export type TextEncoding = 'UTF-8' | 'UTF-16LE' | 'UTF-16BE';

/** Returns the encoding that the byte order mark names. A text without one is UTF-8. */
export function encodingOf(saved: Uint8Array): TextEncoding {
  if (saved[0] === 0xff && saved[1] === 0xfe) return 'UTF-16LE';
  if (saved[0] === 0xfe && saved[1] === 0xff) return 'UTF-16BE';
  return 'UTF-8';
}

/**
 * Whether a file begins as UTF-16 without a byte order mark does: with two characters that each have one zero
 * byte.
 */
export const lacksByteOrderMark = (saved: Uint8Array): boolean =>
  [0, 2].every((at) => (saved[at] === 0) !== (saved[at + 1] === 0));

export const BYTE_ORDER_MARK_HINT = 'save the file as UTF-8: UTF-16 is read only with a byte order mark';

/**
 * Converts a text to UTF-8 with LF line ends and without byte order marks. The result is always a new array,
 * which the caller can wipe. Line numbers and spaces are preserved. Only UTF-16 passes through a string.
 */
export function savedBytes(saved: Uint8Array): Uint8Array {
  const encoding = encodingOf(saved);
  const text =
    encoding === 'UTF-8'
      ? new Uint8Array(saved)
      : new TextEncoder().encode(new TextDecoder(encoding).decode(saved));
  let length = 0;
  for (let at = 0; at < text.length; at += 1) {
    const byte = text[at]!;
    // Skip a byte order mark at the start of any line, because concatenated files can have one in the middle.
    if (
      byte === 0xef &&
      text[at + 1] === 0xbb &&
      text[at + 2] === 0xbf &&
      (!length || text[length - 1] === LF)
    )
      at += 2;
    else if (byte !== CR) text[length++] = byte;
    else if (text[at + 1] !== LF) text[length++] = LF;
  }
  return length === text.length ? text : copyPrefixAndWipe(text, length);
}

/** Like {@link savedBytes}, but returns a string. Invalid bytes become U+FFFD. */
export function savedText(saved: Uint8Array): string {
  const bytes = savedBytes(saved);
  const text = new TextDecoder().decode(bytes);
  bytes.fill(0);
  return text;
}

/** Whether a file is text in one of the encodings, and not binary data such as DER or a raw transaction. */
export function isSavedText(saved: Uint8Array): boolean {
  const bytes = savedBytes(saved);
  const isText =
    isUtf8(bytes) &&
    bytes.every((byte) => byte >= SPACE || byte === LF || byte === TAB) &&
    !Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes('\ufffd');
  bytes.fill(0);
  return isText;
}

/**
 * Returns `line` without a byte order mark and without surrounding spaces. The result is a view and not a
 * copy.
 */
export function trimmedLine(line: Uint8Array): Uint8Array {
  let start = line[0] === 0xef && line[1] === 0xbb && line[2] === 0xbf ? 3 : 0;
  let end = line.length;
  while (line[start] === SPACE || line[start] === TAB) start += 1;
  while (end > start && (line[end - 1] === SPACE || line[end - 1] === TAB)) end -= 1;
  return line.subarray(start, end);
}

/**
 * Returns a function that converts the chunks of a stream to UTF-8 with LF line ends. The first chunk decides
 * the encoding. The byte order mark of UTF-8 is not removed here; {@link trimmedLine} does that.
 */
export function createChunkDecoder(): (piece: Uint8Array) => Uint8Array {
  let encoding: TextEncoding | undefined;
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let isAfterCr = false;
  return (piece) => {
    encoding ??= encodingOf(piece);
    if (encoding !== 'UTF-8') decoder ??= new TextDecoder(encoding);
    const text = decoder ? Buffer.from(decoder.decode(piece, { stream: true })) : piece;
    if (text.length === 0) return text;
    const rest = isAfterCr && text[0] === LF ? text.subarray(1) : text;
    isAfterCr = text.at(-1) === CR;
    return rest.includes(CR)
      ? rest.filter((byte, at) => byte !== LF || rest[at - 1] !== CR).map((byte) => (byte === CR ? LF : byte))
      : rest;
  };
}

/**
 * V8 keeps the input of the most recent regular expression match in memory. That input may be a secret. This
 * function makes V8 drop the input, by running another match on an empty string.
 */
export const forgetLastMatch = (): void => void /^/.test('');

/**
 * Removes all white space from `text`, and also the invisible characters that web pages and email insert into
 * long words.
 */
export const unwrapped = (text: string): string => text.replace(/[\s\u00ad\u200b-\u200d\u2060]+/g, '');

/**
 * Decodes hex in upper or lower case, with or without `0x`, on any number of lines. Returns undefined if the
 * text is empty or is not hex.
 */
export function savedHex(text: string): Uint8Array | undefined {
  const digits = unwrapped(text).replace(/^0x/i, '');
  return digits === '' ? undefined : fromHex(digits);
}

/**
 * Decodes base64 or base64url, with or without padding, on any number of lines. Returns undefined if the text
 * is empty or is not base64.
 */
export function savedBase64(text: string): Uint8Array | undefined {
  const padded = unwrapped(text);
  const digits = padded.length % 4 === 0 ? padded.replace(/==?$/, '') : padded;
  if (digits === '' || digits.length % 4 === 1 || /[^\w+/-]/.test(digits)) return undefined;
  // `Buffer.from(digits, 'base64')` would leave a copy of the bytes in Node's shared buffer pool, where that
  // copy cannot be wiped.
  const bytes = new Uint8Array(Math.floor((digits.length * 3) / 4));
  Buffer.from(bytes.buffer).write(digits, 'base64');
  return bytes;
}

function copyPrefixAndWipe(bytes: Uint8Array, length: number): Uint8Array {
  const first = bytes.slice(0, length);
  bytes.fill(0);
  return first;
}
