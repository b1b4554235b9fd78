/**
 * The rate limit of one node, which all accounts share. Polling is spread out, so that it leaves most of a provider's quota to new
 * payments. When the node reports too many calls, all calls pause.
 */
import { type Clock, pause } from '../../../core/clock.js';
import { Condition, Semaphore } from '../../../core/condition.js';

/** Polling makes about 15 calls a second at most. Hosted nodes allow some 25. */
export const POLL_MILLIS = 66;
/** Without `Retry-After`, the pause doubles from the first to the last of these. */
const [FIRST_PAUSE_MILLIS, LAST_PAUSE_MILLIS] = [1_000, 60_000];
const MAX_RETRY_AFTER_MILLIS = 3_600_000;

export class RateLimit {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #turn = new Semaphore(1);
  /** The polling calls whose time has not been waited yet. */
  #owed = 0;
  /** How many pauses are running. Calls that were under way together may each start one. */
  #pauses = 0;
  #nextPause = FIRST_PAUSE_MILLIS;
  readonly #resumed = new Condition();

  /** `signal` is aborted when the daemon ends. */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
  }

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  /** Resolves when no pause is running. Rejects with the signal's reason. */
  resumed(signal: AbortSignal): Promise<void> {
    return this.#resumed.until(() => !this.isPaused, signal);
  }

  /** Notes that the node has had too many calls. `retryAfter` is its header, in seconds or as a date (RFC 9110, 10.2.3). */
  exceeded(retryAfter = ''): void {
    const asked = /^\d+$/.test(retryAfter)
      ? Number(retryAfter) * 1000
      : Date.parse(retryAfter) - this.#clock.now().getTime();
    if (asked > 0) this.#pause(Math.min(asked, MAX_RETRY_AFTER_MILLIS));
    else if (!this.isPaused) {
      this.#pause(this.#nextPause);
      this.#nextPause = Math.min(2 * this.#nextPause, LAST_PAUSE_MILLIS);
    }
  }

  /** Notes that the node has served a call. */
  served(): void {
    if (!this.isPaused) this.#nextPause = FIRST_PAUSE_MILLIS;
  }

  /** Resolves when one more account may poll, the longest waiting first. It reports each of its calls to {@link polled}. */
  async turnToPoll(): Promise<void> {
    const turn = await this.#turn.enter(this.#signal);
    await this.resumed(this.#signal);
    // Only the end of the daemon interrupts the waiting.
    this.#waitOwed().then(turn[Symbol.dispose], () => {});
  }

  polled(): void {
    this.#owed += 1;
  }

  async #waitOwed(): Promise<void> {
    for (let calls = 1; calls > 0; [calls, this.#owed] = [this.#owed, 0])
      await pause(this.#clock, calls * POLL_MILLIS, this.#signal);
  }

  #pause(millis: number): void {
    this.#pauses += 1;
    this.#clock.after(millis, () => {
      this.#pauses -= 1;
      this.#resumed.changed();
    });
  }
}
