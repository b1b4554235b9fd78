/**
 * Makes a passphrase change safe against crashes. A change has these steps:
 *
 * 1. All re-encrypted files are written to the subfolder `STAGING`.
 * 2. The keystore's new header file (`keystore.json`) is written there. This commits the change.
 * 3. The files are moved into place.
 *
 * After a crash, the next process that locks the state folder does step 3. If the change was not committed,
 * that process erases the new files instead.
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

/**
 * The path of the header file that applies. Between the commit and the end of a passphrase change, this is
 * the file in the subfolder.
 */
export const headerPath = (folder: string): string =>
  join(folder, stagedFiles(folder)?.includes(HEADER_FILE) ? STAGING : '', HEADER_FILE);

/**
 * Completes or discards a passphrase change. The caller must hold the folder's lock, but needs no passphrase.
 * Throws `FILE` on failure.
 */
export async function settleStaging(folder: string): Promise<void> {
  const names = stagedFiles(folder);
  if (names === undefined) return;
  const staging = join(folder, STAGING);
  const isCommitted = names.includes(HEADER_FILE);
  // Sync first, because the process that wrote the new header may have been killed before it synced the
  // subfolder. Without the sync, a power failure could undo the commit after some files have already been
  // moved.
  withFile(staging, WRITE_HINT, () => syncFolder(staging));
  for (const name of names.filter((each) => each !== HEADER_FILE)) {
    if (isCommitted && isKeyFile(name)) eraseFile(join(folder, name));
    if (isCommitted && !isTemporary(name)) moveInPlace(join(staging, name), join(folder, name));
    else eraseFile(join(staging, name));
    // Yield to the event loop. Otherwise the timer that renews the folder's lock (lock.ts) could not run, and
    // another process might take the lock over.
    await setImmediate();
  }
  if (isCommitted) moveInPlace(join(staging, HEADER_FILE), join(folder, HEADER_FILE));
  withFile(staging, WRITE_HINT, () => rmSync(staging, { recursive: true }));
}
