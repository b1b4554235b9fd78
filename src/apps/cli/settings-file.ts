/**
 * Edits the settings file of a party. The rest of the file, its encoding and its line ends stay as they are.
 */
import { realpathSync, statSync } from 'node:fs';
import { parseJson } from '../../core/json-file.js';
import { encodingOf, savedText } from '../../core/saved-text.js';
import {
  displayPath,
  exists,
  putInPlace,
  readBytes,
  removeFile,
  SECRET,
} from '../../signer/storage/files/files.js';

/**
 * Passes the text of the file at `path` to `edit`, and writes the result back. If the file does not exist,
 * `edit` gets an empty JSON object. Returns a function that undoes the change. Throws `CONFIG` for
 * invalid JSON.
 */
export function editSettings(path: string, edit: (text: string) => string): () => void {
  if (!exists(path)) {
    putInPlace(path, edit('{}\n'), SECRET);
    return () => removeFile(path);
  }
  const file = realpathSync(path);
  const saved = readBytes(file);
  const mode = statSync(file).mode & 0o777;
  const text = savedText(saved);
  parseJson(text, displayPath(path));
  putInPlace(file, encodedLike(saved, edit(text)), mode);
  return () => void putInPlace(file, saved, mode);
}

function encodedLike(saved: Uint8Array, text: string): Uint8Array {
  const encoding = encodingOf(saved);
  const before = new TextDecoder(encoding, { ignoreBOM: true }).decode(saved);
  const mark = before.startsWith('\ufeff') ? '\ufeff' : '';
  const lines = text.replaceAll('\n', /\r\n?|\n/.exec(before)?.[0] ?? '\n');
  const bytes = Buffer.from(mark + lines, encoding === 'UTF-8' ? 'utf8' : 'utf16le');
  return encoding === 'UTF-16BE' ? bytes.swap16() : bytes;
}
