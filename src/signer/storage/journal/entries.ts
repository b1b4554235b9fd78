/**
 * The in-memory index of the journal, the daemon's key-value store (journal.ts). The index maps each key to
 * the position of its value on the disk. A "change" is either a "put", which stores a value under a key, or a
 * deletion.
 */
import type { JournalChange } from './format.js';
import type { Segment } from './segment.js';

/** The approximate size of a change on the disk, not counting its value. */
const CHANGE_OVERHEAD_BYTES = 100;

/** The index entry of a key. It describes the key's current value. */
export interface JournalEntry extends Pick<JournalChange, 'serial' | 'order' | 'until' | 'length'> {
  segment: Segment;
  /**
   * The offset of the encrypted value in its file. Until the value is written, this holds the encrypted value
   * itself.
   */
  at: number | Uint8Array;
}

export class JournalIndex {
  readonly #tables = new Map<string, Map<string, JournalEntry>>();
  /** No entry expires before this time. */
  #firstExpiry = Number.POSITIVE_INFINITY;

  get mayExpire(): boolean {
    return this.#firstExpiry !== Number.POSITIVE_INFINITY;
  }

  /** The entries of a table, including expired ones, in the order in which their keys were added. */
  of(table: string): Map<string, JournalEntry> {
    let entries = this.#tables.get(table);
    if (entries === undefined) {
      entries = new Map();
      this.#tables.set(table, entries);
    }
    return entries;
  }

  /**
   * Applies a change that is stored in `segment`. Returns the new entry for a put, and undefined for a
   * deletion.
   */
  take(change: JournalChange, segment: Segment, at: JournalEntry['at']): JournalEntry | undefined {
    const { table, key, serial, order, until, length } = change;
    const entries = this.of(table);
    const before = entries.get(key);
    if (before !== undefined) {
      before.segment.unneeded += before.length + CHANGE_OVERHEAD_BYTES;
      if (length === 0 || before.order !== order) entries.delete(key);
    }
    if (length === 0) {
      segment.unneeded += CHANGE_OVERHEAD_BYTES;
      return undefined;
    }
    const entry: JournalEntry = { serial, order, until, length, segment, at };
    entries.set(key, entry);
    this.#firstExpiry = Math.min(this.#firstExpiry, until);
    return entry;
  }

  /**
   * Sorts each table into the order in which its keys were added. Call it after all files have been read.
   *
   * The files may have the keys in another order. If a key was overwritten, compaction drops its first value.
   * The key then first appears at the position of its later value.
   */
  sort(): void {
    for (const [table, entries] of this.#tables)
      if (!isInOrder(entries.values()))
        this.#tables.set(table, new Map([...entries].sort(([, a], [, b]) => a.order - b.order)));
  }

  /**
   * Removes the entries that have expired at `now`. Yields after each examined entry, so that the caller can
   * pause.
   */
  *expire(now: number): Generator<void> {
    if (now < this.#firstExpiry) return;
    this.#firstExpiry = Number.POSITIVE_INFINITY;
    for (const entries of this.#tables.values())
      for (const [key, { until, segment, length }] of entries) {
        if (until > now) this.#firstExpiry = Math.min(this.#firstExpiry, until);
        else {
          segment.unneeded += length + CHANGE_OVERHEAD_BYTES;
          entries.delete(key);
        }
        yield;
      }
  }
}

function isInOrder(entries: Iterable<JournalEntry>): boolean {
  let last = -1;
  for (const { order } of entries) {
    if (order < last) return false;
    last = order;
  }
  return true;
}
