/**
 * The daemon's wall clock. It follows the system clock, but at first ignores a sudden jump of the system
 * clock (a *step*). So one wrong system clock does not make requests or stored data expire early. A step is
 * accepted in either of two cases:
 *
 * - The clocks of the peers confirm the new time.
 * - An hour has passed, and at most half of the connected parties disagree with the new time.
 *
 * A peer can delay the acceptance of a step, but can never set this clock.
 *
 * The system clock and the peers' clocks are stored as *offsets*. A clock's offset is its time minus the time
 * of the monotonic clock, which never jumps.
 */
import type { Clock, TimeBounds } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';

/** A change of the system clock up to this size does not count as a step, and is followed immediately. */
const STEP_MILLIS = 5_000;
/** Two parties' clocks agree if they differ by no more than this. */
export const AGREEMENT_MILLIS = 5 * 60_000;
/** After this long, a step is accepted even if no peer confirms it, unless a majority disagrees with it. */
const UNCONFIRMED_MILLIS = 60 * 60_000;
/**
 * Even an accepted step may be wrong, because the clocks of all parties may jump together. So for this long
 * after a step, stored data expires only if it has expired by both the old and the new time.
 */
const SETTLING_MILLIS = 10 * 60_000;
/**
 * `latest` in {@link SteadyClock.bounds} is at most this far ahead of the current time. This limits how much
 * longer data is kept because a peer's clock is ahead.
 */
const MAX_LEAD_MILLIS = 31 * 24 * 60 * 60_000;

export class SteadyClock implements Clock {
  readonly #system: Clock;
  readonly #peers = new Map<PartyName, number>();
  #systemOffset: number;
  /**
   * The monotonic time of the system clock's last step, or of the daemon's start if there has been no step.
   */
  #steppedAt: number;
  /**
   * The offset that this clock uses. It is undefined until the time at startup has been accepted. That time
   * must pass the same test as a step.
   */
  #offset: number | undefined;
  /**
   * The lowest and the highest value that `#offset` had before recent steps. {@link bounds} includes these
   * old offsets until the monotonic time `until`.
   */
  #recent = { lowest: Infinity, highest: -Infinity, until: 0 };
  /**
   * A newly started daemon deletes no expired data before this monotonic time. The value is infinite until
   * the first reading of the system clock has been accepted.
   */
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
    const time = this.#system.now();
    const millis = this.millis();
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
    const now = this.now().getTime();
    const millis = this.millis();
    const timeBy = (offset: number): number => Math.round(millis + offset);
    const { lowest, highest, until } = this.#recent;
    const recent = millis < until ? [timeBy(lowest), timeBy(highest)] : [];
    const reported = this.#offset === undefined ? Array.from(this.#peers.values(), timeBy) : [now];
    const own = this.#offset === this.#systemOffset ? now : timeBy(this.#systemOffset);
    const agreed = reported.length === 0 ? 0 : Math.min(now, ...reported);
    const earliest = Math.min(agreed, own, ...recent);
    const latest = Math.min(Math.max(now, ...reported, ...recent), now + MAX_LEAD_MILLIS);
    return { agreed, earliest, latest, settled: millis < this.#startSettlesAt ? 0 : earliest };
  }

  /** Returns the time of the system clock, and the monotonic time of its last step. */
  system(): { readonly time: number; readonly steppedAt: number } {
    this.now();
    return { time: this.#system.now().getTime(), steppedAt: this.#steppedAt };
  }

  setPeerTime(peer: PartyName, time: number): void {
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

  /**
   * Whether to accept `offset` as the new offset of the system clock. `before` is the offset in use.
   *
   * - It is never accepted if a majority of the connected parties disagrees with it.
   * - Otherwise it is accepted {@link UNCONFIRMED_MILLIS} after the step.
   * - It is accepted earlier if at least one peer agrees with it, and every peer's clock is closer to the new
   *   time than to the old time.
   */
  #isAccepted(offset: number, before: number, millis: number): boolean {
    const peers = [...this.#peers.values()];
    const agreeing = peers.filter((peer) => Math.abs(peer - offset) <= AGREEMENT_MILLIS).length;
    // The `+ 1` is this party, which agrees with its own system clock.
    if (agreeing + 1 < peers.length - agreeing) return false;
    if (millis - this.#steppedAt >= UNCONFIRMED_MILLIS) return true;
    return agreeing > 0 && peers.every((peer) => Math.abs(peer - offset) < Math.abs(peer - before));
  }
}
