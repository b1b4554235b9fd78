/** Finds or creates a state folder, and derives its file encryption key from the passphrase. */
import { join } from 'node:path';
import type { Secret } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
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
  /** The passphrase. The caller keeps ownership of it. */
  readonly passphrase: Secret;
  /**
   * Whether to create the folder if it does not exist. If false, a missing folder is an error whose hint
   * explains how to create keys.
   */
  readonly create: boolean;
  /** The scrypt cost. Used only if a new folder is created. */
  readonly scrypt?: ScryptCost;
}

export const isStateFolder = (folder: string): boolean => exists(join(folder, HEADER_FILE));

const keyFiles = (folder: string): string[] => listFolder(folder).filter(isKeyFile);

/**
 * Whether `folder` is a state folder, or what remains of one. A folder with key files but no header is
 * damaged, and must not be initialized again.
 */
const hasStateFiles = (folder: string): boolean =>
  isStateFolder(folder) || (exists(folder) && keyFiles(folder).length > 0);

/** Throws `FILE` when there is no state folder. Commands call it before they ask for a passphrase. */
export function checkStateFolder(folder: string): void {
  if (hasStateFiles(folder)) return;
  const state = exists(folder) ? 'holds no state of a party' : 'does not exist';
  throw new MpcError('FILE', `the state folder ${displayPath(folder)} ${state}`, {
    hint: 'mount its disk, or name another folder with --state; a new party begins with `ecdsa-mpc keygen`, or with `ecdsa-mpc init` if it is to run as a daemon',
  });
}

/**
 * Creates the folder if it is missing and `create` is set. Throws `FILE` if it is missing and must not be
 * created.
 */
export function prepareFolder({ folder, create, passphrase }: KeystoreOptions): void {
  if (!create) checkStateFolder(folder);
  if (hasStateFiles(folder)) return;
  checkNewPassphrase(passphrase);
  makeFolder(folder);
}

/** Returns the file encryption key. Derives it from the existing header, or writes a new header first. */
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
