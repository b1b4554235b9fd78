/**
 * What waits to be done together. A batch costs little more than one item. So the next one begins only when there is room for
 * it, and further items gather in the meantime.
 */

interface Waiting<R> {
  readonly resolve: (result: R | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class RequestQueue<T, R> {
  readonly #waiting = new Map<T, Waiting<R>>();
  readonly #next: (oldest: T) => Promise<void>;
  #isServed = false;

  /**
   * `next` gets the item that has waited longest, and calls {@link serve} when there is room for a batch. It rejects when there will
   * never be any.
   */
  constructor(next: (oldest: T) => Promise<void>) {
    this.#next = next;
  }

  /** Whether nothing waits, and no batch is to come. */
  get isUnused(): boolean {
    return this.#waiting.size === 0 && !this.#isServed;
  }

  /** The items that wait, the oldest first. */
  get waiting(): Iterable<T> {
    return this.#waiting.keys();
  }

  /** Resolves with the result of `item` once it has been taken and done, or with undefined if it has left before. */
  wait(item: T): Promise<R | undefined> {
    return new Promise((resolve, reject) => {
      this.#waiting.set(item, { resolve, reject });
      if (!this.#isServed) this.#serveAll().catch(() => {});
    });
  }

  /** Lets `item` go, unless it has been taken. */
  leave(item: T): void {
    this.#waiting.get(item)?.resolve(undefined);
    this.#waiting.delete(item);
  }

  /** Does those items that `choose` takes of all that wait, the oldest first. Each gets its result, or the common error. */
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
