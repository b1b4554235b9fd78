/**
 * Manages the open files of the journal, the daemon's key-value store (journal.ts). Changes are queued in
 * memory. Each sync appends the queued changes as one "frame": an encrypted list of the changes, followed by
 * their encrypted values (format.ts).
 *
 * A crash can leave the last frame incomplete ("torn"). Such a frame is discarded as a whole. After a
 * failure, nothing more is written until the files are opened again.
 */
import { equalBytes } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { OlderFormatError } from '../files/folder-version.js';
import type { GrowingFile, GrowingFolder, StagedFile } from '../files/growing-folder.js';
import { type JournalEntry, JournalIndex } from './entries.js';
import { FILE_HEAD, type JournalChange, type JournalCipher } from './format.js';
import { damagedFileError, findSegments, Segment, SegmentReader } from './segment.js';

/** A change that is not written yet. */
interface QueuedChange {
  readonly change: JournalChange;
  readonly sealed: Uint8Array;
  readonly entry: JournalEntry | undefined;
}

const NO_VALUE = new Uint8Array(0);

export class JournalFiles implements Disposable {
  readonly entries = new JournalIndex();
  /** All files, oldest first. Changes are appended to the last one. */
  #segments: Segment[] = [];
  /** The last file, open for appending. Undefined until the journal's first change. */
  #file: GrowingFile | undefined;
  #format: 'current' | 'outdated' | 'upgrading' = 'current';
  #waiting: QueuedChange[] = [];
  #nextSerial = 0;
  #failure: unknown;
  #isClosed = false;

  /**
   * Builds the index from all files, and cleans up after a crash. If a file is damaged, throws `FILE` and
   * changes nothing.
   */
  constructor(
    readonly folder: GrowingFolder,
    readonly seals: JournalCipher,
    readonly fullBytes: number,
  ) {
    const { used, replaced } = findSegments(folder);
    for (const [index, segment] of used.entries()) this.#read(segment, index === used.length - 1);
    this.entries.sort();
    const last = used.at(-1);
    if (last === undefined) return;
    if (!equalBytes(folder.read(last.name, 0, FILE_HEAD.length), FILE_HEAD)) this.#format = 'outdated';
    const file = folder.open(last.name);
    try {
      // Remove a torn frame, if there is one. `cut` also syncs the file, which matters if a killed process
      // wrote data but did not sync it.
      file.cut(last.length);
      for (const { name } of replaced) folder.remove(name);
    } catch (error) {
      file[Symbol.dispose]();
      throw error;
    }
    this.#file = file;
  }

  #read(segment: Segment, isLast: boolean): void {
    const before = this.#segments.at(-1);
    for (const frame of new SegmentReader(this.folder, this.seals, segment).frames(isLast)) {
      const isFirst = segment.length === 0;
      if (isFirst && !segment.isCompact && before?.isCompact === false && before.length !== frame.follows)
        throw damagedFileError(this.folder, before.name, 'has lost its end');
      let at = frame.values;
      for (const change of frame.changes) {
        this.entries.take(change, segment, at);
        at += change.length;
      }
      this.#nextSerial = Math.max(this.#nextSerial, frame.nextSerial);
      segment.length = frame.end;
    }
    this.#segments.push(segment);
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  /** The version in the header of the last file applies to the values in all files. */
  get format(): 'current' | 'outdated' | 'upgrading' {
    return this.#format;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Reads and decrypts the value of an entry. Throws `FILE` if it is damaged. */
  read(table: string, key: string, { serial, segment, at, length }: JournalEntry): Uint8Array {
    invariant(!this.#isClosed, 'a closed journal was used');
    const sealed = typeof at === 'number' ? this.folder.read(segment.name, at, length) : at;
    const value = this.seals.openValue({ table, key, serial }, sealed);
    if (value === undefined) throw damagedFileError(this.folder, segment.name, `is damaged at byte ${at}`);
    return value;
  }

  /**
   * Applies a change in memory, and queues it for the next sync. An undefined `value` deletes the key.
   * `until` is the expiry time. To overwrite a key, pass the `order` of its entry, so that the key keeps its
   * position in the table.
   */
  change(table: string, key: string, value: Uint8Array | undefined, until: number, order?: number): void {
    this.#guarded(() => {
      if (this.#format === 'upgrading') return;
      if (this.#format === 'outdated' || this.#file === undefined || this.#file.length >= this.fullBytes)
        this.beginNext();
    });
    const serial = this.#nextSerial++;
    const sealed = value === undefined ? NO_VALUE : this.seals.sealValue({ table, key, serial }, value);
    const change: JournalChange = {
      table,
      key,
      serial,
      order: order ?? serial,
      until,
      length: sealed.length,
    };
    this.#waiting.push({ change, sealed, entry: this.entries.take(change, this.#segments.at(-1)!, sealed) });
  }

  /** Makes all changes durable. Throws `FILE` on failure, and all later calls then throw too. */
  sync(): void {
    invariant(this.#format !== 'upgrading', 'a journal was synced during its upgrade');
    this.#guarded(() => {
      // A background sync may still be running. Make its frame durable before appending another one, so that
      // a crash can tear only the last frame.
      this.#file?.sync();
      if (this.#waiting.length > 0) this.#append().sync();
    });
  }

  /**
   * Like {@link sync}, but does not block the process. Returns undefined if no change is queued. Do not call
   * it again until the returned promise has settled.
   */
  syncInBackground(): Promise<void> | undefined {
    return this.#guarded(() => {
      if (this.#waiting.length === 0) return undefined;
      return this.#append()
        .syncInBackground()
        .catch((error: unknown) => {
          this.#failure ??= error;
          throw error;
        });
    });
  }

  /**
   * Makes all changes durable, and begins a new file for the next ones. Throws like {@link sync}, and if the
   * journal is outdated: the new file's header would declare the old values to be converted.
   */
  beginNext(): void {
    if (this.#format === 'outdated')
      throw new OlderFormatError(this.folder.path, this.#segments.at(-1)!.name);
    this.sync();
    this.#createNext(() => {});
  }

  /** Stores the changes that `convert` makes in a new file of the current version. Throws like {@link sync}. */
  upgrade(convert: () => void): void {
    invariant(this.#format === 'outdated', 'a current journal was upgraded');
    this.#format = 'upgrading';
    try {
      this.#createNext(convert);
    } finally {
      this.#format = this.#failure === undefined ? 'current' : 'outdated';
    }
  }

  /** Creates the next file atomically. Its first frame holds the changes that `fill` makes. */
  #createNext(fill: () => void): void {
    this.#guarded(() => {
      const before = this.#segments.at(-1);
      const number = (before?.last ?? 0) + 1;
      const segment = new Segment(number, number, false);
      this.#segments.push(segment);
      fill();
      const frame = this.#queuedFrame(FILE_HEAD.length, before?.length ?? 0);
      this.folder.create(segment.name, Buffer.concat([FILE_HEAD, frame]));
      const file = this.folder.open(segment.name);
      this.#file?.[Symbol.dispose]();
      this.#file = file;
      this.#markWritten(file);
    });
  }

  /**
   * Replaces the files of `group` with the new file `compact`, which holds only the values that are still
   * needed (see compaction.ts). The callback `placed` must point the index entries at the new file. Throws
   * like {@link sync}.
   */
  replace(group: readonly Segment[], compact: Segment, staged: StagedFile, placed: () => void): void {
    // Sync first. The new file omits values that were overwritten, but their replacements may still be in the
    // queue. Without the sync, a crash could lose both the old value and the new one.
    this.sync();
    this.#guarded(() => {
      staged.place();
      placed();
      this.#segments = this.#segments.toSpliced(this.#segments.indexOf(group[0]!), group.length, compact);
      for (const { name } of group) if (name !== compact.name) this.folder.remove(name);
    });
  }

  /** Appends the queued changes as one frame. Returns the file, which the caller must sync at once. */
  #append(): GrowingFile {
    const file = this.#file!;
    file.append(this.#queuedFrame(file.length, 0));
    this.#markWritten(file);
    return file;
  }

  /** Seals the queued changes as the frame at `offset` of the last file. */
  #queuedFrame(offset: number, follows: number): Uint8Array {
    const changes = this.#waiting.map(({ change }) => change);
    const values = this.#waiting.map(({ sealed }) => sealed);
    const list = { follows, nextSerial: this.#nextSerial, changes };
    return this.seals.sealFrame({ file: this.#segments.at(-1)!.name, offset }, list, values);
  }

  /** Points the entries of the queued changes at the end of `file`, and empties the queue. */
  #markWritten(file: GrowingFile): void {
    this.#segments.at(-1)!.length = file.length;
    let at = file.length;
    for (const { sealed, entry } of this.#waiting.toReversed()) {
      at -= sealed.length;
      if (entry !== undefined) entry.at = at;
    }
    this.#waiting = [];
  }

  /** Marks the journal as failed, so that all further changes throw `error`. */
  fail(error: unknown): void {
    this.#failure ??= error;
  }

  #guarded<T>(act: () => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    invariant(!this.#isClosed, 'a closed journal was used');
    try {
      return act();
    } catch (error) {
      this.#failure ??= error;
      throw error;
    }
  }

  /** Closes the files without syncing. Queued changes are lost, as if the process had been killed. */
  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.folder.close?.();
    this.#file?.[Symbol.dispose]();
  }
}
