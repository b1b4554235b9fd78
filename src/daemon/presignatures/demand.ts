/** The size of one pool where the settings name none: the pool grows with the signatures of the last seconds, and shrinks without them. */

/** The size of a pool that is new or idle. */
export const LEAST_SIZE = 4;

/** The largest size, by multiplication. A presignature by Paillier is too dear to make many that may never be used. */
export const MOST_SIZE = { ot: 128, paillier: 16 } as const;

/** All pools together have at most so many presignatures beyond their least sizes. */
export const MOST_EXTRA = 512;

/** A pool holds as many presignatures as were needed within this time. */
const WINDOW_MILLIS = 10_000;

/** A pool is halved each time that half of it has been enough for so long. */
export const SHRINK_MILLIS = 60_000;

/** Times are milliseconds of the clock. */
export class Demand {
  #size = LEAST_SIZE;
  #count = 0;
  #countedSince = Number.NEGATIVE_INFINITY;
  /** When half of the pool was last too little, or the pool has last shrunk. */
  #neededAt = 0;

  get size(): number {
    return this.#size;
  }

  /** So many signatures begin. The pool may grow up to `most`. */
  add(count: number, now: number, most: number): void {
    if (now - this.#countedSince >= WINDOW_MILLIS) {
      this.#countedSince = now;
      this.#count = 0;
    }
    this.#count += count;
    while (this.#size < this.#count && 2 * this.#size <= most) this.#size *= 2;
    if (2 * this.#count > this.#size) this.#neededAt = now;
  }

  shrink(now: number): void {
    while (this.#size > LEAST_SIZE && now - this.#neededAt >= SHRINK_MILLIS) {
      this.#size /= 2;
      this.#neededAt += SHRINK_MILLIS;
    }
  }
}
