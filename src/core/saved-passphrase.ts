/**
 * What a passphrase may have been before an editor saved it. State folders are encrypted under {@link cleanPassphrase}, so its
 * result for a given file must never change.
 */
import { isUtf8 } from 'node:buffer';
import { concatBytes, equalBytes, Secret } from './bytes.js';
import { encodingOf, isSavedText, savedBytes, trimmedLine } from './saved-text.js';

const LF = 0x0a;

/** A passphrase in UTF-8, without empty lines and spaces around lines. Binary data stays as it is. The caller disposes it. */
export function cleanPassphrase(given: Secret): Secret {
  using text = decoded(given);
  if (text === undefined) return given.clone();
  const lines = linesOf(text.bytes).map(trimmedLine);
  return joined(lines.filter((line) => line.length > 0));
}

/** The passphrases to try in place of `given`, each once: first the bytes as they are. All are wiped when the loop ends. */
export function* passphraseForms(given: Secret): Generator<Secret> {
  const forms = [given.clone(), cleanPassphrase(given), ...withSpaces(given), ...fromLatin1(given)];
  try {
    yield* forms.filter(({ bytes }, at) => forms.findIndex((form) => equalBytes(form.bytes, bytes)) === at);
  } finally {
    for (const form of forms) form.dispose();
  }
}

/** The passphrase in UTF-8 with LF, or `undefined` when it is no text. */
function decoded({ bytes }: Secret): Secret | undefined {
  // Whoever takes the last newline off a file in UTF-16BE leaves half a character.
  using mended = Secret.own(concatBytes(bytes, Uint8Array.of(LF)));
  const saved = bytes.length % 2 === 1 && encodingOf(mended.bytes) === 'UTF-16BE' ? mended.bytes : bytes;
  return isSavedText(saved) ? Secret.own(savedBytes(saved)) : undefined;
}

/** The passphrase with its spaces, which count in an Ethereum keystore and in a state folder of an earlier version. */
function withSpaces(given: Secret): Secret[] {
  using text = decoded(given);
  return text === undefined ? [] : [joined(linesOf(text.bytes).filter((line) => line.length > 0))];
}

/** The passphrase of a file that Windows has saved as "ANSI" in western Europe. */
function fromLatin1(given: Secret): Secret[] {
  const { bytes } = given;
  if (isUtf8(bytes) || encodingOf(bytes) !== 'UTF-8') return [];
  using wide = Secret.own(new Uint8Array(2 + 2 * bytes.length));
  wide.bytes.set([0xff, 0xfe]);
  for (const [at, byte] of bytes.entries()) wide.bytes[2 + 2 * at] = byte;
  return isSavedText(wide.bytes) ? [cleanPassphrase(wide)] : [];
}

/** The lines of `text`, not copies. */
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
