/**
 * Writes the history files: one file for each month, with one line for each request that has ended. The lines
 * are derived from the audit log. A request is added shortly after the audit record of its final state has
 * reached the disk. No operation waits for the history or fails because of it. After an error, the writer
 * resumes from the newest line in the files.
 *
 * This folder holds what a daemon remembers about past requests in addition to the audit log.
 */
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../core/clock.js';
import { asMpcError, MpcError } from '../../../core/errors.js';
import { appendLines, sizeOf } from '../../storage/files/blocks.js';
import { makeFolder } from '../../storage/files/files.js';
import { checkedTextOf } from '../../storage/history/entry.js';
import { LogFollower, type NewHistoryLine } from '../../storage/history/from-logs.js';
import type { KeyNames } from '../../storage/history/line-builder.js';
import { historyFolder, monthFile, monthOf, newestLine } from '../../storage/history/months.js';

/** How long the writer waits after a new audit record, so that it can process several records at once. */
const GATHER_MILLIS = 100;
const RETRY_MILLIS = 60_000;
/** How long a stopping daemon continues to write the history. The rest is written after the next start. */
const CLOSING_MILLIS = 1_000;

export interface HistoryOptions {
  /** The state folder. */
  readonly folder: string;
  /** Syncs the audit log, and resolves with the number of the last record that is on disk. */
  readonly durable: () => Promise<number>;
  readonly nameOf: KeyNames;
  readonly clock: Clock;
  /**
   * Called when the history cannot be written, or when an invalid line is skipped. If several writes fail in
   * a row, only the first failure is reported.
   */
  readonly failed: (error: MpcError) => void;
}

interface HistoryPosition {
  readonly follower: LogFollower;
  /** The number of the last history line. */
  n: number;
  /** The file that was written last, and its length. */
  last?: { readonly path: string; readonly size: number };
}

export class HistoryWriter {
  readonly #options: HistoryOptions;
  #position: HistoryPosition | undefined;
  #timer: Disposable | undefined;
  #writing = Promise.resolve();
  #hasFailed = false;
  /** The time at which the writer stops writing. Infinite until {@link close} is called. */
  #deadline = Number.POSITIVE_INFINITY;

  constructor(options: HistoryOptions) {
    this.#options = options;
    this.recorded();
  }

  /** Schedules a write, because the audit log has a new record. */
  recorded(): void {
    if (this.#timer !== undefined || this.#deadline < Number.POSITIVE_INFINITY) return;
    this.#timer = this.#options.clock.after(this.#hasFailed ? RETRY_MILLIS : GATHER_MILLIS, () => {
      this.#timer = undefined;
      void this.write();
    });
  }

  /** Writes the lines of all requests that have ended so far. Never rejects. */
  write(): Promise<void> {
    this.#writing = this.#writing.then(() => this.#write()).catch((error) => this.#fail(error));
    return this.#writing;
  }

  async close(): Promise<void> {
    this.#deadline = this.#options.clock.millis() + CLOSING_MILLIS;
    this.#timer?.[Symbol.dispose]();
    await this.write();
  }

  async #write(): Promise<void> {
    const { durable, clock } = this.#options;
    // Process only records that are on disk. Otherwise a crash could lose a record, and the history would
    // show a result that the audit log does not have.
    const last = await durable().catch(() => undefined);
    if (last === undefined || clock.millis() > this.#deadline) return;
    const written = this.#position?.last;
    // If the file's size has changed since the last write, somebody has removed or rewritten the file. The
    // remembered position is then invalid.
    if (written !== undefined && sizeOf(written.path) !== written.size) this.#position = undefined;
    this.#position ??= this.#findPosition();
    for (const lines of this.#position.follower.read(last)) {
      this.#append(lines, this.#position);
      if (clock.millis() > this.#deadline) return;
      await setImmediate();
    }
    this.#hasFailed = false;
  }

  #findPosition(): HistoryPosition {
    const { folder, nameOf } = this.#options;
    const newest = newestLine(folder);
    return { follower: new LogFollower(folder, newest, nameOf), n: newest?.n ?? 0 };
  }

  #append(lines: readonly NewHistoryLine[], position: HistoryPosition): void {
    const { folder } = this.#options;
    for (let start = 0, end = 0; start < lines.length; start = end) {
      const month = monthOf(lines[start]!.time);
      let text = '';
      for (; lines[end]?.time.startsWith(month); end += 1) text += this.#textOf(lines[end]!, position);
      const path = monthFile(folder, month);
      if (path !== position.last?.path) makeFolder(historyFolder(folder));
      position.last = { path, size: appendLines(path, text) };
    }
  }

  /**
   * Returns the text of a history line. For an invalid line, reports the error and returns an empty string,
   * so that the later lines can still be written.
   */
  #textOf(line: NewHistoryLine, position: HistoryPosition): string {
    const text = checkedTextOf({ ...line, n: position.n + 1 });
    if (text !== undefined) position.n += 1;
    else
      this.#options.failed(
        new MpcError(
          'BUG',
          `the history entry of the request ${'id' in line ? line.id : 'updateOf' in line ? line.updateOf : line.request} is invalid`,
        ),
      );
    return text ?? '';
  }

  #fail(cause: unknown): void {
    if (!this.#hasFailed) this.#options.failed(asMpcError(cause));
    this.#hasFailed = true;
    this.#position = undefined;
    this.recorded();
  }
}
