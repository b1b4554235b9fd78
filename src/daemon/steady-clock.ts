/**
 * The daemon's time of day. It follows the system clock, except for a step: that is ignored until the peers' clocks confirm it, or
 * until it has lasted an hour and is not outvoted. So one wrong clock expires nothing, and a peer can delay a correction, but never
 * move this clock.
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
/** All clocks may be wrong together. So no result expires and nothing is deleted by a new time until that has lasted so long. */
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
  /** The lowest and highest offset that were in use lately, and until when they count. */
  #recent = { lowest: Infinity, highest: -Infinity, until: 0 };
  /** The monotonic time at which the time of the start is settled. */
  #startSettlesAt = Infinity;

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
      if (!this.#isAccepted(offset, before, millis))
        return this.#offset === undefined ? time : new Date(Math.round(millis + before));
      const until = this.#steppedAt + SETTLING_MILLIS;
      const { lowest, highest } =
        millis < this.#recent.until ? this.#recent : { lowest: before, highest: before };
      if (this.#offset === undefined) this.#startSettlesAt = until;
      else this.#recent = { lowest: Math.min(lowest, before), highest: Math.max(highest, before), until };
    }
    this.#offset = offset;
    return time;
  }

  bounds(): TimeBounds {
    const [now, millis] = [this.now().getTime(), this.millis()];
    const timeBy = (offset: number): number => Math.round(millis + offset);
    const { lowest, highest, until } = this.#recent;
    const recent = millis < until ? [timeBy(lowest), timeBy(highest)] : [];
    const told = this.#offset === undefined ? Array.from(this.#peers.values(), timeBy) : [now];
    const own = this.#offset === this.#systemOffset ? now : timeBy(this.#systemOffset);
    const agreed = told.length === 0 ? 0 : Math.min(now, ...told);
    const earliest = Math.min(agreed, own, ...recent);
    const latest = Math.min(Math.max(now, ...told, ...recent), now + MAX_LEAD_MILLIS);
    return { agreed, earliest, latest, settled: millis < this.#startSettlesAt ? 0 : earliest };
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

  /** One peer agrees with the new time and none is closer to the old one; or it has lasted, and no majority contradicts it. */
  #isAccepted(offset: number, before: number, millis: number): boolean {
    const peers = [...this.#peers.values()];
    const agreeing = peers.filter((peer) => Math.abs(peer - offset) <= AGREEMENT_MILLIS).length;
    if (agreeing + 1 < peers.length - agreeing) return false;
    if (millis - this.#steppedAt >= UNCONFIRMED_MILLIS) return true;
    return agreeing > 0 && peers.every((peer) => Math.abs(peer - offset) < Math.abs(peer - before));
  }
}
