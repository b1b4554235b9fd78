/**
 * This folder converts the files that earlier versions have written to a state folder, so that all other code
 * knows one format of each.
 *
 * A step recognises an old file by its content, and replaces it atomically. So every step can be repeated,
 * and the next start goes on after a crash. The version of the folder is written last.
 */

import type { PartyIdentity } from '../network/party-signature.js';
import { folderOnDisk } from '../storage/files/folder.js';
import { FOLDER_VERSION, readFolderVersion } from '../storage/files/folder-version.js';
import type { Journal } from '../storage/journal/journal.js';
import type { Keystore } from '../storage/keystore/keystore.js';

const loadSteps = (): Promise<typeof import('./steps.js')> => import('./steps.js');

/**
 * Returns a function that converts the whole folder, and changes nothing until that is called. The function
 * is synchronous, so that a daemon whose port is open misses no message meanwhile.
 */
export async function prepareMigration(
  store: Keystore,
  journal: Journal,
): Promise<(sign: PartyIdentity['sign']) => void> {
  if (readFolderVersion(folderOnDisk(store.folder)) === FOLDER_VERSION && !journal.isOutdated)
    return () => {};
  const { convertFolder } = await loadSteps();
  return (sign) => convertFolder(store, journal, sign);
}

/** Converts the journal, for a command that changes it without a daemon. */
export async function migrateJournal(store: Keystore, journal: Journal): Promise<void> {
  if (journal.isOutdated) (await loadSteps()).convertJournal(store, journal);
}
