/**
 * The version of a state folder as a whole, in `version.json`. A daemon writes it when it has converted all
 * older files (src/signer/migrations), so that later starts need not look for any.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { checkedJson } from './checked-json.js';
import { displayPath, jsonIn, newerVersion } from './files.js';
import type { SecretFolder } from './folder.js';

export const VERSION_FILE = 'version.json';
export const FOLDER_VERSION = 1;
export const folderVersionSchema = z.strictObject({ version: z.int().min(1) });

const MAX_BYTES = 4096;
const REMOVE_HINT = 'remove the file: the daemon writes it again when it starts';

/** Returns 0 for a folder without a version. Throws `FILE` if the file is damaged or the version is newer. */
export function readFolderVersion(folder: Pick<SecretFolder, 'path' | 'read'>): number {
  const bytes = folder.read(VERSION_FILE, MAX_BYTES, REMOVE_HINT);
  if (bytes === undefined) return 0;
  const path = join(folder.path, VERSION_FILE);
  const json = jsonIn(new TextDecoder().decode(bytes), path);
  if (Number(Object(json).version) > FOLDER_VERSION) throw newerVersion(folder.path);
  const { data } = folderVersionSchema.safeParse(json);
  if (data === undefined)
    throw new MpcError('FILE', `${displayPath(path)} is damaged`, { hint: REMOVE_HINT });
  return data.version;
}

export function writeFolderVersion(folder: Pick<SecretFolder, 'replace'>): void {
  const content = checkedJson(VERSION_FILE, folderVersionSchema, MAX_BYTES, { version: FOLDER_VERSION });
  folder.replace(VERSION_FILE, content);
}

/** Throws `FILE` if the decoded `content` of a file names an older or newer version than `current`. */
export function checkFileVersion(folder: string, file: string, content: unknown, current: number): void {
  const { version } = Object(content);
  if (!Number.isInteger(version) || version < 1) return;
  if (version > current) throw newerVersion(join(folder, file));
  if (version < current) throw new OlderFormatError(folder, file);
}

/** The error of a reader that meets a file which has not been converted, such as a copy that was put back. */
export class OlderFormatError extends MpcError {
  constructor(folder: string, file: string) {
    super('FILE', `${displayPath(join(folder, file))} was written by an older version of ecdsa-mpc`, {
      hint: `nothing was changed: stop the daemon, remove ${displayPath(join(folder, VERSION_FILE))} if it exists, and start the daemon once, which converts the file unless it is damaged`,
    });
  }
}
