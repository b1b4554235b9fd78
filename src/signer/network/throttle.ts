/**
 * Limits how many log lines peers and clients can cause, so that nobody can fill the disk. In each time
 * window, the first few lines of each category are written immediately. Further lines are held back. At the
 * end of the window, only the latest held line is written, together with the number of held lines.
 */

export interface ThrottleLimits {
  /** How many items of a category are written immediately within a window of `millis` milliseconds. */
  readonly atOnce: number;
  readonly millis: number;
}

/** With these limits, a malicious peer can cause at most a few megabytes of output a day. */
const DEFAULT_LIMITS: ThrottleLimits = { atOnce: 10, millis: 300_000 };

interface ThrottleWindow<T> {
  written: number;
  /** The latest item that was held back. */
  latest?: T;
  held: number;
}

export class Throttle<T> {
  readonly #write: (item: T, count: number) => void;
  readonly #limits: ThrottleLimits;
  /** The categories that have an open time window, by name. */
  readonly #windows = new Map<string, ThrottleWindow<T>>();

  /** `write` is called with an item and the number of items that it represents, including itself. */
  constructor(write: (item: T, count: number) => void, limits = DEFAULT_LIMITS) {
    this.#write = write;
    this.#limits = limits;
  }

  /**
   * Writes `item` now, or holds it back. `name` is the item's category. The caller must limit the number of
   * different categories, because each one uses memory. `onLimitReached` is called when the category first
   * exceeds its limit in a time window.
   */
  push(name: string, item: T, onLimitReached?: () => void): void {
    const timeWindow = this.#windows.get(name) ?? this.#begin(name);
    if (timeWindow.written < this.#limits.atOnce) {
      timeWindow.written += 1;
      this.#write(item, 1);
    } else {
      timeWindow.latest = item;
      timeWindow.held += 1;
      if (timeWindow.held === 1) onLimitReached?.();
    }
  }

  #begin(name: string): ThrottleWindow<T> {
    const timeWindow: ThrottleWindow<T> = { written: 0, held: 0 };
    this.#windows.set(name, timeWindow);
    setTimeout(() => this.#end(name, timeWindow), this.#limits.millis).unref();
    return timeWindow;
  }

  #end(name: string, { latest, held }: ThrottleWindow<T>): void {
    this.#windows.delete(name);
    if (latest === undefined) return;
    // The item that is written below counts as the first item of a new window.
    this.#begin(name).written = 1;
    this.#write(latest, held);
  }
}
