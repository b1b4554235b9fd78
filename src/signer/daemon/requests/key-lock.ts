/**
 * A read-write lock for each key. Operations such as signing take the *shared* lock, and can run at the same
 * time. A refresh takes the *exclusive* lock, because it erases data that other operations use.
 *
 * Each party has its own lock, so a deadlock is possible: a refresh could have alice's lock and wait for
 * bob's, while a signing operation has bob's lock and waits for alice's. To prevent this, the refresh goes in
 * three steps:
 *
 * - It *reserves* the key at all participants. They then start no new operations on the key, but still take
 *   part in operations that others have started.
 * - Each participant reports when the operations that it had started are finished.
 * - When all have reported, the refresh takes the exclusive locks.
 *
 * A peer could block a key by reserving it and never finishing. So each peer has a *time budget* for each
 * key, which limits the total time of its reservations.
 */

import type { Clock } from '../../../core/clock.js';
import { Condition } from '../../../core/condition.js';
import type { PartyName } from '../../../core/errors.js';
import { BusyError } from '../busy-error.js';

/**
 * The reservation of a key for a request. It also stays in place while that request uses the key exclusively.
 */
export interface KeyReservation {
  readonly id: string;
  readonly from: PartyName;
  readonly since: Date;
}

/** The part of its time budget that a party had used (`millis`) at the time `at`. */
interface BudgetUsage {
  readonly millis: number;
  readonly at: number;
}

/**
 * The rate at which a party's time budget refills. With 1/20, the party gets back one second every 20
 * seconds.
 */
const BUDGET_REFILL_RATE = 1 / 20;

/**
 * If an operation succeeds, this much of its duration is not charged to the budget. Otherwise a peer would
 * run out of budget through legitimate use, such as creating hundreds of keys in a row.
 */
const UNCHARGED_MILLIS = 10_000;

export interface KeyLockOptions {
  readonly self: PartyName;
  readonly clock: Clock;
  /**
   * The size of a peer's time budget for one key, in milliseconds. The peer can reserve the key only if at
   * least half of this budget is left.
   */
  readonly maxMillis: number;
}

export class KeyLock {
  readonly #options: KeyLockOptions;
  #sharedCount = 0;
  /** How many of the operations that hold the shared lock were started by this party. */
  #ownSharedCount = 0;
  #reservation: (KeyReservation & { readonly began: number; readonly timer: Disposable }) | undefined;
  /**
   * True while an operation has the key exclusively. Also true while that operation still waits for the
   * shared operations to finish.
   */
  #isExclusive = false;
  readonly #spent = new Map<PartyName, BudgetUsage>();
  readonly #condition = new Condition();

  constructor(options: KeyLockOptions) {
    this.#options = options;
  }

  get reservation(): KeyReservation | undefined {
    return this.#reservation;
  }

  /** Takes the shared lock for an operation that this party starts. Waits until the key is not reserved. */
  async share(signal: AbortSignal): Promise<Disposable> {
    await this.#condition.until(() => {
      if (this.#reservation !== undefined || this.#isExclusive) return false;
      this.#ownSharedCount += 1;
      this.#sharedCount += 1;
      return true;
    }, signal);
    return this.#lockHandle(() => {
      this.#ownSharedCount -= 1;
      this.#sharedCount -= 1;
    });
  }

  /**
   * Takes the shared lock for an operation that a peer has started. Throws {@link BusyError} while the key is
   * locked exclusively.
   */
  join(): Disposable {
    if (this.#isExclusive) throw new BusyError('another operation needs the key alone');
    this.#sharedCount += 1;
    return this.#lockHandle(() => {
      this.#sharedCount -= 1;
    });
  }

  /** Resolves when the key is not reserved. */
  free(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#reservation === undefined && !this.#isExclusive, signal);
  }

  /**
   * Reserves the key for the request `id` of `from`. Resolves when all operations that this party has started
   * on the key have finished. Throws {@link BusyError} if the key is reserved for another request, or if
   * `from` has too little of its time budget left. If the budget runs out later, the reservation ends and
   * `expired` is called.
   */
  async reserve(
    id: string,
    from: PartyName,
    signal: AbortSignal,
    expired: () => void = () => {},
  ): Promise<void> {
    if (this.#reservation?.id !== id) {
      const { clock, maxMillis } = this.#options;
      if (this.#reservation !== undefined)
        throw new BusyError('another operation that needs exclusive use of the key comes first');
      const left = maxMillis - this.#spentBy(from);
      if (left < maxMillis / 2) throw new BusyError(`${from} has locked the key for too long`);
      const timer = clock.after(left, () => {
        this.release(id);
        expired();
      });
      this.#reservation = { id, from, since: clock.now(), began: clock.millis(), timer };
    }
    await this.#condition.until(() => this.#ownSharedCount === 0, signal);
  }

  /**
   * Returns how many milliseconds of its budget `party` has used, after subtracting what has been refilled.
   */
  #spentBy(party: PartyName): number {
    const { millis, at } = this.#spent.get(party) ?? { millis: 0, at: 0 };
    return Math.max(0, millis - (this.#options.clock.millis() - at) * BUDGET_REFILL_RATE);
  }

  /**
   * Takes the exclusive lock for the request that has reserved the key, as soon as no other operation uses
   * the key. Operations that peers begin during this wait are refused.
   *
   * The wait cannot deadlock. By this time, every participant of the request has reserved the key, and has
   * finished the operations that it had started on the key.
   */
  async exclusive(id: string, signal: AbortSignal): Promise<Disposable> {
    if (this.#reservation?.id !== id || this.#isExclusive)
      throw new BusyError('the key is not reserved for this operation');
    this.#isExclusive = true;
    const leaving = this.#lockHandle(() => {
      this.#isExclusive = false;
    });
    try {
      await this.#condition.until(() => this.#sharedCount === 0, signal);
      return leaving;
    } catch (error) {
      leaving[Symbol.dispose]();
      throw error;
    }
  }

  /**
   * Ends the reservation for the request `id`, if there is one. `isDone` is true if the request has
   * succeeded.
   */
  release(id: string, isDone = false): void {
    if (this.#reservation?.id !== id) return;
    const { from, began, timer } = this.#reservation;
    const { self, clock } = this.#options;
    timer[Symbol.dispose]();
    this.#reservation = undefined;
    const at = clock.millis();
    const used = Math.max(0, at - began - (isDone ? UNCHARGED_MILLIS : 0));
    // The budget protects against peers only, so this party's own requests are not charged.
    if (from !== self) this.#spent.set(from, { millis: this.#spentBy(from) + used, at });
    this.#condition.changed();
  }

  #lockHandle(leave: () => void): Disposable {
    return {
      [Symbol.dispose]: () => {
        leave();
        this.#condition.changed();
      },
    };
  }
}

/**
 * The locks of all keys, by key id. Operations that create a key have no key id yet, and all use one common
 * lock.
 */
export class KeyLocks {
  readonly #options: KeyLockOptions;
  readonly #locks = new Map<string, KeyLock>();

  constructor(options: KeyLockOptions) {
    this.#options = options;
  }

  of(key: string | undefined): KeyLock {
    return this.#locks.getOrInsertComputed(key ?? '', () => new KeyLock(this.#options));
  }

  /**
   * Returns the reservation of the key, or undefined if there is none or if it belongs to the request `id`.
   */
  takenBy(key: string | undefined, id: string): KeyReservation | undefined {
    const reservation = this.#locks.get(key ?? '')?.reservation;
    return reservation?.id === id ? undefined : reservation;
  }

  /** Returns all reservations. `key` is empty for an operation that creates a key. */
  list(): readonly (KeyReservation & { readonly key: string })[] {
    return [...this.#locks].flatMap(([key, { reservation }]) =>
      reservation === undefined ? [] : [{ key, ...reservation }],
    );
  }
}
