/**
 * Names, finds and reads the files of the journal, the daemon's key-value store (journal.ts). A file consists
 * of "frames". Each frame holds the changes of one write (format.ts). A frame is "torn" if a crash
 * interrupted that write.
 *
 * There are two kinds of file:
 *
 * - `journal-N` is the Nth file to which changes were appended. The last file is always of this kind.
 * - `journal-A-B` is the result of a compaction, which merges files and drops obsolete values. It holds, in
 *   one frame, the values from files A to B that are still needed.
 *
 * The names alone therefore show whether a file is missing, and which files a compaction has replaced.
 */
import { join } from 'node:path';
import { MpcError } from '../../../core/errors.js';
import { displayPath, newerVersion } from '../files/files.js';
import type { GrowingFolder } from '../files/growing-folder.js';
import {
  bufferOf,
  type ChangeList,
  FILE_HEAD,
  FRAME_HEAD_BYTES,
  FRAME_MARK,
  frameHead,
  JOURNAL_VERSION,
  type JournalCipher,
} from './format.js';

const DAMAGE_HINT =
  'nothing was changed, and no key is affected: put the file back as it was; or stop the daemon and move ' +
  'all files journal-* to another folder: the daemon then forgets its durable requests, results, ' +
  'idempotency keys and kept messages';

/** The size of the read buffer. */
const WINDOW_BYTES = 64 * 1024;

/**
 * A run of zeros that indicates a torn write. A power failure can leave zeros in place of disk blocks that
 * were not written. An intact frame is mostly encrypted data, so in practice it never has this many zeros in
 * a row.
 */
const HOLE = new Uint8Array(12);

const padded = (number: number): string => String(number).padStart(8, '0');

export class Segment {
  readonly name: string;
  length = 0;
  /** The approximate number of bytes in the file that are no longer needed. */
  unneeded = 0;

  constructor(
    readonly first: number,
    readonly last: number,
    readonly isCompact: boolean,
  ) {
    this.name = isCompact ? `journal-${padded(first)}-${padded(last)}` : `journal-${padded(first)}`;
  }
}

export interface JournalFrame extends ChangeList {
  /** The offset of its first value in the file. */
  readonly values: number;
  readonly end: number;
}

export const damagedFileError = (folder: GrowingFolder, name: string, what = 'is damaged'): MpcError =>
  new MpcError('FILE', `${displayPath(join(folder.path, name))} ${what}`, { hint: DAMAGE_HINT });

/**
 * Returns the files in use, oldest first, and the files that a compaction has replaced. Throws `FILE` if a
 * file is missing.
 */
export function findSegments(folder: GrowingFolder): { used: Segment[]; replaced: Segment[] } {
  const all = folder.list().flatMap((name) => {
    const [, first, last] = /^journal-(\d+)(?:-(\d+))?$/.exec(name) ?? [];
    const segment = new Segment(Number(first), Number(last ?? first), last !== undefined);
    return first !== undefined && segment.name === name ? [segment] : [];
  });
  all.sort((a, b) => a.first - b.first || b.last - a.last || Number(b.isCompact) - Number(a.isCompact));
  const used: Segment[] = [];
  const replaced: Segment[] = [];
  let next = 1;
  const missingFileError = (): MpcError =>
    damagedFileError(folder, new Segment(next, next, false).name, 'is missing');
  for (const segment of all) {
    if (segment.last < next) replaced.push(segment);
    else if (segment.first !== next) throw missingFileError();
    else used.push(segment);
    next = Math.max(next, segment.last + 1);
  }
  if (used.at(-1)?.isCompact) throw missingFileError();
  return { used, replaced };
}

/** Reads the frames of one file. All methods throw `FILE` when the file is damaged. */
export class SegmentReader {
  readonly #folder: GrowingFolder;
  readonly #cipher: JournalCipher;
  readonly #name: string;
  readonly #length: number;
  #window: Uint8Array = new Uint8Array(0);
  #windowStart = 0;

  constructor(folder: GrowingFolder, cipher: JournalCipher, { name }: Segment) {
    this.#folder = folder;
    this.#cipher = cipher;
    this.#name = name;
    this.#length = folder.lengthOf(name);
  }

  /**
   * Yields all frames, without their values. With `mayBeTorn`, a torn last frame is skipped. Set it only for
   * the file to which changes are appended. Only the last frame can be torn, because a frame is written only
   * after all earlier frames are safely on disk.
   */
  *frames(mayBeTorn: boolean): Generator<JournalFrame> {
    this.#checkHead();
    let offset = FILE_HEAD.length;
    do {
      const frame = this.#frameAt(offset);
      const isLast = frame?.end === this.#length;
      if (frame === undefined || (mayBeTorn && isLast && !this.#hasValues(frame))) {
        // The first frame cannot be torn, because a file is created atomically together with that frame.
        if (mayBeTorn && offset > FILE_HEAD.length && this.#isTorn(offset)) return;
        throw damagedFileError(
          this.#folder,
          this.#name,
          `is damaged at byte ${offset}, or belongs to another folder`,
        );
      }
      yield frame;
      offset = frame.end;
    } while (offset < this.#length);
  }

  /** Returns `length` bytes starting at `offset`, or fewer if the file ends earlier. */
  bytes(offset: number, length: number): Uint8Array {
    const end = Math.min(offset + length, this.#length);
    if (offset < this.#windowStart || end > this.#windowStart + this.#window.length) {
      this.#window = this.#folder.read(this.#name, offset, Math.max(end - offset, WINDOW_BYTES));
      this.#windowStart = offset;
    }
    return this.#window.subarray(offset - this.#windowStart, end - this.#windowStart);
  }

  #checkHead(): void {
    const head = bufferOf(this.bytes(0, 32)).toString('latin1');
    const version = Number(/^ecdsa-mpc journal ([1-9]\d*)\n/.exec(head)?.[1]);
    if (version > JOURNAL_VERSION) throw newerVersion(join(this.#folder.path, this.#name));
    if (Number.isNaN(version)) throw damagedFileError(this.#folder, this.#name);
  }

  #frameAt(offset: number): JournalFrame | undefined {
    const head = frameHead(this.bytes(offset, FRAME_HEAD_BYTES));
    if (head === undefined || offset + head.length > this.#length) return undefined;
    const sealed = this.bytes(offset + FRAME_HEAD_BYTES, head.listEnd - FRAME_HEAD_BYTES);
    const list = this.#cipher.openList({ file: this.#name, offset }, head.length, sealed);
    return list && { ...list, values: offset + head.listEnd, end: offset + head.length };
  }

  #hasValues({ changes, values }: JournalFrame): boolean {
    let offset = values;
    return changes.every((change) => {
      const sealed = this.bytes(offset, change.length);
      offset += change.length;
      return change.length === 0 || this.#cipher.openValue(change, sealed) !== undefined;
    });
  }

  /** Whether the rest of the file, from `offset` on, looks like a single write that a crash interrupted. */
  #isTorn(offset: number): boolean {
    const rest = bufferOf(this.bytes(offset, this.#length - offset));
    // If another frame follows, the damage is not in the last write.
    for (let at = rest.indexOf(FRAME_MARK, 1); at >= 0; at = rest.indexOf(FRAME_MARK, at + 1))
      if (frameHead(rest.subarray(at)) !== undefined) return false;
    const length = frameHead(rest)?.length;
    if (length !== undefined && length !== rest.length) return length > rest.length;
    // A lost disk block may leave fewer zeros than {@link HOLE} has, if the write had only a few bytes in
    // that block. `hasShortHole` detects this case.
    return rest.length < FRAME_HEAD_BYTES || rest.includes(bufferOf(HOLE)) || hasShortHole(rest, offset);
  }
}

const BLOCK_BYTES = 512;

/**
 * Splits `rest` at the boundaries of disk blocks, and returns whether the first or the last piece is all
 * zeros. `rest` begins at `offset` in its file.
 */
function hasShortHole(rest: Uint8Array, offset: number): boolean {
  const inFirst = BLOCK_BYTES - (offset % BLOCK_BYTES);
  const inLast = (offset + rest.length) % BLOCK_BYTES || BLOCK_BYTES;
  return [rest.subarray(0, inFirst), rest.subarray(-inLast)].some((part) => part.every((byte) => byte === 0));
}
