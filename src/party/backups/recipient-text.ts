/** The recovery key or the trustees in a file, as one text without other files: so a daemon needs none of its user. */
import { dirname, resolve } from 'node:path';
import { isTrusteesText, parseTrusteesFile } from '../../protocol/backup/trustees-file.js';
import { displayPath, readText } from '../../storage/files/files.js';

/** The PEM in `path`, or its JSON with the PEM of each trustee in place of the file's name. Throws `FILE`. */
export function readRecipientText(path: string): string {
  const text = readText(path);
  if (!isTrusteesText(text)) return text;
  const { policy, keys } = parseTrusteesFile(text, displayPath(path));
  const pems = Object.entries(keys).map(([name, file]) => [name, readText(resolve(dirname(path), file))]);
  return JSON.stringify({ policy, keys: Object.fromEntries(pems) });
}
