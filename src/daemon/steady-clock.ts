/**
 * The daemon's time of day. It follows the system clock, except for a step: that is ignored until the peers' clocks confirm it, or
 * until it has lasted an hour. So one wrong clock expires nothing, and a peer can delay a correction, but never move this clock.
 *
 * Each clock is held as its offset from the monotonic clock.
 */
import type { Clock, TimeBounds } from '../core/clock.js';
import type { PartyName } from '../core/errors.js';

/** A smaller change between two readings is followed at once. */
const STEP_MILLIS = 5_000;
/** Two parties' clocks agree if they differ by no more than this. */
export const AGREEMENT_MILLIS = 5 * 60_000;
/** A system clock that has run so long without a step needs no confirmation. */
const UNCONFIRMED_MILLIS = 60 * 60_000;
/** All clocks may be wrong together. So nothing is deleted by a new time until that has lasted so long. */
const SETTLING_MILLIS = 10 * 60_000;
/** A peer cannot make this party keep anything longer than this. */
const MAX_LEAD_MILLIS = 31 * 24 * 60 * 60_000;

export class SteadyClock implements Clock {
  readonly #system: Clock;
  readonly #peers = new Map<PartyName, number>();
  #systemOffset: number;
  /** The monotonic time of the system clock's last step, or of the start. */
  #steppedAt: number;
  /** The offset in use. Unknown until the time of the start is confirmed. */
  #offset: number | undefined;
  /** The lowest offset that was in use lately, and until when it holds back deletions. */
  #unsettled = { offset: -Infinity, until: Infinity };

  constructor(system: Clock) {
    this.#system = system;
    this.#steppedAt = system.millis();
    this.#systemOffset = system.now().getTime() - this.#steppedAt;
  }

  millis(): number {
    return this.#system.millis();
  }

  after(millis: number, act: () => void): Disposable {
    return this.#system.after(millis, act);
  }

  now(): Date {
    const [time, millis] = [this.#system.now(), this.millis()];
    const offset = time.getTime() - millis;
    if (Math.abs(offset - this.#systemOffset) > STEP_MILLIS) this.#steppedAt = millis;
    this.#systemOffset = offset;
    const before = this.#offset ?? -Infinity;
    if (Math.abs(offset - before) > STEP_MILLIS) {
      const hasLasted = millis - this.#steppedAt >= UNCONFIRMED_MILLIS;
      if (!hasLasted && !this.#isConfirmed(offset, before))
        return this.#offset === undefined ? time : new Date(Math.round(millis + before));
      const lowest = millis < this.#unsettled.until ? Math.min(before, this.#unsettled.offset) : before;
      this.#unsettled = { offset: lowest, until: this.#steppedAt + SETTLING_MILLIS };
    }
    this.#offset = offset;
    return time;
  }

  bounds(): TimeBounds {
    const [now, millis] = [this.now().getTime(), this.millis()];
    if (this.#offset !== undefined) {
      const { offset, until } = this.#unsettled;
      const settled = millis < until ? Math.max(0, Math.min(now, millis + offset)) : now;
      return { earliest: now, latest: now, settled };
    }
    const told = Array.from(this.#peers.values(), (offset) => Math.round(millis + offset));
    return {
      earliest: told.length === 0 ? 0 : Math.min(now, ...told),
      latest: Math.min(Math.max(now, ...told), now + MAX_LEAD_MILLIS),
      settled: 0,
    };
  }

  /** What the system clock says, and the monotonic time of its last step. */
  system(): { readonly time: number; readonly steppedAt: number } {
    this.now();
    return { time: this.#system.now().getTime(), steppedAt: this.#steppedAt };
  }

  /** Takes the time of a peer's system clock. */
  heard(peer: PartyName, time: number): void {
    this.#peers.set(peer, time - this.millis());
    this.now();
  }

  forget(peer: PartyName): void {
    this.#peers.delete(peer);
  }

  /** How far the system clock of `peer` is ahead of this machine's, in milliseconds. */
  leadOf(peer: PartyName): number | undefined {
    const offset = this.#peers.get(peer);
    return offset === undefined ? undefined : offset - this.#systemOffset;
  }

  /** One peer agrees with the new time, and none is closer to the old one. */
  #isConfirmed(offset: number, before: number): boolean {
    const peers = [...this.#peers.values()];
    return (
      peers.some((peer) => Math.abs(peer - offset) <= AGREEMENT_MILLIS) &&
      peers.every((peer) => Math.abs(peer - offset) < Math.abs(peer - before))
    );
  }
}
