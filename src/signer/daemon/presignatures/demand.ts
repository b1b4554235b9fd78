/**
 * Computes the size of one presignature pool, which is the stock of ready presignatures for one key and
 * quorum. The pool grows with the number of signatures in the last few seconds, and shrinks when demand
 * falls. This applies only if the settings give no fixed size.
 */

/** The size of a pool that is new or idle. */
export const MIN_POOL_SIZE = 4;

/**
 * The maximum size of a pool, with oblivious transfer (`ot`) and with Paillier encryption. The limit is lower
 * with Paillier, because an unused presignature then wastes much more work.
 */
export const MAX_POOL_SIZE = { ot: 128, paillier: 16 } as const;

/** How far all pools together may grow beyond their minimum sizes. */
export const MAX_EXTRA_PRESIGNATURES = 512;

/**
 * Signatures are counted in time windows of this length. A pool grows until it is large enough for the
 * signatures of one window.
 */
const WINDOW_MILLIS = 10_000;

/**
 * A pool is halved when it has been too large for this long. It is too large while the signatures of one
 * window would use at most half of it.
 */
export const SHRINK_MILLIS = 60_000;

/**
 * The demand on one pool, and the size that follows from it. All times are milliseconds of the monotonic
 * clock.
 */
export class PoolDemand {
  #size = MIN_POOL_SIZE;
  #count = 0;
  #countedSince = Number.NEGATIVE_INFINITY;
  /** The last time at which demand exceeded half of the pool, or at which the pool shrank. */
  #neededAt = 0;

  get size(): number {
    return this.#size;
  }

  /** Records that `count` signatures have started. The pool may grow up to the size `maxSize`. */
  add(count: number, now: number, maxSize: number): void {
    if (now - this.#countedSince >= WINDOW_MILLIS) {
      this.#countedSince = now;
      this.#count = 0;
    }
    this.#count += count;
    while (this.#size < this.#count && 2 * this.#size <= maxSize) this.#size *= 2;
    if (2 * this.#count > this.#size) this.#neededAt = now;
  }

  shrink(now: number): void {
    while (this.#size > MIN_POOL_SIZE && now - this.#neededAt >= SHRINK_MILLIS) {
      this.#size /= 2;
      this.#neededAt += SHRINK_MILLIS;
    }
  }
}
