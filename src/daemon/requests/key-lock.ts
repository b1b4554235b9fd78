/**
 * Lets operations use a key side by side (shared), or one alone (exclusive). A refresh needs the key alone, since it
 * erases what other operations work with.
 *
 * Each party of a key has a lock for it. If each lock were taken by itself, a refresh could hold one party's lock and
 * wait for another's, which a signature holds while it waits for the first. So whoever needs the key alone first has
 * all participants reserve it. A party that has reserved the key starts nothing new on it, still takes part in what
 * others have started, and reports when its own operations are over. When all have reported, none waits for another.
 *
 * A peer that has a key reserved and does nothing, or begins and never goes on, would keep the key from everybody else.
 * So each peer has a limited time on each key, for all its requests together.
 */

import type { Clock } from '../../core/clock.js';
import { Condition } from '../../core/condition.js';
import { MpcError, type PartyName } from '../../core/errors.js';

/** The key or a daily limit is in use, or the verdict has changed. The request can be tried again later. */
export class BusyError extends MpcError {
  constructor(what: string, culprits: readonly PartyName[] = []) {
    super('DISAGREEMENT', what, { culprits, hint: 'ask again when the other operation has ended' });
  }
}

/** A key that is reserved for a request, or used by it alone. */
export interface Reservation {
  /** The id of the request. */
  readonly id: string;
  readonly from: PartyName;
  readonly since: Date;
}

/** What a party has used of its time on a key, and when that was counted. */
interface Spent {
  readonly millis: number;
  readonly at: number;
}

/** A party gets its time back at this share of the time that passes. */
const RECOVERY = 1 / 20;

/** So much time of an operation that has succeeded is free. Making hundreds of keys in a row is no attack. */
const FREE_MILLIS = 10_000;

export interface KeyLockOptions {
  readonly self: PartyName;
  readonly clock: Clock;
  /** How long a peer may keep others from a key. At least half of it must be left when it reserves the key. */
  readonly maxMillis: number;
}

export class KeyLock {
  readonly #options: KeyLockOptions;
  /** Operations side by side: all, and those that this party has started. */
  #sharing = 0;
  #started = 0;
  #reservation: (Reservation & { readonly began: number; readonly timer: Disposable }) | undefined;
  /** An operation has the key alone, or is next. */
  #isExclusive = false;
  readonly #spent = new Map<PartyName, Spent>();
  readonly #condition = new Condition();

  constructor(options: KeyLockOptions) {
    this.#options = options;
  }

  get reservation(): Reservation | undefined {
    return this.#reservation;
  }

  /** Lets an operation that this party starts share the key, as soon as the key is not reserved. */
  async share(signal: AbortSignal): Promise<Disposable> {
    await this.#condition.until(() => {
      if (this.#reservation !== undefined || this.#isExclusive) return false;
      this.#started += 1;
      this.#sharing += 1;
      return true;
    }, signal);
    return this.#leaving(() => {
      this.#started -= 1;
      this.#sharing -= 1;
    });
  }

  /** Lets an operation that a peer has started share the key. Throws {@link BusyError} while one has it alone. */
  join(): Disposable {
    if (this.#isExclusive) throw new BusyError('another operation needs the key alone');
    this.#sharing += 1;
    return this.#leaving(() => {
      this.#sharing -= 1;
    });
  }

  /** Resolves when the key is not reserved. */
  free(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#reservation === undefined && !this.#isExclusive, signal);
  }

  /**
   * Reserves the key for the request `id` of `from`. Resolves when all operations that this party has started on it are
   * over. Throws {@link BusyError} when it is reserved for another request, or `from` has used up its time on the key.
   * When its time is over later, the reservation ends and `expired` is called.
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
    await this.#condition.until(() => this.#started === 0, signal);
  }

  /** Milliseconds that count for `party` now. */
  #spentBy(party: PartyName): number {
    const { millis, at } = this.#spent.get(party) ?? { millis: 0, at: 0 };
    return Math.max(0, millis - (this.#options.clock.millis() - at) * RECOVERY);
  }

  /**
   * Gives the key to the request for which it is reserved, as soon as nothing else uses it. Operations that peers begin
   * in the meantime are refused. That blocks nobody: no participant of this request has an operation of its own running.
   */
  async exclusive(id: string, signal: AbortSignal): Promise<Disposable> {
    if (this.#reservation?.id !== id || this.#isExclusive)
      throw new BusyError('the key is not reserved for this operation');
    this.#isExclusive = true;
    const leaving = this.#leaving(() => {
      this.#isExclusive = false;
    });
    try {
      await this.#condition.until(() => this.#sharing === 0, signal);
      return leaving;
    } catch (error) {
      leaving[Symbol.dispose]();
      throw error;
    }
  }

  /** Ends the reservation for the request `id`, if there is one. `isDone`: the request has succeeded. */
  release(id: string, isDone = false): void {
    if (this.#reservation?.id !== id) return;
    const { from, began, timer } = this.#reservation;
    const { self, clock } = this.#options;
    timer[Symbol.dispose]();
    this.#reservation = undefined;
    const at = clock.millis();
    const used = Math.max(0, at - began - (isDone ? FREE_MILLIS : 0));
    // This party's own users are no attackers.
    if (from !== self) this.#spent.set(from, { millis: this.#spentBy(from) + used, at });
    this.#condition.changed();
  }

  #leaving(leave: () => void): Disposable {
    return {
      [Symbol.dispose]: () => {
        leave();
        this.#condition.changed();
      },
    };
  }
}

/** The locks of all keys, by key id. Operations that make a key share one lock. */
export class KeyLocks {
  readonly #options: KeyLockOptions;
  readonly #locks = new Map<string, KeyLock>();

  constructor(options: KeyLockOptions) {
    this.#options = options;
  }

  of(key: string | undefined): KeyLock {
    const name = key ?? '';
    const lock = this.#locks.get(name) ?? new KeyLock(this.#options);
    this.#locks.set(name, lock);
    return lock;
  }

  /** Who has the key, unless it is the request `id`. */
  takenBy(key: string | undefined, id: string): Reservation | undefined {
    const reservation = this.#locks.get(key ?? '')?.reservation;
    return reservation?.id === id ? undefined : reservation;
  }

  /** The reserved keys. `key` is empty for operations that make one. */
  list(): readonly (Reservation & { readonly key: string })[] {
    return [...this.#locks].flatMap(([key, { reservation }]) =>
      reservation === undefined ? [] : [{ key, ...reservation }],
    );
  }
}
