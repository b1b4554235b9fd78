/**
 * A queue of items that are processed in groups. Processing a group costs little more than processing a
 * single item. So items accumulate in the queue until there is capacity for the next group, and are then
 * processed together.
 */

interface PendingResult<R> {
  readonly resolve: (result: R | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class RequestQueue<T, R> {
  readonly #waiting = new Map<T, PendingResult<R>>();
  readonly #next: (oldest: T) => Promise<void>;
  #isServed = false;

  /**
   * `next` is called repeatedly while items wait, with the oldest item. It must call {@link serve} as soon as
   * there is capacity for a group.
   *
   * If there will never be capacity, `next` must reject. The queue then ignores the error, and stops calling
   * `next` until another item is added. The waiting items stay in the queue, and their promises stay pending.
   */
  constructor(next: (oldest: T) => Promise<void>) {
    this.#next = next;
  }

  /** Whether no item is waiting and no group is being started. */
  get isUnused(): boolean {
    return this.#waiting.size === 0 && !this.#isServed;
  }

  /** The waiting items, oldest first. */
  get waiting(): Iterable<T> {
    return this.#waiting.keys();
  }

  /**
   * Adds `item` to the queue, and resolves with its result once it has been processed. Resolves with
   * undefined if the item is removed with {@link leave} first.
   */
  wait(item: T): Promise<R | undefined> {
    return new Promise((resolve, reject) => {
      this.#waiting.set(item, { resolve, reject });
      if (!this.#isServed) this.#serveAll().catch(() => {});
    });
  }

  /** Removes `item` from the queue, unless it is already being processed. */
  leave(item: T): void {
    this.#waiting.get(item)?.resolve(undefined);
    this.#waiting.delete(item);
  }

  /**
   * Processes one group. `choose` receives the waiting items, oldest first, and selects the group. `act`
   * processes the group, and returns one result for each item. If `act` throws, all items of the group get
   * that error.
   */
  async serve(
    choose: (waiting: readonly T[]) => readonly T[],
    act: (items: readonly T[]) => Promise<readonly R[]>,
  ): Promise<void> {
    if (this.#waiting.size === 0) return;
    const items = choose([...this.#waiting.keys()]);
    const waiting = items.map((item) => this.#waiting.get(item)!);
    for (const item of items) this.#waiting.delete(item);
    try {
      const results = await act(items);
      for (const [i, { resolve }] of waiting.entries()) resolve(results[i]);
    } catch (error) {
      for (const { reject } of waiting) reject(error);
    }
  }

  async #serveAll(): Promise<void> {
    this.#isServed = true;
    try {
      while (this.#waiting.size > 0) await this.#next(this.#waiting.keys().next().value!);
    } finally {
      this.#isServed = false;
    }
  }
}
