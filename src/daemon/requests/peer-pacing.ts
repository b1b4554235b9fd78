/** Paces the reading of each peer's requests, so that no peer can hold up the others or fill the audit log. */

import type { Clock } from '../../core/clock.js';
import { Semaphore } from '../../core/condition.js';
import type { PartyName } from '../../core/errors.js';

/**
 * The n-th request of a peer in a row that ends without a result makes the next one wait n times so many milliseconds. A peer
 * whose requests all fail then adds 10 MB a day to the log.
 */
const FAILURE_MILLIS = 20;
const MAX_FAILURE_MILLIS = 10_000;

const NEVER = new AbortController().signal;

export class PeerPacing {
  readonly #clock: Clock;
  /** One request of each peer is read at a time. */
  readonly #reading = new Map<PartyName, Semaphore>();
  /** How many requests of each peer have ended without a result since the last one with a result. */
  readonly #failures = new Map<PartyName, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the next request of `peer` may be read. The turn lasts until it is disposed. */
  turnOf(peer: PartyName, signal: AbortSignal): Promise<Disposable> {
    const places = this.#reading.get(peer) ?? new Semaphore(1);
    this.#reading.set(peer, places);
    return places.enter(signal);
  }

  /** A request of `peer` has ended without a result, so the next one waits. */
  async failed(peer: PartyName): Promise<void> {
    const count = (this.#failures.get(peer) ?? 0) + 1;
    this.#failures.set(peer, count);
    const turn = await this.turnOf(peer, NEVER);
    const millis = Math.min(count * FAILURE_MILLIS, MAX_FAILURE_MILLIS);
    this.#clock.after(millis, () => turn[Symbol.dispose]());
  }

  succeeded(peer: PartyName): void {
    this.#failures.delete(peer);
  }
}
