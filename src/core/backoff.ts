/**
 * The one way in which everything that waits for a chain asks its node less and less often: the pause is an
 * eighth of the wait so far. So a short wait keeps its full pace, and a long one is prolonged only a little.
 */
import type { Clock } from './clock.js';

const FRACTION = 1 / 8;

/** The longest pause before a try that takes several calls. */
export const MAX_PAUSE_MILLIS = 300_000;
/** The longest pause before the cheap question whether an account's next nonce has changed. */
export const MAX_NONCE_PAUSE_MILLIS = 60_000;
/** Ethereum and its rollups finalise a block within this time, so only a longer wait for that backs off. */
export const FINALITY_MILLIS = 1_800_000;

/** Returns the next pause. Below `most` it is a multiple of `least`, so that waits can share their calls. */
export const backoff = (waited: number, least: number, most = MAX_PAUSE_MILLIS): number =>
  Math.min(Math.max(1, Math.floor((waited * FRACTION) / least)) * least, most);

/** Returns the longest pause for `count` payments, if a try takes a call for each of them. */
export const maxPauseFor = (count: number): number =>
  Math.min(Math.max(count * 15_000, MAX_PAUSE_MILLIS), 3_600_000);

/** Backs off a loop that has a timer of its own, by saying which of its rounds may call the node. */
export class Pace {
  readonly #clock: Pick<Clock, 'millis'>;
  #since: number;
  #last = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'millis'>) {
    this.#clock = clock;
    this.#since = clock.millis();
  }

  /** Returns to the full pace, because something has happened. */
  restart(): void {
    this.#since = this.#clock.millis();
  }

  /** Whether this round may call. `least` is the loop's own pause, and a wait of `usual` does not count. */
  takeTurn(least: number, most?: number, usual = 0): boolean {
    const now = this.#clock.millis();
    const pause = backoff(now - this.#since - usual, least, most);
    if (pause > least && now < this.#last + pause) return false;
    this.#last = now;
    return true;
  }
}
