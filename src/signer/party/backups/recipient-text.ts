/**
 * Reads the public keys to which a backup is encrypted, and returns them as one self-contained text. A daemon
 * that receives this text needs no access to the user's files.
 *
 * The input is either a public recovery key or a trustees file. A trustees file names the key files of
 * several people (trustees), and says which of these people can decrypt a backup together.
 */
import { dirname, resolve } from 'node:path';
import { isTrusteesText, parseTrusteesFile } from '../../../mpc/backup/trustees-file.js';
import { displayPath, READ_HINT, readText } from '../../storage/files/files.js';

const NO_RECOVERY_KEY = {
  hint: `${READ_HINT}; if you have no recovery key yet, \`ecdsa-mpc backup keygen\` creates recovery.pub.pem`,
} as const;
const NO_TRUSTEE_KEY = {
  hint: `${READ_HINT}; each trustee runs \`ecdsa-mpc backup keygen\`, and sends you the file that ends in .pub.pem`,
} as const;

/**
 * If `path` is a recovery key, returns its PEM. If `path` is a trustees file, returns its JSON, in which each
 * file name is replaced by the PEM in that file. Throws `FILE` if a file cannot be read.
 */
export function readRecipientText(path: string): string {
  const text = readText(path, NO_RECOVERY_KEY);
  if (!isTrusteesText(text)) return text;
  const { policy, keys } = parseTrusteesFile(text, displayPath(path));
  const pems = Object.entries(keys).map(([name, file]) => [
    name,
    readText(resolve(dirname(path), file), NO_TRUSTEE_KEY),
  ]);
  return JSON.stringify({ policy, keys: Object.fromEntries(pems) });
}
