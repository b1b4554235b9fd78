/**
 * The single place that decodes text files which users have saved. It is tolerant, because editors, shells
 * and email may change the encoding and the line ends of a file, and may wrap or indent its lines.
 *
 * The files may contain secrets, and an error message could quote them. So none of these functions throws.
 * They also wipe their temporary byte arrays, except for {@link createChunkDecoder}. Strings cannot be wiped.
 */
import { isUtf8 } from 'node:buffer';
import { fromHex, viewOf } from './bytes.js';

const [TAB, LF, CR, SPACE] = [0x09, 0x0a, 0x0d, 0x20];
const REPLACEMENT = 0xfffd;

export type TextEncoding = 'UTF-8' | 'UTF-16LE' | 'UTF-16BE';

/**
 * Detects the encoding of a text. UTF-16 without a byte order mark is recognised by its zero bytes, which do
 * not occur in UTF-8 text.
 */
export function encodingOf(saved: Uint8Array): TextEncoding {
  if (saved[0] === 0xff && saved[1] === 0xfe) return 'UTF-16LE';
  if (saved[0] === 0xfe && saved[1] === 0xff) return 'UTF-16BE';
  if (saved.length % 2 !== 0 || !saved.includes(0)) return 'UTF-8';
  let [little, big] = [0, 0];
  for (let at = 0; at < saved.length; at += 2) {
    if (saved[at + 1] === 0) little += 1;
    if (saved[at] === 0) big += 1;
  }
  // In UTF-16, every ASCII character has a zero byte. These zero bytes are all at even positions, or all at
  // odd positions. If both kinds of position have about the same number of zeros, treat the text as damaged
  // UTF-8.
  if (Math.abs(little - big) * 8 < saved.length) return 'UTF-8';
  return little > big ? 'UTF-16LE' : 'UTF-16BE';
}

/**
 * Converts a text to UTF-8 with LF line ends and without byte order marks. The result is always a new array,
 * which the caller can wipe. Line numbers and spaces are preserved.
 */
export function savedBytes(saved: Uint8Array): Uint8Array {
  const encoding = encodingOf(saved);
  const text = encoding === 'UTF-8' ? new Uint8Array(saved) : fromUtf16(saved, encoding === 'UTF-16LE');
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
 * Returns a function that converts the chunks of a stream to UTF-8 with LF line ends. The encoding is
 * detected from the first chunk. Do not use it for secrets, because UTF-16 is converted through strings. A
 * byte order mark is not removed here; {@link trimmedLine} does that.
 */
export function createChunkDecoder(): (piece: Uint8Array) => Uint8Array {
  let encoding: TextEncoding | undefined;
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let isAfterCr = false;
  return (piece) => {
    encoding ??= encodingOf(piece.subarray(0, piece.length - (piece.length % 2)));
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

function fromUtf16(saved: Uint8Array, isLittle: boolean): Uint8Array {
  const view = viewOf(saved);
  const unitAt = (at: number): number => (at + 1 < saved.length ? view.getUint16(at, isLittle) : REPLACEMENT);
  const text = new Uint8Array(Math.ceil(saved.length / 2) * 3);
  let length = 0;
  for (let at = 0; at < saved.length; at += 2) {
    let point = unitAt(at);
    // Combine a surrogate pair (D800 to DBFF, then DC00 to DFFF) into one code point. Replace a lone
    // surrogate.
    if (point >> 10 === 0x36 && unitAt(at + 2) >> 10 === 0x37) {
      at += 2;
      point = 0x10000 + ((point & 0x3ff) << 10) + (unitAt(at) & 0x3ff);
    } else if (point >> 11 === 0x1b) point = REPLACEMENT;
    const more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    text[length++] = FIRST_BYTE[more]! | (point >> (6 * more));
    for (let left = more - 1; left >= 0; left -= 1) text[length++] = 0x80 | ((point >> (6 * left)) & 0x3f);
  }
  return copyPrefixAndWipe(text, length);
}

/**
 * The high bits of a character's first byte in UTF-8. The index is the number of bytes that follow the first
 * byte.
 */
const FIRST_BYTE = [0x00, 0xc0, 0xe0, 0xf0];

function copyPrefixAndWipe(bytes: Uint8Array, length: number): Uint8Array {
  const first = bytes.slice(0, length);
  bytes.fill(0);
  return first;
}
