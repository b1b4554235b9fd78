/**
 * Limits the lines that others can cause, so that nobody can fill a disk. Of each kind, some are written at once. Of the
 * others only the latest is, when the time is over, with their number.
 */

export interface ThrottleLimits {
  /** How many of a kind are written at once within `millis`. */
  readonly atOnce: number;
  readonly millis: number;
}

/** Some megabytes a day from a peer that does its worst. */
const DEFAULT_LIMITS: ThrottleLimits = { atOnce: 10, millis: 300_000 };

interface Kind<T> {
  written: number;
  /** The latest that was held back, and how many were. */
  latest?: T;
  held: number;
}

export class Throttle<T> {
  readonly #write: (item: T, count: number) => void;
  readonly #limits: ThrottleLimits;
  /** The kinds of which something was written lately. */
  readonly #kinds = new Map<string, Kind<T>>();

  /** `write` is given an item and how many it stands for, itself included. */
  constructor(write: (item: T, count: number) => void, limits = DEFAULT_LIMITS) {
    this.#write = write;
    this.#limits = limits;
  }

  /**
   * Writes `item` now, or holds it back. There must be a limited number of kinds. `full` is called if the item is the first
   * of its kind and time that is held back.
   */
  push(name: string, item: T, full?: () => void): void {
    const kind = this.#kinds.get(name) ?? this.#begin(name);
    if (kind.written < this.#limits.atOnce) {
      kind.written += 1;
      this.#write(item, 1);
    } else {
      kind.latest = item;
      kind.held += 1;
      if (kind.held === 1) full?.();
    }
  }

  #begin(name: string): Kind<T> {
    const kind: Kind<T> = { written: 0, held: 0 };
    this.#kinds.set(name, kind);
    setTimeout(() => this.#end(name, kind), this.#limits.millis).unref();
    return kind;
  }

  #end(name: string, { latest, held }: Kind<T>): void {
    this.#kinds.delete(name);
    if (latest === undefined) return;
    this.#begin(name).written = 1;
    this.#write(latest, held);
  }
}
