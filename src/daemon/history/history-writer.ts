/**
 * Writes the history of a daemon, a moment after the audit log on the disk has the ends of requests. Nothing waits for the
 * history, and nothing fails because of it: after a fault the writer begins again at the newest line in the files.
 */
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../core/clock.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { appendLines, sizeOf } from '../../storage/files/blocks.js';
import { makeFolder } from '../../storage/files/files.js';
import type { KeyNames } from '../../storage/history/ends.js';
import { checkedTextOf } from '../../storage/history/entry.js';
import { LogFollower, type NewLine } from '../../storage/history/from-logs.js';
import { historyFolder, monthFile, monthOf, newestLine } from '../../storage/history/months.js';

/** Records of so many milliseconds are read together. */
const GATHER_MILLIS = 100;
const RETRY_MILLIS = 60_000;
/** How long a daemon that stops goes on writing. The next start writes the rest. */
const CLOSING_MILLIS = 1_000;

export interface HistoryOptions {
  /** The state folder. */
  readonly folder: string;
  /** Resolves with the number of the last record that is on the disk. */
  readonly durable: () => Promise<number>;
  readonly nameOf: KeyNames;
  readonly clock: Clock;
  /** Told when the history cannot be written, once until it can again. */
  readonly failed: (error: MpcError) => void;
}

/** Where the writer stands. */
interface Place {
  readonly follower: LogFollower;
  /** The number of the last line. */
  n: number;
  /** The file that was written last, and its length. */
  last?: { readonly path: string; readonly size: number };
}

export class HistoryWriter {
  readonly #options: HistoryOptions;
  #place: Place | undefined;
  #timer: Disposable | undefined;
  #writing = Promise.resolve();
  #hasFailed = false;
  /** When a closed writer gives up. */
  #deadline = Number.POSITIVE_INFINITY;

  constructor(options: HistoryOptions) {
    this.#options = options;
    this.recorded();
  }

  /** The audit log has a new record. */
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
    // A line for a record that a crash takes back would tell of an end that never was.
    const last = await durable().catch(() => undefined);
    if (last === undefined || clock.millis() > this.#deadline) return;
    const written = this.#place?.last;
    // Somebody may have removed the file, or saved it anew.
    if (written !== undefined && sizeOf(written.path) !== written.size) this.#place = undefined;
    this.#place ??= this.#begin();
    for (const lines of this.#place.follower.read(last)) {
      this.#append(lines, this.#place);
      if (clock.millis() > this.#deadline) return;
      await setImmediate();
    }
    this.#hasFailed = false;
  }

  #begin(): Place {
    const { folder, nameOf } = this.#options;
    const newest = newestLine(folder, (error) => {
      throw error;
    });
    return { follower: new LogFollower(folder, newest, nameOf), n: newest?.n ?? 0 };
  }

  #append(lines: readonly NewLine[], place: Place): void {
    const { folder } = this.#options;
    for (let start = 0, end = 0; start < lines.length; start = end) {
      const month = monthOf(lines[start]!.time);
      let text = '';
      for (; lines[end]?.time.startsWith(month); end += 1) text += this.#textOf(lines[end]!, place);
      const path = monthFile(folder, month);
      if (path !== place.last?.path) makeFolder(historyFolder(folder));
      place.last = { path, size: appendLines(path, text) };
    }
  }

  /** An invalid line is reported and skipped, so that it does not block the later ones. */
  #textOf(line: NewLine, place: Place): string {
    const text = checkedTextOf({ ...line, n: place.n + 1 });
    if (text !== undefined) place.n += 1;
    else
      this.#options.failed(
        new MpcError(
          'BUG',
          `the history entry of the request ${'id' in line ? line.id : line.updateOf} is invalid`,
        ),
      );
    return text ?? '';
  }

  #fail(cause: unknown): void {
    if (!this.#hasFailed) this.#options.failed(asMpcError(cause));
    this.#hasFailed = true;
    this.#place = undefined;
    this.recorded();
  }
}
