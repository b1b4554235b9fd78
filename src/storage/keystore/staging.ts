/**
 * The crash safety of a passphrase change. All encrypted files are first written to a subfolder. The new header, written there
 * last, commits the change. Whoever locks the state folder next moves committed files into place, and erases uncommitted ones.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { isTemporary, listFolder, moveInPlace, syncFolder, WRITE_HINT, withFile } from '../files/files.js';
import { eraseFile } from '../files/private.js';
import { HEADER_FILE } from './header.js';
import { isKeyFile } from './manifest.js';

export const STAGING = 'passphrase-change';

const stagedFiles = (folder: string): string[] | undefined =>
  listFolder(folder).includes(STAGING) ? listFolder(join(folder, STAGING)) : undefined;

/** The path of the header that is in force. */
export const headerPath = (folder: string): string =>
  join(folder, stagedFiles(folder)?.includes(HEADER_FILE) ? STAGING : '', HEADER_FILE);

/** Completes or discards a passphrase change. Needs the lock of the folder, and no passphrase. Throws `FILE`. */
export async function settleStaging(folder: string): Promise<void> {
  const names = stagedFiles(folder);
  if (names === undefined) return;
  const staging = join(folder, STAGING);
  const isCommitted = names.includes(HEADER_FILE);
  // The writer may have been killed before its commit was durable.
  withFile(staging, WRITE_HINT, () => syncFolder(staging));
  for (const name of names.filter((each) => each !== HEADER_FILE)) {
    if (isCommitted && isKeyFile(name)) eraseFile(join(folder, name));
    if (isCommitted && !isTemporary(name)) moveInPlace(join(staging, name), join(folder, name));
    else eraseFile(join(staging, name));
    // The lock is renewed in between.
    await setImmediate();
  }
  if (isCommitted) moveInPlace(join(staging, HEADER_FILE), join(folder, HEADER_FILE));
  withFile(staging, WRITE_HINT, () => rmSync(staging, { recursive: true }));
}
