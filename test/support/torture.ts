/**
 * Many tests have two forms. The short form runs a fixed sample, and is for everyday use. The long form, or
 * torture run, is selected by TORTURE=1 in the environment (`make torture`). It also prints totals of what
 * the tests report with {@link count}.
 */
import type { TestContext } from 'node:test';

export const TORTURE = !['', '0'].includes(process.env.TORTURE ?? '');

/** Returns `long` in a torture run, and `short` otherwise. */
export const either = <T>(short: T, long: T): T => (TORTURE ? long : short);

/** Reports how many cases of some kind a test has run. scripts/test.js adds up the reports of all tests. */
export function count(context: TestContext, what: string, number: number): void {
  context.diagnostic(`count: ${what} ${number}`);
}

/**
 * Reproducible random choices. The seed is TEST_SEED if that is set. Otherwise it is fixed, except in a
 * torture run, where it is random.
 */
export class Chance {
  readonly seed: number;
  #state: number;

  constructor(context: TestContext) {
    this.seed = Number(process.env.TEST_SEED ?? either(1, Math.floor(Math.random() * 2 ** 32)));
    this.#state = this.seed;
    context.diagnostic(`TEST_SEED=${this.seed}`);
  }

  /** Returns an integer that is at least `least` and less than `bound`. */
  between(least: number, bound: number): number {
    return least + Math.floor(this.#next() * (bound - least));
  }

  pick<T>(list: readonly T[]): T {
    return list[this.between(0, list.length)] as T;
  }

  /** Returns a shuffled copy of `list`. */
  shuffle<T>(list: readonly T[]): T[] {
    const left = [...list];
    return list.map(() => left.splice(this.between(0, left.length), 1)[0] as T);
  }

  /** SplitMix with 32 bits of state. */
  #next(): number {
    this.#state = (this.#state + 0x9e3779b9) | 0;
    let x = this.#state;
    x = Math.imul(x ^ (x >>> 16), 0x21f0aaad);
    x = Math.imul(x ^ (x >>> 15), 0x735a2d97);
    return ((x ^ (x >>> 15)) >>> 0) / 2 ** 32;
  }
}
