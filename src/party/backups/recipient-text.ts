/**
 * Reads the public keys to which a backup is encrypted, and returns them as one self-contained text. A daemon
 * that receives this text needs no access to the user's files.
 *
 * The input is either a public recovery key or a trustees file. A trustees file names the key files of
 * several people (trustees), and says which of these people can decrypt a backup together.
 */
import { dirname, resolve } from 'node:path';
import { isTrusteesText, parseTrusteesFile } from '../../protocol/backup/trustees-file.js';
import { displayPath, readText } from '../../storage/files/files.js';

/**
 * If `path` is a recovery key, returns its PEM. If `path` is a trustees file, returns its JSON, in which each
 * file name is replaced by the PEM in that file. Throws `FILE` if a file cannot be read.
 */
export function readRecipientText(path: string): string {
  const text = readText(path);
  if (!isTrusteesText(text)) return text;
  const { policy, keys } = parseTrusteesFile(text, displayPath(path));
  const pems = Object.entries(keys).map(([name, file]) => [name, readText(resolve(dirname(path), file))]);
  return JSON.stringify({ policy, keys: Object.fromEntries(pems) });
}
