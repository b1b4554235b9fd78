/** Lets asynchronous code wait until a condition on shared state is true, or for a free place. */
import { whenAborted } from './abort-signal.js';

export class Condition {
  readonly #waiting = new Set<() => void>();

  /**
   * Resolves when `isTrue` returns true. Calls it now and after each {@link changed}. Rejects with the signal's reason.
   * To wait for a free resource and take it, take it inside `isTrue`: after that, another waiter may already have it.
   */
  async until(isTrue: () => boolean, signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      if (isTrue()) return;
      await this.#change(signal);
    }
  }

  /** Resolves at the next {@link changed}. This takes little memory, for waits of which there may be thousands. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        resolve();
      };
      this.#waiting.add(wake);
    });
  }

  /** Makes all waiters check their condition again. */
  changed(): void {
    for (const wake of [...this.#waiting]) wake();
  }

  #change(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (settle: () => void): void => {
        this.#waiting.delete(wake);
        stopListening();
        settle();
      };
      const wake = (): void => done(resolve);
      const stopListening = whenAborted(signal, (reason) => done(() => reject(reason)));
      this.#waiting.add(wake);
    });
  }
}

/** Lets at most so many users in at a time. The rest wait, the longest waiting first. */
export class Semaphore {
  #places: number;
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(places: number) {
    this.#places = places;
    this.#free = places;
  }

  /** Whether nobody has a place, or waits for one. */
  get isUnused(): boolean {
    return this.#free === this.#places;
  }

  /** From now on there are so many places. Whoever has one keeps it. */
  resize(places: number): void {
    this.#free += places - this.#places;
    this.#places = places;
    this.#letIn();
  }

  /** A place until it is disposed. Rejects with the signal's reason. */
  async enter(signal: AbortSignal): Promise<Disposable> {
    signal.throwIfAborted();
    if (this.#free > 0) this.#free -= 1;
    else await this.#wait(signal);
    let isIn = true;
    return {
      [Symbol.dispose]: () => {
        if (isIn) this.#leave();
        isIn = false;
      },
    };
  }

  #wait(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const enter = (): void => {
        stopListening();
        resolve();
      };
      const stopListening = whenAborted(signal, (reason) => {
        this.#waiting.delete(enter);
        reject(reason);
      });
      this.#waiting.add(enter);
    });
  }

  #leave(): void {
    this.#free += 1;
    this.#letIn();
  }

  /** Wakes nobody who finds no place: thousands may wait. */
  #letIn(): void {
    for (const next of this.#waiting) {
      if (this.#free <= 0) return;
      this.#free -= 1;
      this.#waiting.delete(next);
      next();
    }
  }
}
