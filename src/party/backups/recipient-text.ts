/**
 * Reads a recovery key or a trustees file into one self-contained text. A daemon that receives the text needs
 * no access to the user's files.
 */
import { dirname, resolve } from 'node:path';
import { isTrusteesText, parseTrusteesFile } from '../../protocol/backup/trustees-file.js';
import { displayPath, readText } from '../../storage/files/files.js';

/**
 * Returns the PEM in `path`. For a trustees file, returns its JSON with each file name replaced by that
 * trustee's PEM. Throws `FILE` if a file cannot be read.
 */
export function readRecipientText(path: string): string {
  const text = readText(path);
  if (!isTrusteesText(text)) return text;
  const { policy, keys } = parseTrusteesFile(text, displayPath(path));
  const pems = Object.entries(keys).map(([name, file]) => [name, readText(resolve(dirname(path), file))]);
  return JSON.stringify({ policy, keys: Object.fromEntries(pems) });
}
