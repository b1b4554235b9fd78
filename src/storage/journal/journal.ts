/**
 * The journal: what a daemon must know after a restart, beside its keys and its audit log. It has tables of values by key. The
 * values are sealed in files of the state folder (format.ts), and only their places are in memory (entries.ts).
 *
 * A change is seen at once, and is durable after the next sync. Changes reach the disk in their order. A journal that was never
 * changed has no file.
 */

import type { z } from 'zod';
import type { Clock } from '../../core/clock.js';
import { boundsOf } from '../../core/clock.js';
import { decodeOwn, encodeAs } from '../../core/codec.js';
import { asMpcError, invariant, type MpcError } from '../../core/errors.js';
import { isTransient } from '../files/files.js';
import type { GrowingFolder } from '../files/growing-folder.js';
import { compact } from './compaction.js';
import type { Entry } from './entries.js';
import { type DeriveKey, Seals } from './format.js';
import { JournalFiles } from './journal-files.js';
import { damaged } from './segment.js';

/** Values of one kind, by key. A value that has expired is gone. */
export interface Table<T> {
  /** Reads the disk. Throws `FILE` when the value is damaged. */
  get(key: string): T | undefined;
  /**
   * The same for a caller that cannot try later: a damaged value counts as missing. An I/O error must not look like that, so
   * after some tries it fails the journal, and is thrown.
   */
  getIfIntact(key: string): T | undefined;
  has(key: string): boolean;
  /** Keeps `value` until `keepUntil` (milliseconds since 1970), or for ever. Throws `FILE` when the journal has failed. */
  put(key: string, value: T, keepUntil?: Date | number): void;
  delete(key: string): void;
  /** All keys, in the order of their first puts. */
  keys(): string[];
}

export interface JournalOptions {
  readonly folder: GrowingFolder;
  readonly deriveKey: DeriveKey;
  readonly clock: Clock;
  /** Resolves when other work has had its turn. */
  readonly pause: () => Promise<void>;
  /** Told why a compaction has failed. The journal tries again later. */
  readonly warn: (error: MpcError) => void;
  /** After so many bytes the next file begins. */
  readonly fullBytes?: number;
}

const MAX_KEY_BYTES = 1024;
const MAX_VALUE_BYTES = 64 * 2 ** 20;
const READ_TRIES = 3;
const FULL_BYTES = 4 * 2 ** 20;

/** What is not needed any more leaves the disk within this time. */
export const COMPACTION_MILLIS = 3_600_000;
/** The first compaction comes sooner: a daemon may never run for an hour. */
const FIRST_COMPACTION_MILLIS = 60_000;
/** So does the next one, if the clock was too new to delete by. */
const UNSETTLED_MILLIS = 600_000;
/** So many full files are compacted at once: their many frames are slow to read at a start. */
const MAX_LOOSE_FILES = 4;

export class Journal implements Disposable {
  /** Called after each change, and when the journal has failed. The listener sees to a sync. */
  onChange: () => void = () => {};
  readonly #options: JournalOptions;
  readonly #files: JournalFiles;
  #timer: Disposable | undefined;
  #compacting: Promise<void> | undefined;
  /** The number of the last file when the last compaction began. */
  #compactedAt: number;

  private constructor(options: JournalOptions, files: JournalFiles) {
    this.#options = options;
    this.#files = files;
    this.#compactedAt = this.#lastFile;
    if (files.segments.length > 0) this.#plan(FIRST_COMPACTION_MILLIS);
  }

  /** Opens the journal in a state folder whose lock the caller holds. Throws `FILE` when a file is damaged, missing or newer. */
  static open(options: JournalOptions): Journal {
    const seals = new Seals(options.deriveKey);
    try {
      return new Journal(options, new JournalFiles(options.folder, seals, options.fullBytes ?? FULL_BYTES));
    } catch (error) {
      seals[Symbol.dispose]();
      options.folder.close?.();
      throw error;
    }
  }

  /** The table of that name. `schema` must be able to encode, and must read all that was ever put in the table. */
  table<S extends z.ZodType>(name: string, schema: S): Table<z.output<S>> {
    invariant(/^[\x20-\x7e]{1,64}$/.test(name), 'not a name for a table');
    const files = this.#files;
    const entries = files.entries.of(name);
    const now = (): number => boundsOf(this.#options.clock).earliest;
    const find = (key: string): Entry | undefined => {
      const entry = entries.get(key);
      return entry !== undefined && entry.until > now() ? entry : undefined;
    };
    const table: Table<z.output<S>> = {
      getIfIntact: (key) => this.#ifIntact(() => table.get(key)),
      has: (key) => find(key) !== undefined,
      get: (key) => {
        const entry = find(key);
        if (entry === undefined) return undefined;
        const parsed = schema.safeParse(decodeOwn(files.read(name, key, entry)));
        if (parsed.success) return parsed.data;
        throw damaged(
          files.folder,
          entry.segment.name,
          `has an entry of ${name} that this version cannot read`,
        );
      },
      put: (key, value, keepUntil = Number.POSITIVE_INFINITY) => {
        const [bytes, until] = [encodeAs(schema, value), Number(keepUntil)];
        // Half of a surrogate pair has no UTF-8.
        invariant(Buffer.byteLength(key) <= MAX_KEY_BYTES && !/\p{Cs}/u.test(key), 'not a key for a table');
        invariant(bytes.length <= MAX_VALUE_BYTES && !Number.isNaN(until), 'not a value for a table');
        this.#change(() => files.change(name, key, bytes, until, find(key)?.order));
      },
      delete: (key) => {
        if (entries.has(key)) this.#change(() => files.change(name, key, undefined, 0));
      },
      keys: () => {
        const [keys, time] = [[] as string[], now()];
        for (const [key, { until }] of entries) if (until > time) keys.push(key);
        return keys;
      },
    };
    return table;
  }

  #ifIntact<T>(read: () => T, tries = READ_TRIES): T | undefined {
    try {
      return read();
    } catch (error) {
      if (asMpcError(error).code !== 'FILE') throw error;
      if (!isTransient(error)) return undefined;
      if (tries > 1) return this.#ifIntact(read, tries - 1);
      this.#files.fail(error);
      this.onChange();
      throw error;
    }
  }

  /** Makes all changes durable. Throws `FILE` when it fails, and then always. */
  sync(): void {
    this.#files.sync();
  }

  /** The same while the daemon goes on, or `undefined` when no change waits. Call it again only when it has settled. */
  syncInBackground(): Promise<void> | undefined {
    return this.#files.syncInBackground();
  }

  /** Takes what is not needed any more off the disk, unless that is being done. The journal calls it by itself. Never rejects. */
  compact(): Promise<void> {
    this.#compacting ??= this.#compact();
    return this.#compacting;
  }

  async #compact(): Promise<void> {
    const { clock, pause, warn } = this.#options;
    const wasSettled = boundsOf(clock).settled > 0;
    const files = this.#files;
    try {
      await pause();
      this.#compactedAt = this.#lastFile;
      if (!files.isClosed) await compact(files, boundsOf(clock).settled, pause);
    } catch (error) {
      if (files.isClosed) return;
      warn(asMpcError(error));
      this.onChange();
    } finally {
      this.#compacting = undefined;
    }
    if (files.entries.mayExpire || files.segments.some(({ unneeded }) => unneeded > 0))
      this.#plan(wasSettled ? COMPACTION_MILLIS : UNSETTLED_MILLIS);
  }

  get #lastFile(): number {
    return this.#files.segments.at(-1)?.last ?? 0;
  }

  #change(change: () => void): void {
    try {
      change();
    } finally {
      if (!this.#files.isClosed) this.onChange();
    }
    if (this.#lastFile - this.#compactedAt >= MAX_LOOSE_FILES) void this.compact();
    else this.#plan(COMPACTION_MILLIS);
  }

  #plan(millis: number): void {
    if (this.#files.isClosed) return;
    this.#timer ??= this.#options.clock.after(millis, () => {
      this.#timer = undefined;
      void this.compact();
    });
  }

  /** Closes the journal and wipes its keys. Changes that were not synced are lost. */
  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
    this.#files[Symbol.dispose]();
    this.#files.seals[Symbol.dispose]();
  }
}
