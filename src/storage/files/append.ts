/**
 * Files that only grow. They are read line by line, however long they are. One sync makes all durable that was appended
 * before. After a failure nothing more is appended until the file is opened again and its end is checked.
 */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { invariant, MpcError } from '../../core/errors.js';
import { savedPieces } from '../../core/saved-text.js';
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
import { checkClosed } from './private.js';

export interface Line {
  /** From 1. */
  readonly number: number;
  /** Without the newline. Valid until the next line is read. `undefined` when the line is too long. */
  readonly bytes: Uint8Array | undefined;
  /** Offset of its end in the file. */
  readonly end: number;
  /** Whether the line ends with a newline. Only the last line can lack one. */
  readonly isWhole: boolean;
}

const CHUNK_BYTES = 256 * 1024;
const NEWLINE = 10;

/** Fills the start of `target`, which has at least {@link CHUNK_BYTES}. Returns with how many bytes; 0 at the end. */
type Source = (target: Uint8Array) => number;

/** The bytes of an open file, from its present position on. */
const bytesOf =
  (handle: number): Source =>
  (target) =>
    fs.readSync(handle, target, 0, target.length, null);

/** The file's text in UTF-8 with LF, however the file was saved. */
function textOf(handle: number): Source {
  const clean = savedPieces();
  // UTF-8 takes up to three bytes for two of UTF-16.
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

function* linesOf(source: Source, maxBytes: number): Generator<Line> {
  const buffer = new Uint8Array(maxBytes + CHUNK_BYTES);
  let number = 1;
  let end = 0;
  let filled = 0;
  let isTooLong = false;
  const lineOf = (bytes: Uint8Array, isWhole: boolean): Line => {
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

/** The lines of the file at `path`, which may be a copy with another encoding or other line ends. Throws `FILE` when it cannot be read. */
export function* readLines(path: string, maxBytes: number): Generator<Line> {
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

/** Where the next file is written before it takes the place of the one at `path`. */
const nextOf = (path: string): string => `${path}.next`;

/**
 * Ends what {@link AppendedFile.replace} had begun when its process died. Nothing was appended to the next file yet, so it
 * can go as long as the old one is in its place.
 */
function settleReplacement(path: string): void {
  const next = nextOf(path);
  if (!exists(next)) return;
  if (exists(path)) fs.rmSync(next);
  else fs.renameSync(next, path);
}

/** A plain file of this user, closed to all others. */
export class AppendedFile implements Disposable {
  #handle: number | undefined;
  /** What was appended since the last change of the file: one write serves all of it. */
  #waiting: Uint8Array[] = [];
  /** The length of the file, and of what waits to be written. */
  #length: number;
  #failed = false;
  /** Called before each write. If it throws, the write has failed. */
  beforeWrite: () => void = () => {};
  /** The running {@link syncInBackground}, which needs the open file. */
  #syncing: Promise<void> | undefined;

  private constructor(
    readonly path: string,
    handle: number,
    length: number,
  ) {
    this.#handle = handle;
    this.#length = length;
  }

  /** Opens the file at `path`, and makes it if there is none. Throws `FILE`. */
  static open(path: string): AppendedFile {
    const { O_RDWR, O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
    return withFile(path, HINT, () => {
      settleReplacement(path);
      // Follows no symbolic link, and does not wait for the other end of a pipe.
      const handle = fs.openSync(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK, SECRET);
      try {
        const stats = fs.fstatSync(handle);
        if (!stats.isFile())
          throw new MpcError('FILE', `${displayPath(path)} is not a plain file`, {
            hint: 'move the file away',
          });
        checkClosed(path, stats);
        // Even if the file was there: its maker may have been killed before it synced the folder.
        syncFolder(dirname(path));
        return new AppendedFile(path, handle, stats.size);
      } catch (error) {
        fs.closeSync(handle);
        throw error;
      }
    });
  }

  get length(): number {
    return this.#length;
  }

  /** All lines. Call it once, before anything is appended. */
  *lines(maxBytes: number): Generator<Line> {
    try {
      yield* linesOf(bytesOf(this.#open()), maxBytes);
    } catch (error) {
      throw fileError(this.path, error, 'FILE', HINT);
    }
  }

  /** Appends `bytes`, which are in the file and durable after the next {@link sync}. */
  append(bytes: Uint8Array): void {
    this.#checkUsable();
    this.#waiting.push(bytes);
    this.#length += bytes.length;
  }

  /** Writes what was appended, durably. Throws `FILE` when it fails, and then always: half of it may be in the file. */
  sync(): void {
    this.#checkUsable();
    if (this.#waiting.length > 0 || this.#syncing !== undefined) this.#change(fs.fdatasyncSync);
  }

  /**
   * Syncs what was appended so far while this process goes on. Writes nothing until `first` has resolved. Call it again only
   * when it has settled. Rejects as {@link sync} throws.
   */
  async syncInBackground(first?: Promise<void>): Promise<void> {
    const waiting = this.#waiting;
    const count = waiting.length;
    if (first !== undefined) await first;
    const handle = this.#checkUsable();
    // Another change has written and synced everything in the meantime.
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

  /** Keeps the first `length` bytes, durably. Throws like {@link sync}. */
  cut(length: number): void {
    this.#change((handle) => {
      fs.ftruncateSync(handle, length);
      this.#length = length;
      fs.fdatasyncSync(handle);
    });
  }

  /**
   * Gives the file the name `kept`, which must be free, and goes on in a new one with those `contents`. Whenever the process
   * dies, the next {@link open} finds the old file or the whole new one. Throws like {@link sync}.
   */
  replace(kept: string, contents: Uint8Array): void {
    this.#change((handle) => {
      fs.fdatasyncSync(handle);
      const next = nextOf(this.path);
      if (exists(kept)) throw new MpcError('FILE', `${displayPath(kept)} exists already`, { hint: HINT });
      putInPlace(next, contents, SECRET);
      fs.renameSync(this.path, kept);
      // The old name must be gone before the new file can take it, also after a power failure.
      syncFolder(dirname(this.path));
      fs.renameSync(next, this.path);
      this[Symbol.dispose]();
      const file = AppendedFile.open(this.path);
      this.#handle = file.#handle;
      this.#length = file.#length;
    });
  }

  /** Writes what waits, or its first `count` pieces, and makes a change. */
  #change(change: (handle: number) => void, count = this.#waiting.length): void {
    const handle = this.#checkUsable();
    this.#failed = true;
    withFile(this.path, HINT, () => {
      const bytes = Buffer.concat(this.#waiting.slice(0, count));
      this.#checkUntouched(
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

  /** The open file. Throws when it is closed, or has failed. */
  #checkUsable(): number {
    if (this.#failed) throw this.#refusal('could not be written before');
    return this.#open();
  }

  /** What is appended to a file that has lost its name is lost, and the lines of two writers would be mixed. */
  #checkUntouched(handle: number, length: number): void {
    const { ino, dev, size } = fs.fstatSync(handle);
    const named = fs.lstatSync(this.path, { throwIfNoEntry: false });
    if (named === undefined) throw this.#refusal('was removed or renamed while it was in use');
    if (named.ino !== ino || named.dev !== dev) throw this.#refusal('was replaced while it was in use');
    if (size !== length) throw this.#refusal('was changed by another process');
  }

  #refusal(reason: string): MpcError {
    return new MpcError('FILE', `${displayPath(this.path)} ${reason}`, {
      hint: 'put the file back if it was moved, check that no other process changes it and that the disk has space, and start again',
    });
  }

  #open(): number {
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
