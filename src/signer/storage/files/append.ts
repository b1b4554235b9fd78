/**
 * Append-only files. They are read line by line, so they can be of any size. Appended data is queued in
 * memory, and a sync writes all queued data to the disk. After a failed write, nothing more can be appended:
 * the caller must open the file again, and check whether the file ends with a partial write.
 */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { invariant, MpcError } from '../../../core/errors.js';
import { createChunkDecoder } from '../../../core/saved-text.js';
import {
  displayPath,
  exists,
  fileError,
  putInPlace,
  READ_HINT,
  SECRET,
  syncFolder,
  withFile,
} from './files.js';
import { checkOwnerOnly } from './private.js';

export interface FileLine {
  /** The line number, starting at 1. */
  readonly number: number;
  /**
   * The content without the newline, or undefined if the line is too long. Valid only until the next line is
   * read.
   */
  readonly bytes: Uint8Array | undefined;
  /** The offset of the line's end in the file. */
  readonly end: number;
  /** Whether the line ends with a newline. Only the last line can lack one. */
  readonly isWhole: boolean;
}

const CHUNK_BYTES = 256 * 1024;
const NEWLINE = 10;

/**
 * Reads into the start of `target`, which must hold at least {@link CHUNK_BYTES}. Returns the number of bytes
 * read, or 0 at the end of the file.
 */
type ByteSource = (target: Uint8Array) => number;

/** Reads the raw bytes of an open file, from its current position. */
const bytesOf =
  (handle: number): ByteSource =>
  (target) =>
    fs.readSync(handle, target, 0, target.length, null);

/**
 * Reads the file's text as UTF-8 with LF line endings, whatever encoding and line endings it was saved with.
 */
function textOf(handle: number): ByteSource {
  const clean = createChunkDecoder();
  // Read only half a chunk, because two bytes of UTF-16 can become three bytes of UTF-8.
  const piece = Buffer.alloc(CHUNK_BYTES / 2);
  return (target) => {
    for (;;) {
      const read = fs.readSync(handle, piece, 0, piece.length, null);
      if (read === 0) return 0;
      const text = clean(piece.subarray(0, read));
      target.set(text);
      if (text.length > 0) return text.length;
    }
  };
}

function* linesOf(source: ByteSource, maxBytes: number): Generator<FileLine> {
  const buffer = new Uint8Array(maxBytes + CHUNK_BYTES);
  let number = 1;
  let end = 0;
  let filled = 0;
  let isTooLong = false;
  const lineOf = (bytes: Uint8Array, isWhole: boolean): FileLine => {
    const isRead = !isTooLong && bytes.length <= maxBytes;
    isTooLong = false;
    return { number: number++, bytes: isRead ? bytes : undefined, end, isWhole };
  };
  for (;;) {
    const read = source(buffer.subarray(filled));
    const known = buffer.subarray(0, filled + read);
    let start = 0;
    for (let at = known.indexOf(NEWLINE); at >= 0; at = known.indexOf(NEWLINE, start)) {
      end += at + 1 - start;
      yield lineOf(known.subarray(start, at), true);
      start = at + 1;
    }
    filled = known.length - start;
    if (read === 0) {
      end += filled;
      if (filled > 0 || isTooLong) yield lineOf(known.subarray(start), false);
      return;
    }
    buffer.copyWithin(0, start, known.length);
    if (filled <= maxBytes) continue;
    isTooLong = true;
    end += filled;
    filled = 0;
  }
}

/**
 * Yields the lines of the file at `path`. Accepts other encodings and line endings too, because the file may
 * be a copy that another program has saved. Throws `FILE` if the file cannot be read.
 */
export function* readLines(path: string, maxBytes: number): Generator<FileLine> {
  const handle = withFile(path, READ_HINT, () => fs.openSync(path, 'r'));
  try {
    yield* linesOf(textOf(handle), maxBytes);
  } catch (error) {
    throw fileError(path, error, 'FILE', READ_HINT);
  } finally {
    fs.closeSync(handle);
  }
}

const syncData = promisify(fs.fdatasync);

const HINT = 'free up disk space, check that this user may write there, and start again';

const replacementPathOf = (path: string): string => `${path}.next`;

/**
 * Cleans up after a process that died during {@link AppendOnlyFile.replace}:
 *
 * - If the old file is still at `path`, removes the new file. That loses nothing, because nothing has been
 *   appended to the new file yet.
 * - If the old file was already renamed, moves the new file to `path`.
 */
function recoverInterruptedReplace(path: string): void {
  const next = replacementPathOf(path);
  if (!exists(next)) return;
  if (exists(path)) fs.rmSync(next);
  else fs.renameSync(next, path);
}

/**
 * An open append-only file. It must be a regular file that belongs to this user and that no other user can
 * access.
 */
export class AppendOnlyFile implements Disposable {
  #handle: number | undefined;
  /** The data that was appended but not yet written. A single write stores all of it. */
  #waiting: Uint8Array[] = [];
  /** The length of the file, including the data that is not yet written. */
  #length: number;
  #failed = false;
  /** Called before each write. If the callback throws, the write counts as failed. */
  beforeWrite: () => void = () => {};
  /** The sync that {@link syncInBackground} is waiting for. The file must stay open until that sync ends. */
  #syncing: Promise<void> | undefined;

  private constructor(
    readonly path: string,
    handle: number,
    length: number,
  ) {
    this.#handle = handle;
    this.#length = length;
  }

  /** Opens the file at `path`, and creates it if it does not exist. Throws `FILE` on failure. */
  static open(path: string): AppendOnlyFile {
    const { O_RDWR, O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
    return withFile(path, HINT, () => {
      recoverInterruptedReplace(path);
      // These flags refuse a symbolic link, and avoid blocking if the path is a named pipe.
      const handle = fs.openSync(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK, SECRET);
      try {
        const stats = fs.fstatSync(handle);
        if (!stats.isFile())
          throw new MpcError('FILE', `${displayPath(path)} is not a plain file`, {
            hint: 'move the file away',
          });
        checkOwnerOnly(path, stats);
        // Sync the folder even if the file already existed, because the process that created it may have been
        // killed before it synced the folder.
        syncFolder(dirname(path));
        return new AppendOnlyFile(path, handle, stats.size);
      } catch (error) {
        fs.closeSync(handle);
        throw error;
      }
    });
  }

  get length(): number {
    return this.#length;
  }

  /** Yields all lines. Call it only once, before anything is appended. */
  *lines(maxBytes: number): Generator<FileLine> {
    try {
      yield* linesOf(bytesOf(this.#openHandle()), maxBytes);
    } catch (error) {
      throw fileError(this.path, error, 'FILE', HINT);
    }
  }

  /** Queues `bytes` for appending. The next {@link sync} writes them and makes them durable. */
  append(bytes: Uint8Array): void {
    this.#checkUsable();
    this.#waiting.push(bytes);
    this.#length += bytes.length;
  }

  /**
   * Writes the appended data and syncs it. Throws `FILE` on failure. All later calls then throw too, because
   * part of the data may be in the file.
   */
  sync(): void {
    this.#checkUsable();
    if (this.#waiting.length > 0 || this.#syncing !== undefined) this.#change(fs.fdatasyncSync);
  }

  /**
   * Like {@link sync}, but does not block the process during the sync, and rejects instead of throwing.
   * Writes only the data that was appended before this call. If `first` is given, the write starts after that
   * promise has resolved. Do not call this method again until the returned promise has settled.
   */
  async syncInBackground(first?: Promise<void>): Promise<void> {
    const waiting = this.#waiting;
    const count = waiting.length;
    if (first !== undefined) await first;
    const handle = this.#checkUsable();
    // Stop if there is nothing to write. Also stop if the data was written during the `await` above. Every
    // write replaces the array `#waiting`, so a different array means that this has happened.
    if (count === 0 || waiting !== this.#waiting) return;
    this.#change(() => {}, count);
    this.#syncing = syncData(handle);
    try {
      await this.#syncing;
    } catch (error) {
      this.#failed = true;
      throw fileError(this.path, error, 'FILE', HINT);
    } finally {
      this.#syncing = undefined;
    }
  }

  /** Truncates the file to `length` bytes, and syncs it. Throws like {@link sync}. */
  cut(length: number): void {
    this.#change((handle) => {
      fs.ftruncateSync(handle, length);
      this.#length = length;
      fs.fdatasyncSync(handle);
    });
  }

  /**
   * Renames the file to `archivePath`, which must not exist, and continues in a new file that starts with
   * `contents`. If the process dies at any point, the next {@link open} finds either the old file or the
   * complete new one. Throws like {@link sync}.
   */
  replace(archivePath: string, contents: Uint8Array): void {
    this.#change((handle) => {
      fs.fdatasyncSync(handle);
      const next = replacementPathOf(this.path);
      if (exists(archivePath))
        throw new MpcError('FILE', `${displayPath(archivePath)} exists already`, { hint: HINT });
      putInPlace(next, contents, SECRET);
      fs.renameSync(this.path, archivePath);
      // Sync between the two renames, so that they stay in this order even after a power failure.
      syncFolder(dirname(this.path));
      fs.renameSync(next, this.path);
      this[Symbol.dispose]();
      const file = AppendOnlyFile.open(this.path);
      this.#handle = file.#handle;
      this.#length = file.#length;
    });
  }

  /**
   * Writes the queued data, or only its first `count` pieces, and then calls `change`. After any error, the
   * file refuses all further writes.
   */
  #change(change: (handle: number) => void, count = this.#waiting.length): void {
    const handle = this.#checkUsable();
    this.#failed = true;
    withFile(this.path, HINT, () => {
      const bytes = Buffer.concat(this.#waiting.slice(0, count));
      this.#checkNotModified(
        handle,
        this.#waiting.reduce((written, { length }) => written - length, this.#length),
      );
      if (bytes.length > 0) {
        this.beforeWrite();
        fs.writeFileSync(handle, bytes);
      }
      this.#waiting = this.#waiting.slice(count);
      change(handle);
    });
    this.#failed = false;
  }

  /** Returns the file descriptor. Throws if the file is closed, or if an earlier write failed. */
  #checkUsable(): number {
    if (this.#failed) throw this.#unusableError('could not be written before');
    return this.#openHandle();
  }

  /**
   * Throws if another process has removed, replaced or changed the file. Data appended to a removed file
   * would be lost, and the lines of two writers would be mixed.
   */
  #checkNotModified(handle: number, length: number): void {
    const { ino, dev, size } = fs.fstatSync(handle);
    const named = fs.lstatSync(this.path, { throwIfNoEntry: false });
    if (named === undefined) throw this.#unusableError('was removed or renamed while it was in use');
    if (named.ino !== ino || named.dev !== dev) throw this.#unusableError('was replaced while it was in use');
    if (size !== length) throw this.#unusableError('was changed by another process');
  }

  #unusableError(reason: string): MpcError {
    return new MpcError('FILE', `${displayPath(this.path)} ${reason}`, {
      hint: 'put the file back if it was moved, check that no other process changes it and that the disk has space, and start again',
    });
  }

  #openHandle(): number {
    invariant(this.#handle !== undefined, 'a closed file was used');
    return this.#handle;
  }

  [Symbol.dispose](): void {
    const handle = this.#handle;
    this.#handle = undefined;
    if (handle === undefined) return;
    const close = (): void => fs.closeSync(handle);
    if (this.#syncing === undefined) close();
    else this.#syncing.then(close, close);
  }
}
