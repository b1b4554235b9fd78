/** Copies a public recovery key into the folder of the settings. */
import { join } from 'node:path';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { isTrusteesText, parseTrusteesFile, recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { exists, PUBLIC, putInPlace } from '../../storage/files/files.js';

/**
 * Writes the files of a public recovery key into `folder`. Returns the value for the setting `backup.to`, and
 * the paths of the files that are new.
 */
export function copyRecoveryKey(text: string, folder: string): { to: string; added: string[] } {
  const { to, files } = copiesOf(text);
  const added = files.map(([name]) => join(folder, name)).filter((path) => !exists(path));
  for (const [name, content] of files) putInPlace(join(folder, name), content, PUBLIC);
  return { to, added };
}

/**
 * Returns the copies of the public recovery key that must be written (`files`), and the file name for the
 * `backup.to` setting (`to`). The file names contain the fingerprint, so that a new recovery key does not
 * overwrite the one in use.
 */
function copiesOf(text: string): {
  to: string;
  files: (readonly [name: string, text: string])[];
} {
  const stem = `recovery-${fingerprint(recipientFromText(text)).slice(0, 16)}`;
  if (!isTrusteesText(text)) return { to: `${stem}.pub.pem`, files: [[`${stem}.pub.pem`, text]] };
  const { policy, keys } = parseTrusteesFile(text);
  const fileOf = (trustee: string): string => `${stem}-${trustee}.pub.pem`;
  const list = { policy, keys: Object.fromEntries(Object.keys(keys).map((name) => [name, fileOf(name)])) };
  const pems = Object.entries(keys).map(([name, pem]) => [fileOf(name), pem] as const);
  return { to: `${stem}.json`, files: [...pems, [`${stem}.json`, `${JSON.stringify(list, null, 2)}\n`]] };
}
