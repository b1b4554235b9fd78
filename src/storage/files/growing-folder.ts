/** A folder of files that grow at their ends and are read in pieces, as the journal uses it. */
import * as fs from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { AppendedFile } from './append.js';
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

export type GrowingFile = Pick<AppendedFile, 'length' | 'append' | 'sync' | 'syncInBackground' | 'cut'> &
  Disposable;

/** A durable file that has no name yet. Disposing it removes the file, unless it has got its name. */
export interface StagedFile extends Disposable {
  /** Gives the file its name, in place of the file of that name. */
  place(): void;
}

/** Changes are durable when they return. All methods throw `FILE` when they fail. */
export interface GrowingFolder {
  /** How messages name the folder. */
  readonly path: string;
  /** Names of the files. */
  list(): readonly string[];
  lengthOf(name: string): number;
  /** So many bytes from `offset` on, or fewer where the file ends. */
  read(name: string, offset: number, length: number): Uint8Array;
  /** Writes a new file as a whole. */
  create(name: string, contents: Uint8Array): void;
  /** Opens a file to append to it. */
  open(name: string): GrowingFile;
  /** Writes the next contents of a file while this process goes on. */
  stage(name: string, contents: Uint8Array): Promise<StagedFile>;
  remove(name: string): void;
}

export const growingFolderOnDisk = (path: string): GrowingFolder => ({
  path,
  list: () => listFolder(path),
  lengthOf: (name) => withFile(join(path, name), READ_HINT, () => fs.statSync(join(path, name)).size),
  read: (name, offset, length) => readPiece(join(path, name), offset, length),
  create: (name, contents) => writeNewFile(join(path, name), contents, SECRET),
  open: (name) => AppendedFile.open(join(path, name)),
  stage: (name, contents) => stage(path, name, contents),
  remove: (name) => removeFile(join(path, name)),
});

const readPiece = (path: string, offset: number, length: number): Uint8Array =>
  withFile(path, READ_HINT, () => {
    // Follows no symbolic link, and does not wait for the other end of a pipe.
    const handle = fs.openSync(
      path,
      fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK,
    );
    try {
      const bytes = new Uint8Array(length);
      let filled = 0;
      for (let read = -1; read !== 0 && filled < length; filled += read)
        read = fs.readSync(handle, bytes, filled, length - filled, offset + filled);
      return bytes.subarray(0, filled);
    } finally {
      fs.closeSync(handle);
    }
  });

/** The next opening of the key store erases a temporary file that a killed process has left. */
async function stage(folder: string, name: string, contents: Uint8Array): Promise<StagedFile> {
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
        syncFolder(folder);
      }),
    [Symbol.dispose]: discard,
  };
}
