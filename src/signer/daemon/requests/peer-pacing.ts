/**
 * Limits the rate at which each peer's requests are decoded and written to the audit log. This keeps one
 * client from delaying the other clients, and keeps a peer from filling the audit log.
 *
 * The clients of a peer take turns, and the peer's operator counts as one client. A client whose requests
 * keep failing is slowed down. A dishonest peer could avoid the slowdown by inventing new clients. So all
 * clients of a peer also draw on one common *allowance*, which limits the number of requests that have not
 * succeeded.
 */

import { whenAborted } from '../../../core/abort-signal.js';
import type { Clock } from '../../../core/clock.js';
import { bisect } from '../../../core/collections.js';
import type { PartyName } from '../../../core/errors.js';
import type { ReceivedRequest } from '../validate-request.js';

/**
 * The allowance: how many requests of one peer may be written to the audit log without having succeeded. Each
 * request uses one unit. A successful request frees two units. One unit is also freed every `FORGIVE_MILLIS`.
 *
 * A client must wait once it uses as many units as are still free. So one client can take at most half of the
 * allowance, and the rest is left for other clients.
 */
export const ALLOWANCE = 50_000;
export const FORGIVE_MILLIS = 4000;

/**
 * After a client's n-th consecutive failure, its next request waits n times this many milliseconds before it
 * is decoded, but at most `MAX_FAILURE_MILLIS`.
 */
const FAILURE_MILLIS = 20;
const MAX_FAILURE_MILLIS = 10_000;
/** If many requests of a client fail at once, only this many count as consecutive failures. */
const MAX_FAILURES_AT_ONCE = 2;

/**
 * A client's requests are normally decoded oldest first. While more than this many are waiting, the client's
 * turns alternate between its oldest and its newest request.
 */
const BACKLOG = 128;

/** After decoding for this many milliseconds, the daemon yields to other work. */
const BUSY_MILLIS = 5;

export type PacedRequest = Pick<ReceivedRequest, 'from' | 'made'> & {
  readonly facts: Pick<ReceivedRequest['facts'], 'client'>;
};

interface WaitingRequest {
  readonly made: number;
  readonly enter: (turn: Disposable) => void;
}

/** One client of a peer. All times are milliseconds of the monotonic clock. */
class RequesterPace {
  /** The requests that wait to be decoded, oldest first. */
  readonly #waiting: WaitingRequest[] = [];
  #isNewestNext = false;
  /** The number of units of the peer's allowance that this client uses. */
  used = 0;
  failures = 0;
  /**
   * How many more failures may be added to `failures`. Each decoded request raises this number by one, up to
   * `MAX_FAILURES_AT_ONCE`. Each added failure lowers it by one.
   */
  countable = 0;
  readAt = Number.NEGATIVE_INFINITY;
  notBefore = Number.NEGATIVE_INFINITY;

  constructor(readonly client: string | undefined) {}

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(waiter: WaitingRequest): void {
    this.#waiting.splice(this.#after(waiter.made), 0, waiter);
  }

  remove(waiter: WaitingRequest): void {
    this.#waiting.splice(this.#waiting.lastIndexOf(waiter, this.#after(waiter.made) - 1), 1);
  }

  next(): WaitingRequest {
    this.#isNewestNext = this.#waiting.length > BACKLOG && !this.#isNewestNext;
    return (this.#isNewestNext ? this.#waiting.pop() : this.#waiting.shift())!;
  }

  /** Returns the index of the first waiting request that was created after the time `made`. */
  #after(made: number): number {
    return bisect(this.#waiting, (waiter) => waiter.made > made);
  }
}

/** Paces the requests of one peer. Only one of them is decoded at a time. */
class PeerPacer {
  readonly #clock: Clock;
  /** The clients that have waiting requests or use some of the allowance, by name. */
  readonly #requesters = new Map<string | undefined, RequesterPace>();
  /** The clients that have waiting requests, in the order of their next turns. */
  readonly #waiting = new Set<RequesterPace>();
  /** The clients that use some of the allowance, in the order in which they get a unit back. */
  readonly #allowanceUsers = new Set<RequesterPace>();
  #free = ALLOWANCE;
  #forgivenAt: number;
  #isDecoding = false;
  #busyMillis = 0;
  #timer: Disposable | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#forgivenAt = clock.millis();
  }

  turnOf({ made, facts: { client } }: PacedRequest, signal: AbortSignal): Promise<Disposable> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const requester = this.#requesters.get(client) ?? new RequesterPace(client);
      const waiter: WaitingRequest = {
        made,
        enter: (turn) => {
          stopListening();
          resolve(turn);
        },
      };
      const stopListening = whenAborted(signal, (reason) => {
        requester.remove(waiter);
        this.#tidy(requester);
        reject(reason);
      });
      requester.add(waiter);
      this.#requesters.set(client, requester);
      this.#waiting.add(requester);
      this.#giveTurn();
    });
  }

  failed(client: string | undefined): void {
    const requester = this.#requesters.get(client);
    if (!requester?.countable) return;
    requester.countable -= 1;
    requester.failures += 1;
    // Start the delay when the client's last request was decoded (`readAt`), and not at the failure. A
    // request that took long to fail has already delayed the client.
    const millis = Math.min(requester.failures * FAILURE_MILLIS, MAX_FAILURE_MILLIS);
    requester.notBefore = Math.max(requester.notBefore, requester.readAt) + millis;
  }

  succeeded(client: string | undefined): void {
    const requester = this.#requesters.get(client);
    if (requester === undefined) return;
    requester.failures = 0;
    requester.notBefore = Number.NEGATIVE_INFINITY;
    // Give back two units: one for this request, and one for an earlier request that did not succeed.
    this.#giveBack(requester, Math.min(requester.used, 2));
    this.#giveTurn();
  }

  /** Gives the turn to the next eligible client, or sets a timer for the time when one becomes eligible. */
  #giveTurn(): void {
    if (this.#isDecoding) return;
    this.#timer?.[Symbol.dispose]();
    const now = this.#clock.millis();
    this.#refillAllowance(now);
    let soonest = Number.POSITIVE_INFINITY;
    for (const requester of this.#waiting) {
      const hasAllowance = requester.used < this.#free;
      const at = hasAllowance ? requester.notBefore : this.#forgivenAt + FORGIVE_MILLIS;
      if (hasAllowance && at <= now) {
        this.#startTurn(requester, now);
        return;
      }
      soonest = Math.min(soonest, at);
      if (this.#free === 0) break;
    }
    if (this.#waiting.size > 0) this.#timer = this.#clock.after(soonest - now, () => this.#giveTurn());
  }

  #startTurn(requester: RequesterPace, now: number): void {
    const waiter = requester.next();
    this.#waiting.delete(requester);
    if (requester.isWaiting) this.#waiting.add(requester);
    this.#allowanceUsers.add(requester);
    this.#free -= 1;
    requester.used += 1;
    requester.countable = Math.min(requester.countable + 1, MAX_FAILURES_AT_ONCE);
    requester.readAt = now;
    this.#isDecoding = true;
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
      this.#isDecoding = false;
      this.#giveTurn();
    };
    this.#busyMillis = this.#waiting.size === 0 ? 0 : this.#busyMillis + this.#clock.millis() - since;
    if (this.#busyMillis < BUSY_MILLIS) goOn();
    else {
      this.#busyMillis = 0;
      this.#clock.after(0, goOn);
    }
  }

  /**
   * Gives back one unit of the allowance for each `FORGIVE_MILLIS` that has passed. The clients get these
   * units in turn.
   */
  #refillAllowance(now: number): void {
    for (const requester of this.#allowanceUsers) {
      if (now < this.#forgivenAt + FORGIVE_MILLIS) return;
      this.#forgivenAt += FORGIVE_MILLIS;
      this.#allowanceUsers.delete(requester);
      this.#allowanceUsers.add(requester);
      this.#giveBack(requester, 1);
    }
    this.#forgivenAt = now;
  }

  #giveBack(requester: RequesterPace, count: number): void {
    requester.used -= count;
    this.#free += count;
    this.#tidy(requester);
  }

  #tidy(requester: RequesterPace): void {
    if (!requester.isWaiting) this.#waiting.delete(requester);
    if (requester.used === 0) this.#allowanceUsers.delete(requester);
    if (requester.used === 0 && !requester.isWaiting) this.#requesters.delete(requester.client);
  }
}

export class PeerPacing {
  readonly #clock: Clock;
  readonly #paces = new Map<PartyName, PeerPacer>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when it is the turn of `request` to be recorded and decoded. Dispose the result to end the turn.
   * If `signal` is aborted first, rejects with its reason.
   */
  turnOf(request: PacedRequest, signal: AbortSignal): Promise<Disposable> {
    const pace = this.#paces.getOrInsertComputed(request.from, () => new PeerPacer(this.#clock));
    return pace.turnOf(request, signal);
  }

  /** Called when a request that is in the audit log has ended without success. */
  failed({ from, facts }: PacedRequest): void {
    this.#paces.get(from)?.failed(facts.client);
  }

  /**
   * Called when a request has succeeded. Call this only if this party has approved the request. Otherwise a
   * peer could get its allowance back by falsely reporting successes.
   */
  succeeded({ from, facts }: PacedRequest): void {
    this.#paces.get(from)?.succeeded(facts.client);
  }
}
