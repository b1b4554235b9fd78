/**
 * The folder in which the key store keeps its secret files. There are two implementations: one on the disk,
 * and one in memory for throwaway keys.
 */
import { join } from 'node:path';
import { asMpcError, type MpcError } from '../../../core/errors.js';
import { exists, listFolder, putInPlace, removeFile, SECRET, syncFolder, withFile } from './files.js';
import { eraseFile, readPrivate } from './private.js';

/**
 * A folder of secret files. A change is durable when the method returns. All methods throw `FILE` on failure.
 */
export interface SecretFolder {
  /** The name of the folder in error messages. */
  readonly path: string;
  list(): readonly string[];
  has(name: string): boolean;
  /** Reads a file of at most `maxBytes`. Returns undefined if it does not exist. */
  read(name: string, maxBytes: number, hint: string): Uint8Array | undefined;
  /** Writes a file atomically, replacing any file of that name. */
  replace(name: string, contents: Uint8Array): void;
  /** Overwrites a file, if there is one, and removes it. */
  erase(name: string): void;
  remove(name: string): void;
  /**
   * Syncs the folder. If another process renamed files into the folder without syncing it, those files become
   * durable too.
   */
  sync(): void;
}

export const folderOnDisk = (path: string): SecretFolder => ({
  path,
  list: () => listFolder(path),
  has: (name) => exists(join(path, name)),
  read: (name, maxBytes, hint) => readPrivate(join(path, name), maxBytes, hint),
  replace: (name, contents) => putInPlace(join(path, name), contents, SECRET),
  erase: (name) => eraseFile(join(path, name)),
  remove: (name) => removeFile(join(path, name)),
  sync: () => withFile(path, 'check the disk that holds the folder', () => syncFolder(path)),
});

/** Returns `folder`, but calls `failed` before a failed write throws. */
export const reportingWrites = <F extends Pick<SecretFolder, 'replace'>>(
  folder: F,
  failed: (error: MpcError) => void,
): F => ({
  ...folder,
  replace(name: string, contents: Uint8Array) {
    try {
      folder.replace(name, contents);
    } catch (cause) {
      failed(asMpcError(cause));
      throw cause;
    }
  },
});

export function folderInMemory(): SecretFolder {
  const files = new Map<string, Uint8Array>();
  const erase = (name: string): void => {
    files.get(name)?.fill(0);
    files.delete(name);
  };
  return {
    path: 'memory',
    list: () => [...files.keys()],
    has: (name) => files.has(name),
    read: (name) => files.get(name)?.slice(),
    replace: (name, contents) => {
      erase(name);
      files.set(name, contents.slice());
    },
    erase,
    remove: erase,
    sync: () => {},
  };
}
