/**
 * Tracks which of the peers' requests this party is decoding at the moment. Commands that show or decide on
 * requests first wait for the decoding to finish, so that they see the decoded messages.
 */
import type { Clock } from '../../../core/clock.js';

/**
 * The longest wait for pending decodes. Without this limit, a peer could send a request that is slow to
 * decode, and so keep the operator from seeing and rejecting that request.
 */
export const MAX_WAIT_MILLIS = 2000;

export class PendingDecodes {
  readonly #clock: Clock;
  readonly #running = new Set<Promise<void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#running.size === 0;
  }

  /** Registers a decode, which counts as pending until the result is disposed. */
  begin(): Disposable {
    let end = (): void => {};
    const running = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#running.add(running);
    return {
      [Symbol.dispose]: () => {
        this.#running.delete(running);
        end();
      },
    };
  }

  /** Resolves when the pending decodes have ended, or have taken too long. */
  ended(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(MAX_WAIT_MILLIS, resolve);
      void Promise.all(this.#running).then(() => {
        timer[Symbol.dispose]();
        resolve();
      });
    });
  }
}
