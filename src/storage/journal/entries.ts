/** What the journal keeps in memory: where the value of each key stands on the disk. */
import type { Change } from './format.js';
import type { Segment } from './segment.js';

/** About how many bytes a change takes beside its value. */
const LISTED_BYTES = 100;

/** The last put of a key. */
export interface Entry extends Pick<Change, 'serial' | 'order' | 'until' | 'length'> {
  segment: Segment;
  /** The offset of the sealed value in its file; the value itself until it is written. */
  at: number | Uint8Array;
}

export class Entries {
  readonly #tables = new Map<string, Map<string, Entry>>();
  /** No entry expires before this time. */
  #firstExpiry = Number.POSITIVE_INFINITY;

  /** Whether an entry may expire at some time. */
  get mayExpire(): boolean {
    return this.#firstExpiry !== Number.POSITIVE_INFINITY;
  }

  /** The entries of a table, expired ones included, in the order of their first puts. */
  of(table: string): Map<string, Entry> {
    let entries = this.#tables.get(table);
    if (entries === undefined) {
      entries = new Map();
      this.#tables.set(table, entries);
    }
    return entries;
  }

  /** Takes in a change that stands in `segment`. Returns the entry of a put. */
  take(change: Change, segment: Segment, at: Entry['at']): Entry | undefined {
    const { table, key, serial, order, until, length } = change;
    const entries = this.of(table);
    const before = entries.get(key);
    if (before !== undefined) {
      before.segment.unneeded += before.length + LISTED_BYTES;
      if (length === 0 || before.order !== order) entries.delete(key);
    }
    if (length === 0) {
      segment.unneeded += LISTED_BYTES;
      return undefined;
    }
    const entry: Entry = { serial, order, until, length, segment, at };
    entries.set(key, entry);
    this.#firstExpiry = Math.min(this.#firstExpiry, until);
    return entry;
  }

  /** Restores the order of first puts after all files were read: a compaction drops a first put that was overwritten. */
  sort(): void {
    for (const [table, entries] of this.#tables)
      if (!isInOrder(entries.values()))
        this.#tables.set(table, new Map([...entries].sort(([, a], [, b]) => a.order - b.order)));
  }

  /** Forgets the entries that have expired at `now`. Yields after each entry that it has looked at. */
  *expire(now: number): Generator<void> {
    if (now < this.#firstExpiry) return;
    this.#firstExpiry = Number.POSITIVE_INFINITY;
    for (const entries of this.#tables.values())
      for (const [key, { until, segment, length }] of entries) {
        if (until > now) this.#firstExpiry = Math.min(this.#firstExpiry, until);
        else {
          segment.unneeded += length + LISTED_BYTES;
          entries.delete(key);
        }
        yield;
      }
  }
}

function isInOrder(entries: Iterable<Entry>): boolean {
  let last = -1;
  for (const { order } of entries) {
    if (order < last) return false;
    last = order;
  }
  return true;
}
