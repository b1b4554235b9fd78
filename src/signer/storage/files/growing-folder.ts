/**
 * Access to the files of the journal, the daemon's encrypted key-value store (signer/storage/journal). These
 * files grow by appending, and are read in pieces.
 */
import * as fs from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { AppendOnlyFile } from './append.js';
import {
  fileError,
  listFolder,
  READ_HINT,
  removeFile,
  SECRET,
  syncFolder,
  temporaryName,
  WRITE_HINT,
  withFile,
  writeNewFile,
} from './files.js';

export type GrowingFile = Pick<AppendOnlyFile, 'length' | 'append' | 'sync' | 'syncInBackground' | 'cut'> &
  Disposable;

/**
 * A file that is written and synced, but still has a temporary name. Disposing of it removes the file, unless
 * `place` was called.
 */
export interface StagedFile extends Disposable {
  /** Renames the file to its final name, replacing any file of that name. */
  place(): void;
}

/**
 * A folder of append-only files. A change is durable when the method returns. All methods throw `FILE` on
 * failure.
 */
export interface GrowingFolder {
  /** The name of the folder in error messages. */
  readonly path: string;
  list(): readonly string[];
  lengthOf(name: string): number;
  /** Reads `length` bytes starting at `offset`, or fewer if the file ends earlier. */
  read(name: string, offset: number, length: number): Uint8Array;
  /** Writes a new file atomically. */
  create(name: string, contents: Uint8Array): void;
  /** Opens a file to append to it. */
  open(name: string): GrowingFile;
  /** Writes a replacement for a file under a temporary name, without blocking the process. */
  stage(name: string, contents: Uint8Array): Promise<StagedFile>;
  remove(name: string): void;
  /** Closes the files that are kept open for reading. */
  close?(): void;
}

/**
 * Up to this many files stay open for reading. They then remain readable even if the process runs out of file
 * descriptors.
 */
const MAX_OPEN_FILES = 64;

export function growingFolderOnDisk(path: string): GrowingFolder {
  const handles = new Map<string, number>();
  const close = (name: string): void => {
    const handle = handles.get(name);
    if (handles.delete(name)) fs.closeSync(handle!);
  };
  const withHandle = <T>(name: string, act: (handle: number) => T): T =>
    withFile(join(path, name), READ_HINT, () => {
      if (!handles.has(name)) {
        if (handles.size === MAX_OPEN_FILES) close(handles.keys().next().value!);
        // These flags refuse a symbolic link, and avoid blocking if the path is a named pipe.
        const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
        handles.set(name, fs.openSync(join(path, name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
      }
      return act(handles.get(name)!);
    });
  const reopen = (name: string): void => {
    close(name);
    withHandle(name, () => {});
  };
  return {
    path,
    list: () => listFolder(path),
    lengthOf: (name) => withFile(join(path, name), READ_HINT, () => fs.statSync(join(path, name)).size),
    read: (name, offset, length) => withHandle(name, (handle) => readPiece(handle, offset, length)),
    create(name, contents) {
      writeNewFile(join(path, name), contents, SECRET);
      reopen(name);
    },
    open: (name) => AppendOnlyFile.open(join(path, name)),
    stage: (name, contents) => stage(path, name, contents, () => reopen(name)),
    remove(name) {
      close(name);
      removeFile(join(path, name));
    },
    close: () => [...handles.keys()].forEach(close),
  };
}

function readPiece(handle: number, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let filled = 0;
  for (let read = -1; read !== 0 && filled < length; filled += read)
    read = fs.readSync(handle, bytes, filled, length - filled, offset + filled);
  return bytes.subarray(0, filled);
}

/**
 * Writes and syncs a temporary file. If a killed process leaves that file behind, it is erased when the key
 * store in the same folder is next opened.
 */
async function stage(
  folder: string,
  name: string,
  contents: Uint8Array,
  placed: () => void,
): Promise<StagedFile> {
  const path = join(folder, name);
  const temporary = join(folder, temporaryName(path));
  const discard = (): void => withFile(temporary, WRITE_HINT, () => fs.rmSync(temporary, { force: true }));
  try {
    const handle = await open(temporary, 'wx', SECRET);
    try {
      await handle.writeFile(contents);
      await handle.sync();
    } finally {
      await handle.close();
    }
  } catch (error) {
    discard();
    throw fileError(path, error, 'FILE', WRITE_HINT);
  }
  return {
    place: () =>
      withFile(path, WRITE_HINT, () => {
        fs.renameSync(temporary, path);
        placed();
        syncFolder(folder);
      }),
    [Symbol.dispose]: discard,
  };
}
