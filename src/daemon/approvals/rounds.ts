/** Judges all waiting requests again, a few at a time: thousands may wait, and the daemon has other work. */
import type { Clock } from '../../core/clock.js';
import type { ManualApprovals } from './manual-approvals.js';

/** How often waiting requests are judged again, since rules know the time of day and what was signed in 24 hours. */
const ROUND_MILLIS = 60_000;

/** After it has judged so many messages, the daemon does other work for so many milliseconds. */
const SLICE = 32;
const PAUSE_MILLIS = 10;

export class Rounds implements Disposable {
  readonly #clock: Clock;
  readonly #approvals: Pick<ManualApprovals, 'waiting'>;
  readonly #judge: (id: string) => number;
  /** The requests that are still to be judged, in their order. */
  readonly #due = new Set<string>();
  #nextRound: Disposable | undefined;
  #nextSlice: Disposable | undefined;

  /** `judge` judges a request if it still waits, and returns the number of its messages. */
  constructor(clock: Clock, approvals: Pick<ManualApprovals, 'waiting'>, judge: (id: string) => number) {
    this.#clock = clock;
    this.#approvals = approvals;
    this.#judge = judge;
  }

  /** A request waits, so a round must come. */
  plan(): void {
    this.#nextRound ??= this.#clock.after(ROUND_MILLIS, () => {
      this.#nextRound = undefined;
      this.begin();
      if (this.#approvals.waiting.length > 0) this.plan();
    });
  }

  /** Begins a round, and judges the first requests at once. Those that the last round has not reached come first. */
  begin(): void {
    for (const id of this.#approvals.waiting) this.#due.add(id);
    this.#slice();
  }

  [Symbol.dispose](): void {
    this.#nextRound?.[Symbol.dispose]();
    this.#nextSlice?.[Symbol.dispose]();
  }

  #slice(): void {
    this.#nextSlice?.[Symbol.dispose]();
    let judged = 0;
    for (const id of this.#due) {
      if (judged >= SLICE) {
        this.#nextSlice = this.#clock.after(PAUSE_MILLIS, () => this.#slice());
        return;
      }
      this.#due.delete(id);
      judged += Math.max(this.#judge(id), 1);
    }
  }
}
