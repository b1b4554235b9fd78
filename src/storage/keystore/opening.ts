/** Finds or makes a state folder, and gets the key of its files from the passphrase. */
import { join } from 'node:path';
import type { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { displayPath, exists, listFolder, makeFolder, SECRET, writeNewFile } from '../files/files.js';
import { readPrivate } from '../files/private.js';
import {
  DEFAULT_COST,
  HEADER_FILE,
  HEADER_MAX_BYTES,
  newHeader,
  parseHeader,
  RESTORE_HINT,
  type ScryptCost,
  unlock,
} from './header.js';
import { isKeyFile } from './manifest.js';
import { checkNewPassphrase } from './passphrase.js';
import { headerPath } from './staging.js';

export interface KeystoreOptions {
  readonly folder: string;
  readonly party: PartyName;
  /** Stays the caller's. */
  readonly passphrase: Secret;
  /** Make the folder when there is none. Otherwise a missing folder is an error that says how to make keys. */
  readonly create: boolean;
  /** For a folder that is made now. */
  readonly scrypt?: ScryptCost;
}

/** Whether a state folder has been made at `folder`. */
export const isStateFolder = (folder: string): boolean => exists(join(folder, HEADER_FILE));

const keyFiles = (folder: string): string[] => listFolder(folder).filter(isKeyFile);

/** Whether there is a state folder, or the rest of one. Without a header it is damaged, and no new one may be made. */
const isThere = (folder: string): boolean =>
  isStateFolder(folder) || (exists(folder) && keyFiles(folder).length > 0);

/** Throws `FILE` when there is no state folder. Commands call it before they ask for a passphrase. */
export function checkStateFolder(folder: string): void {
  if (isThere(folder)) return;
  const state = exists(folder) ? 'holds no state of a party' : 'does not exist';
  throw new MpcError('FILE', `the state folder ${displayPath(folder)} ${state}`, {
    hint: 'mount its disk, or name another folder with --state; a new party begins with `ecdsa-mpc keygen`, or with `ecdsa-mpc init` if it is to run as a daemon',
  });
}

/** Throws `FILE` unless there is a folder, or one may be made. */
export function prepareFolder({ folder, create, passphrase }: KeystoreOptions): void {
  if (!create) checkStateFolder(folder);
  if (isThere(folder)) return;
  checkNewPassphrase(passphrase);
  makeFolder(folder);
}

/** The key of the files: of the existing header, or of a new one. */
export async function unlockFolder({
  folder,
  party,
  passphrase,
  create,
  scrypt,
}: KeystoreOptions): Promise<Secret> {
  const path = headerPath(folder);
  const bytes = readPrivate(path, HEADER_MAX_BYTES, RESTORE_HINT);
  if (bytes !== undefined) {
    const header = parseHeader(bytes, path);
    if (header.party === party) return await unlock(header, passphrase, folder);
    throw new MpcError('FILE', `${displayPath(folder)} holds the keys of another party, ${header.party}`, {
      hint: `name ${party}'s own folder with --state`,
    });
  }
  if (!create || keyFiles(folder).length > 0)
    throw new MpcError('FILE', `${displayPath(path)} does not exist`, { hint: RESTORE_HINT });
  const { text, fileKey } = await newHeader(party, passphrase, scrypt ?? DEFAULT_COST);
  try {
    writeNewFile(path, text, SECRET);
    return fileKey;
  } catch (error) {
    fileKey.dispose();
    throw error;
  }
}
