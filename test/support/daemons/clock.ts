/** A clock that advances only when the test tells it to. */
import type { Clock } from '#src/core/clock.js';

export class TestClock implements Clock {
  #millis = 0;
  readonly #start = Date.now();
  readonly #timers = new Set<{ readonly at: number; readonly act: () => void }>();

  now(): Date {
    return new Date(this.#start + this.#millis);
  }

  millis(): number {
    return this.#millis;
  }

  after(millis: number, act: () => void): Disposable {
    const timer = { at: this.#millis + millis, act };
    this.#timers.add(timer);
    return { [Symbol.dispose]: () => this.#timers.delete(timer) };
  }

  /** Advances the clock by `millis`, and runs the timers that are then due, the earliest first. */
  pass(millis: number): void {
    this.#millis += millis;
    const ended = [...this.#timers].filter(({ at }) => at <= this.#millis);
    for (const timer of ended.toSorted((a, b) => a.at - b.at)) if (this.#timers.delete(timer)) timer.act();
  }
}
