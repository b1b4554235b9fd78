/**
 * Paces the reading of each peer's requests, so that nobody holds up the others, and no peer fills the audit log.
 *
 * The clients of a peer take turns; its operator counts as one client. A client whose requests fail one after the other is slowed
 * down. A dishonest peer can invent clients, so all clients of a peer also share one allowance of requests without a result.
 */

import { whenAborted } from '../../core/abort-signal.js';
import type { Clock } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';
import type { AnyRequest } from './validate-request.js';

/**
 * The allowance of a peer: so many of its requests can be in the log without a result. One more is allowed in each
 * `FORGIVE_MILLIS`, and for each request with a result. A client gets as much as stays free, so other clients always find some.
 */
export const ALLOWANCE = 50_000;
export const FORGIVE_MILLIS = 4000;

/** The n-th failure in a row of a client keeps its next request from being read for n times so many milliseconds. */
const FAILURE_MILLIS = 20;
const MAX_FAILURE_MILLIS = 10_000;
/** Of many requests that end together, only so many count as failures in a row. */
const MAX_TOGETHER = 2;

/** While more requests of a client wait to be read, its newest request gets every second turn. */
const BACKLOG = 128;

/** After so many milliseconds of reading, the daemon does other work first. */
const BUSY_MILLIS = 5;

/** What the pacing needs of a request. */
export type PacedRequest = Pick<AnyRequest, 'from' | 'made'> & {
  readonly facts: Pick<AnyRequest['facts'], 'client'>;
};

interface Waiter {
  readonly made: number;
  readonly enter: (turn: Disposable) => void;
}

/** One client of a peer. Times are milliseconds of the clock. */
class Asker {
  /** Requests that wait to be read, the oldest first. */
  readonly #waiting: Waiter[] = [];
  #isNewestNext = false;
  /** The client's part of the allowance. */
  used = 0;
  failures = 0;
  /** How many more failures can count before another request is read. */
  countable = 0;
  readAt = Number.NEGATIVE_INFINITY;
  notBefore = Number.NEGATIVE_INFINITY;

  constructor(readonly client: string | undefined) {}

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(waiter: Waiter): void {
    this.#waiting.splice(this.#after(waiter.made), 0, waiter);
  }

  remove(waiter: Waiter): void {
    this.#waiting.splice(this.#waiting.lastIndexOf(waiter, this.#after(waiter.made) - 1), 1);
  }

  next(): Waiter {
    this.#isNewestNext = this.#waiting.length > BACKLOG && !this.#isNewestNext;
    return (this.#isNewestNext ? this.#waiting.pop() : this.#waiting.shift())!;
  }

  /** The place of the first request that was made after `made`. */
  #after(made: number): number {
    let [low, high] = [0, this.#waiting.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#waiting[middle]!.made <= made) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The requests of one peer. One of them is read at a time. */
class Pace {
  readonly #clock: Clock;
  /** Clients that have requests waiting, or use some of the allowance. */
  readonly #askers = new Map<string | undefined, Asker>();
  /** Both sets are in the order of their turns. */
  readonly #waiting = new Set<Asker>();
  readonly #using = new Set<Asker>();
  #free = ALLOWANCE;
  #forgivenAt: number;
  #isReading = false;
  #busyMillis = 0;
  #timer: Disposable | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#forgivenAt = clock.millis();
  }

  turnOf({ made, facts: { client } }: PacedRequest, signal: AbortSignal): Promise<Disposable> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const asker = this.#askers.get(client) ?? new Asker(client);
      const waiter: Waiter = {
        made,
        enter: (turn) => {
          stopListening();
          resolve(turn);
        },
      };
      const stopListening = whenAborted(signal, (reason) => {
        asker.remove(waiter);
        this.#tidy(asker);
        reject(reason);
      });
      asker.add(waiter);
      this.#askers.set(client, asker);
      this.#waiting.add(asker);
      this.#giveTurn();
    });
  }

  failed(client: string | undefined): void {
    const asker = this.#askers.get(client);
    if (!asker?.countable) return;
    asker.countable -= 1;
    asker.failures += 1;
    // The pause counts from the reading: a request that has waited for long has paused already.
    const millis = Math.min(asker.failures * FAILURE_MILLIS, MAX_FAILURE_MILLIS);
    asker.notBefore = Math.max(asker.notBefore, asker.readAt) + millis;
  }

  succeeded(client: string | undefined): void {
    const asker = this.#askers.get(client);
    if (asker === undefined) return;
    asker.failures = 0;
    asker.notBefore = Number.NEGATIVE_INFINITY;
    // The request itself, and one without a result.
    this.#giveBack(asker, Math.min(asker.used, 2));
    this.#giveTurn();
  }

  /** Gives the turn to the next client that may have it, or waits until one may. */
  #giveTurn(): void {
    if (this.#isReading) return;
    this.#timer?.[Symbol.dispose]();
    const now = this.#clock.millis();
    this.#forgive(now);
    let soonest = Number.POSITIVE_INFINITY;
    for (const asker of this.#waiting) {
      const hasAllowance = asker.used < this.#free;
      const at = hasAllowance ? asker.notBefore : this.#forgivenAt + FORGIVE_MILLIS;
      if (hasAllowance && at <= now) {
        this.#read(asker, now);
        return;
      }
      soonest = Math.min(soonest, at);
      if (this.#free === 0) break;
    }
    if (this.#waiting.size > 0) this.#timer = this.#clock.after(soonest - now, () => this.#giveTurn());
  }

  #read(asker: Asker, now: number): void {
    const waiter = asker.next();
    this.#waiting.delete(asker);
    if (asker.isWaiting) this.#waiting.add(asker);
    this.#using.add(asker);
    this.#free -= 1;
    asker.used += 1;
    asker.countable = Math.min(asker.countable + 1, MAX_TOGETHER);
    asker.readAt = now;
    this.#isReading = true;
    let isOver = false;
    waiter.enter({
      [Symbol.dispose]: () => {
        if (!isOver) this.#endTurn(now);
        isOver = true;
      },
    });
  }

  #endTurn(since: number): void {
    const goOn = (): void => {
      this.#isReading = false;
      this.#giveTurn();
    };
    this.#busyMillis = this.#waiting.size === 0 ? 0 : this.#busyMillis + this.#clock.millis() - since;
    if (this.#busyMillis < BUSY_MILLIS) goOn();
    else {
      this.#busyMillis = 0;
      this.#clock.after(0, goOn);
    }
  }

  /** Gives back the allowance that the time since the last call has earned, to the clients in turn. */
  #forgive(now: number): void {
    for (const asker of this.#using) {
      if (now < this.#forgivenAt + FORGIVE_MILLIS) return;
      this.#forgivenAt += FORGIVE_MILLIS;
      this.#using.delete(asker);
      this.#using.add(asker);
      this.#giveBack(asker, 1);
    }
    this.#forgivenAt = now;
  }

  #giveBack(asker: Asker, count: number): void {
    asker.used -= count;
    this.#free += count;
    this.#tidy(asker);
  }

  #tidy(asker: Asker): void {
    if (!asker.isWaiting) this.#waiting.delete(asker);
    if (asker.used === 0) this.#using.delete(asker);
    if (asker.used === 0 && !asker.isWaiting) this.#askers.delete(asker.client);
  }
}

export class PeerPacing {
  readonly #clock: Clock;
  readonly #paces = new Map<PartyName, Pace>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when `request` may be recorded and read. The turn lasts until it is disposed. Rejects with the signal's reason. */
  turnOf(request: PacedRequest, signal: AbortSignal): Promise<Disposable> {
    const pace = this.#paces.get(request.from) ?? new Pace(this.#clock);
    this.#paces.set(request.from, pace);
    return pace.turnOf(request, signal);
  }

  /** A recorded request has ended without a result. */
  failed({ from, facts }: PacedRequest): void {
    this.#paces.get(from)?.failed(facts.client);
  }

  /** A request that this party has approved is done. The initiator's word alone must not count: it would cost a peer nothing. */
  succeeded({ from, facts }: PacedRequest): void {
    this.#paces.get(from)?.succeeded(facts.client);
  }
}
