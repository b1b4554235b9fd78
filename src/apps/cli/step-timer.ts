/**
 * Shows that a long step of the ceremony is still running. The party's events do not suffice for that: the
 * search for primes, the recovery key and the backups report nothing before they end.
 */
import { type Clock, systemClock } from '../../core/clock.js';
import { formatDuration } from '../../core/duration.js';
import type { PartyName } from '../../core/errors.js';
import { terminalSafe } from '../../core/untrusted.js';
import type { PartyEvent } from '../../signer/party/events.js';
import type { DoneEvent } from './narrator.js';

/** The time between two updates of a line on a terminal. */
export const TERMINAL_MILLIS = 1_000;

/** The time between two lines of plain output. No step takes this long on a quick machine. */
export const PLAIN_MILLIS = 15_000;

/** Formats a progress event, for example `Paillier keys and their proofs 1/11`. */
export const progressText = (event: Extract<PartyEvent, { event: 'progress' }>): string =>
  terminalSafe(event.total > 1 ? `${event.stage} ${event.done}/${event.total}` : event.stage);

/** Formats the line of plain output for a `status` from {@link StepTimer}. */
export const stillWorkingLine = (party: PartyName, status: string): string => `[${party}]   … ${status}`;

/** Follows the events of one party, and calls `show` every `everyMillis` while a step runs. */
export class StepTimer {
  #began = 0;
  #stage: string | undefined;
  #timer: Disposable | undefined;

  constructor(
    private readonly everyMillis: number,
    private readonly show: (status: string) => void,
    private readonly clock: Clock = systemClock,
  ) {}

  follow(event: PartyEvent | DoneEvent): void {
    if (event.event === 'progress') this.#stage = progressText(event);
    if (event.event === 'step-done' || event.event === 'error') this.stop();
    if (event.event !== 'step') return;
    this.#began = this.clock.millis();
    this.#stage = undefined;
    this.#wait();
  }

  stop(): void {
    this.#timer?.[Symbol.dispose]();
  }

  #wait(): void {
    this.#timer = this.clock.after(this.everyMillis, () => {
      const time = `running for ${formatDuration(this.clock.millis() - this.#began)}`;
      this.show(this.#stage === undefined ? time : `${this.#stage}, ${time}`);
      this.#wait();
    });
  }
}
