import { Semaphore } from '../../core/condition.js';

/**
 * Lets the operations that lack the same pairwise setup begin one after the other. The first one creates the
 * setup, and the others then find it stored.
 *
 * Only one participant of a quorum may make its operations wait. If two did, they could choose different
 * orders, and would wait for each other for ever.
 */
export class SetupTurns {
  /** The turns that an operation holds or waits for, by the name of the key and quorum. */
  readonly #turns = new Map<string, Semaphore>();

  /**
   * Waits until no other operation is creating the setup `name`. If the setup is still missing then, returns
   * the turn to create it, which the caller must dispose of.
   */
  async take(name: string, isStored: () => boolean, signal: AbortSignal): Promise<Disposable | undefined> {
    signal.throwIfAborted();
    // A setup is stored before the peers have confirmed it, so wait for a running operation in any case.
    if (!this.#turns.has(name) && isStored()) return undefined;
    const semaphore = this.#turns.get(name) ?? new Semaphore(1);
    this.#turns.set(name, semaphore);
    const slot = await semaphore.enter(signal);
    const turn = {
      [Symbol.dispose]: (): void => {
        slot[Symbol.dispose]();
        if (semaphore.isUnused) this.#turns.delete(name);
      },
    };
    let isMissing = false;
    try {
      isMissing = !isStored();
      return isMissing ? turn : undefined;
    } finally {
      if (!isMissing) turn[Symbol.dispose]();
    }
  }
}
