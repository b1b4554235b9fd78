/**
 * Secrets that are computed before they are needed, in memory only. Each is used once: a mask that is used
 * twice reveals the difference of the values that it hides.
 */
import type { Secret } from '../../../core/bytes.js';

/**
 * The maximum number of secrets that are kept, whatever count `fill` is called with. This limits the memory
 * of an idle process.
 */
export const MAX_PRECOMPUTED = 32;

export class Precomputed implements Disposable {
  readonly #secrets: Secret[] = [];
  /** The number of secrets that are being computed. */
  #pending = 0;
  #disposed = false;

  /** Removes the oldest secret and returns it. The caller disposes it. `undefined` when there is none. */
  take(): Secret | undefined {
    return this.#secrets.shift();
  }

  /** Makes secrets, one after another, until there are `count`. */
  async fill(count: number, make: () => Promise<Secret>): Promise<void> {
    const wanted = Math.min(count, MAX_PRECOMPUTED);
    while (!this.#disposed && this.#secrets.length + this.#pending < wanted) {
      this.#pending += 1;
      try {
        const secret = await make();
        if (this.#disposed) secret.dispose();
        else this.#secrets.push(secret);
      } finally {
        this.#pending -= 1;
      }
    }
  }

  [Symbol.dispose](): void {
    this.#disposed = true;
    for (const secret of this.#secrets.splice(0)) secret.dispose();
  }
}
