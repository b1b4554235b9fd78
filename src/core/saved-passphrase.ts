/**
 * Recovers the intended passphrase from a file, even if an editor has changed the file's encoding or white
 * space.
 *
 * State folders are encrypted with the result of {@link cleanPassphrase}. That function must therefore never
 * change its result for a given file. Otherwise existing state folders would not open.
 */
import { isUtf8, transcode } from 'node:buffer';
import { concatBytes, equalBytes, Secret } from './bytes.js';
import { encodingOf, isSavedText, savedBytes, type TextEncoding, trimmedLine } from './saved-text.js';

const LF = 0x0a;

/**
 * Converts a passphrase to UTF-8, and removes empty lines and the spaces around each line. Binary data is
 * left as it is. The caller must dispose the result.
 */
export function cleanPassphrase(given: Secret): Secret {
  using text = decoded(given);
  if (text === undefined) return given.clone();
  const lines = linesOf(text.bytes).map(trimmedLine);
  return joined(lines.filter((line) => line.length > 0));
}

/**
 * Yields each passphrase that the user may have meant by the bytes in `given`. The caller should try these
 * variants in turn. The first variant is the unchanged bytes, and no variant occurs twice. All variants are
 * wiped when the caller's loop ends.
 */
export function* passphraseForms(given: Secret): Generator<Secret> {
  const forms = [given.clone(), cleanPassphrase(given), ...withSpaces(given), ...fromLatin1(given)];
  try {
    yield* forms.filter(({ bytes }, at) => forms.findIndex((form) => equalBytes(form.bytes, bytes)) === at);
  } finally {
    for (const form of forms) form.dispose();
  }
}

/** Converts the passphrase to UTF-8 with LF line ends. Returns undefined if it is not text. */
function decoded({ bytes }: Secret): Secret | undefined {
  // The caller may have removed a final byte 0A as a line end. In UTF-16BE a newline is 00 0A, so that leaves
  // half a character. In that case, add the byte back.
  using withNewline = Secret.own(concatBytes(bytes, Uint8Array.of(LF)));
  const isCut = bytes.length % 2 === 1 && guessEncoding(withNewline.bytes) === 'UTF-16BE';
  using text = inUtf8(isCut ? withNewline.bytes : bytes);
  return text !== undefined && isSavedText(text.bytes) ? Secret.own(savedBytes(text.bytes)) : undefined;
}

/**
 * Unlike other files, a passphrase may be UTF-16 without a byte order mark, because state folders were
 * created from such files. Each of its ASCII characters has a zero byte, all at even or all at odd
 * positions.
 */
function guessEncoding(saved: Uint8Array): TextEncoding {
  const marked = encodingOf(saved);
  if (marked !== 'UTF-8' || saved.length % 2 !== 0 || saved.length === 0) return marked;
  let surplusAtOdd = 0;
  for (const [at, byte] of saved.entries()) if (byte === 0) surplusAtOdd += at % 2 === 1 ? 1 : -1;
  if (Math.abs(surplusAtOdd) * 8 < saved.length) return 'UTF-8';
  return surplusAtOdd > 0 ? 'UTF-16LE' : 'UTF-16BE';
}

/** Returns undefined for invalid UTF-16. Unlike `TextDecoder`, `transcode` leaves no string behind. */
function inUtf8(saved: Uint8Array): Secret | undefined {
  const encoding = guessEncoding(saved);
  using copy = Secret.own(new Uint8Array(saved));
  if (encoding === 'UTF-8') return copy.clone();
  if (saved.length % 2 !== 0) return undefined;
  if (encoding === 'UTF-16BE') Buffer.from(copy.bytes.buffer).swap16();
  try {
    return Secret.own(transcode(copy.bytes, 'utf16le', 'utf8'));
  } catch {
    return undefined;
  }
}

/**
 * Returns the variant that keeps the spaces at the beginning and end of each line. Such spaces are part of
 * the passphrase for an Ethereum keystore, and for a state folder that an earlier version of ecdsa-mpc has
 * created.
 */
function withSpaces(given: Secret): Secret[] {
  using text = decoded(given);
  return text === undefined ? [] : [joined(linesOf(text.bytes).filter((line) => line.length > 0))];
}

/**
 * Returns the variant that reads the bytes as Latin-1. That is needed for a file that was saved with the
 * encoding "ANSI" on a western European Windows.
 */
function fromLatin1(given: Secret): Secret[] {
  const { bytes } = given;
  if (isUtf8(bytes) || guessEncoding(bytes) !== 'UTF-8') return [];
  using text = Secret.own(transcode(bytes, 'latin1', 'utf8'));
  return isSavedText(text.bytes) ? [cleanPassphrase(text)] : [];
}

/** Splits `text` into lines, which are views and not copies. */
function linesOf(text: Uint8Array): Uint8Array[] {
  const lines: Uint8Array[] = [];
  let start = 0;
  for (let end = text.indexOf(LF); end >= 0; end = text.indexOf(LF, start)) {
    lines.push(text.subarray(start, end));
    start = end + 1;
  }
  return [...lines, text.subarray(start)];
}

const joined = (lines: readonly Uint8Array[]): Secret =>
  Secret.own(concatBytes(...lines.flatMap((line) => [Uint8Array.of(LF), line]).slice(1)));
