/**
 * Reads large text files in blocks, from either end, while another process may be appending to them. Can also
 * append lines, but never syncs them to the disk.
 */
import * as fs from 'node:fs';
import { MpcError } from '../../../core/errors.js';
import { displayPath, READ_HINT, SECRET, withFile } from './files.js';

const BLOCK_BYTES = 256 * 1024;
/** The maximum size of a block. A longer line is split across several blocks. */
export const MAX_BLOCK_BYTES = 4 * 1024 * 1024;
const LF = 10;
const CR = 13;

/** Opens a regular file, and throws `FILE` for anything else. Does not block if the path is a named pipe. */
function openPlain(path: string, flags: number): { readonly handle: number; readonly size: number } {
  const handle = fs.openSync(path, flags | fs.constants.O_NONBLOCK, SECRET);
  const stats = fs.fstatSync(handle);
  if (stats.isFile()) return { handle, size: stats.size };
  fs.closeSync(handle);
  throw new MpcError('FILE', `${displayPath(path)} is not a plain file`, { hint: 'move the file away' });
}

/**
 * Reads a file up to the size that it had when it was opened. A returned block is valid only until the next
 * read.
 */
export class BlockFile implements Disposable {
  readonly size: number;
  readonly #handle: number;
  #buffer = Buffer.alloc(0);

  /** Opens the file. The constructor and all methods throw `FILE` on failure. */
  constructor(readonly path: string) {
    const { handle, size } = withFile(path, READ_HINT, () => openPlain(path, fs.constants.O_RDONLY));
    this.#handle = handle;
    this.size = size;
  }

  read(start: number, length: number): Buffer {
    const wanted = Math.max(0, Math.min(length, this.size - start));
    if (this.#buffer.length < wanted) this.#buffer = Buffer.allocUnsafe(wanted);
    const read = withFile(this.path, READ_HINT, () =>
      fs.readSync(this.#handle, this.#buffer, 0, wanted, start),
    );
    return this.#buffer.subarray(0, read);
  }

  /** Yields blocks of complete lines, starting at offset `start`. Omits a last line that has no LF. */
  *forwards(start: number): Generator<Buffer> {
    for (let [at, length] = [start, BLOCK_BYTES]; at < this.size;) {
      const block = this.read(at, length);
      // End the block after its last LF. If it has no LF, `end` is 0, and the block is read again with twice
      // the length. But a block that already has the maximum size is yielded whole.
      const end = block.lastIndexOf(LF) + 1 || (block.length >= MAX_BLOCK_BYTES ? block.length : 0);
      if (end === 0 && block.length < length) return;
      if (end > 0) yield block.subarray(0, end);
      at += end;
      length = end > 0 ? BLOCK_BYTES : 2 * length;
    }
  }

  /**
   * Yields blocks of complete lines, starting with the last block. Converts each CR to LF. Also removes zero
   * bytes, for two reasons:
   *
   * - A power failure can leave zero bytes in a file.
   * - If an editor saved ASCII text as UTF-16, removing the zero bytes turns it back into ASCII.
   */
  *backwards(): Generator<Buffer> {
    for (let [end, length] = [this.size, BLOCK_BYTES]; end > 0;) {
      const start = Math.max(0, end - length);
      const block = this.read(start, end - start);
      for (let at = block.indexOf(CR); at >= 0; at = block.indexOf(CR, at)) block[at] = LF;
      const first = start === 0 ? 0 : block.subarray(0, -1).indexOf(LF) + 1;
      if (first === 0 && start > 0 && length < MAX_BLOCK_BYTES) {
        length *= 2;
        continue;
      }
      yield withoutZeros(block.subarray(first));
      [end, length] = [start + first, BLOCK_BYTES];
    }
  }

  [Symbol.dispose](): void {
    fs.closeSync(this.#handle);
  }
}

function withoutZeros(block: Buffer): Buffer {
  let length = block.indexOf(0);
  if (length < 0) return block;
  for (let at = length; at < block.length; at += 1) if (block[at] !== 0) block[length++] = block[at]!;
  return block.subarray(0, length);
}

/** Returns the size of the file at `path`, or 0 if it does not exist. Throws `FILE` on failure. */
export const sizeOf = (path: string): number =>
  withFile(path, READ_HINT, () => fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0);

/**
 * Appends `lines` to the file at `path`, and creates the file if necessary. If the file does not end with a
 * newline, adds one first. Returns the new size of the file. Throws `FILE` on failure.
 */
export const appendLines = (path: string, lines: string): number =>
  withFile(path, 'free up disk space, and check that this user may write there', () => {
    const { O_RDWR, O_APPEND, O_CREAT, O_NOFOLLOW } = fs.constants;
    const { handle, size } = openPlain(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW);
    try {
      const last = Buffer.of(LF);
      if (size > 0) fs.readSync(handle, last, 0, 1, size - 1);
      const bytes = Buffer.from(last[0] === LF ? lines : `\n${lines}`);
      fs.writeFileSync(handle, bytes);
      return size + bytes.length;
    } finally {
      fs.closeSync(handle);
    }
  });
