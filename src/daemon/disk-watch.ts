/**
 * Tracks which parties have a stalled (hanging) disk. This party measures how long its own disk takes to
 * sync. Each peer reports the state of its disk in a `disk` message.
 *
 * A daemon normally syncs its disk before it sends a message. So with a stalled disk, it would stay connected
 * but say nothing. The `disk` message is therefore sent without a sync.
 */
import type { Clock } from '../core/clock.js';
import type { PartyName } from '../core/errors.js';

/** A disk counts as stalled when a sync takes longer than this. */
export const STALL_MILLIS = 20_000;
/**
 * How long a peer still counts as stalled after it reports that its disk works again. Each change of a peer's
 * state makes this party reconsider its requests. The delay limits that work if a peer switches back and
 * forth quickly.
 */
export const RECOVERY_MILLIS = 5_000;

export class DiskWatch {
  /** The parties whose disks are stalled, this one included. */
  readonly #stalled = new Set<PartyName>();
  readonly #recovering = new Map<PartyName, Disposable>();
  #overdue = 0;

  constructor(
    private readonly self: PartyName,
    private readonly clock: Clock,
    private readonly changed: (party: PartyName, isStalled: boolean) => void,
  ) {}

  isStalled(party: PartyName): boolean {
    return this.#stalled.has(party);
  }

  /** Starts to time a sync of this party's disk. Dispose the result when the sync has finished. */
  watch(): Disposable {
    let isOverdue = false;
    // Use two timers in sequence, in case the whole process is paused for a while. A single timer would fire
    // as soon as the process resumes, and a healthy disk would be reported as stalled. The second timer gives
    // the sync time to finish.
    let timer = this.clock.after(STALL_MILLIS / 2, () => {
      timer = this.clock.after(STALL_MILLIS / 2, () => {
        isOverdue = true;
        this.#overdue += 1;
        this.#set(this.self, true);
      });
    });
    return {
      [Symbol.dispose]: () => {
        timer[Symbol.dispose]();
        if (isOverdue && --this.#overdue === 0) this.#set(this.self, false);
      },
    };
  }

  receiveReport(peer: PartyName, isStalled: boolean): void {
    this.#recovering.get(peer)?.[Symbol.dispose]();
    if (isStalled) this.#set(peer, true);
    else if (this.isStalled(peer))
      this.#recovering.set(
        peer,
        this.clock.after(RECOVERY_MILLIS, () => this.#set(peer, false)),
      );
  }

  #set(party: PartyName, isStalled: boolean): void {
    if (isStalled === this.isStalled(party)) return;
    if (isStalled) this.#stalled.add(party);
    else this.#stalled.delete(party);
    this.changed(party, isStalled);
  }
}
