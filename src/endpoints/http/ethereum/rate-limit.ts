/**
 * Keeps the calls to Ethereum nodes within the rate limits of their providers.
 *
 * For each account, the daemon polls the chain to follow the sent transactions. The accounts take turns, so
 * that most of the provider's quota remains for new payments. When a node reports too many calls, all calls
 * to that node pause.
 */
import { type Clock, pause } from '../../../core/clock.js';
import { Condition, Semaphore } from '../../../core/condition.js';

/**
 * The delay that each polling call adds before the next account may poll. It limits polling to about 15 calls
 * a second. Hosted nodes allow about 25.
 */
export const POLL_MILLIS = 66;
/**
 * The length of a pause if the node sends no `Retry-After` header. It starts at `FIRST_PAUSE_MILLIS`, and
 * doubles with each pause up to `MAX_PAUSE_MILLIS`.
 */
const [FIRST_PAUSE_MILLIS, MAX_PAUSE_MILLIS] = [1_000, 60_000];
const MAX_RETRY_AFTER_MILLIS = 3_600_000;

/** The pauses of one node. */
export class NodeRateLimit {
  readonly #clock: Clock;
  /**
   * The number of active pauses. Pauses can overlap, because the node may refuse several concurrent calls.
   */
  #pauses = 0;
  #nextPause = FIRST_PAUSE_MILLIS;
  readonly #resumed: Condition;

  /** `resumed` is notified when a pause ends. */
  constructor(clock: Clock, resumed = new Condition()) {
    this.#clock = clock;
    this.#resumed = resumed;
  }

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  /** Resolves when no pause is active. Rejects with the abort reason if `signal` is aborted. */
  resumed(signal: AbortSignal): Promise<void> {
    return this.#resumed.until(() => !this.isPaused, signal);
  }

  /**
   * Starts a pause because the node has reported too many calls. `retryAfter` is the node's `Retry-After`
   * header, in seconds or as a date (RFC 9110, 10.2.3).
   */
  exceeded(retryAfter = ''): void {
    const asked = /^\d+$/.test(retryAfter)
      ? Number(retryAfter) * 1000
      : Date.parse(retryAfter) - this.#clock.now().getTime();
    if (asked > 0) this.#pause(Math.min(asked, MAX_RETRY_AFTER_MILLIS));
    else if (!this.isPaused) {
      this.#pause(this.#nextPause);
      this.#nextPause = Math.min(2 * this.#nextPause, MAX_PAUSE_MILLIS);
    }
  }

  /** Records a successful call, which resets the backoff unless a pause is active. */
  served(): void {
    if (!this.isPaused) this.#nextPause = FIRST_PAUSE_MILLIS;
  }

  #pause(millis: number): void {
    this.#pauses += 1;
    this.#clock.after(millis, () => {
      this.#pauses -= 1;
      this.#resumed.changed();
    });
  }
}

/** The turns in which the accounts of one chain poll it. */
export class PollTurns {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #turn = new Semaphore(1);
  /** The number of polling calls whose delay of `POLL_MILLIS` has not begun yet. */
  #owed = 0;

  /** `signal` is aborted when the daemon stops. */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
  }

  /**
   * Resolves when it is the calling account's turn to poll, and `ready` has resolved. Accounts get their
   * turns in order of arrival. The caller must report each of its calls to {@link polled}.
   */
  async turnToPoll(ready: () => Promise<void>): Promise<void> {
    const turn = await this.#turn.enter(this.#signal);
    await ready();
    // Release the turn in the background, so that the caller can poll at once. The next account gets its turn
    // `POLL_MILLIS` later for each call that the caller makes. `#waitOwed` rejects only when the daemon
    // stops, so ignore the error.
    this.#waitOwed().then(turn[Symbol.dispose], () => {});
  }

  polled(): void {
    this.#owed += 1;
  }

  /** Waits `POLL_MILLIS` once, and then once more for each call that {@link polled} has counted. */
  async #waitOwed(): Promise<void> {
    for (let calls = 1; calls > 0; [calls, this.#owed] = [this.#owed, 0])
      await pause(this.#clock, calls * POLL_MILLIS, this.#signal);
  }
}
