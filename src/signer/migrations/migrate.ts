/**
 * This folder converts the files that earlier versions have written to a state folder, so that all other code
 * knows one format of each.
 *
 * A step recognises an old file by its content, and replaces it atomically. So every step can be repeated,
 * and the next start goes on after a crash. The version of the folder is written last.
 *
 * Old data can still reach a folder that has the current version. Keys and the journal are read at each start
 * anyway, so they are converted whenever they are old. The reader of any other file throws `OlderFormatError`.
 */

import type { PartyIdentity } from '../network/party-signature.js';
import { folderOnDisk } from '../storage/files/folder.js';
import { FOLDER_VERSION, readFolderVersion } from '../storage/files/folder-version.js';
import type { Journal } from '../storage/journal/journal.js';
import type { Keystore } from '../storage/keystore/keystore.js';

const loadSteps = (): Promise<typeof import('./steps.js')> => import('./steps.js');

const hasCurrentVersion = (store: Keystore): boolean =>
  readFolderVersion(folderOnDisk(store.folder)) === FOLDER_VERSION;

/**
 * Returns a function that converts the whole folder, and changes nothing until that is called. The function
 * is synchronous, so that a daemon whose port is open misses no message meanwhile.
 */
export async function prepareMigration(
  store: Keystore,
  journal: Journal,
): Promise<(sign: PartyIdentity['sign']) => void> {
  if (hasCurrentVersion(store) && !store.hasOutdatedKeys && !journal.isOutdated) return () => {};
  const { convertFolder } = await loadSteps();
  return (sign) => convertFolder(store, journal, sign);
}

/**
 * Converts the keys, `freezes` and `losses`, for a command without a daemon. The other files are left to the
 * daemon: their damage must not keep a command from a key, and the previous release may still have to run.
 */
export async function migrateKeyStore(store: Keystore): Promise<void> {
  const mayHaveOldFiles =
    ['freezes', 'losses'].some(folderOnDisk(store.folder).has) && !hasCurrentVersion(store);
  if (store.hasOutdatedKeys || mayHaveOldFiles) (await import('./key-store-steps.js')).convertKeyStore(store);
}

/** Converts the journal, for a command that changes it without a daemon. */
export async function migrateJournal(store: Keystore, journal: Journal): Promise<void> {
  if (journal.isOutdated) (await loadSteps()).convertJournal(store, journal);
}
