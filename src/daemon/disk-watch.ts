/**
 * Notices when this party's disk hangs, and knows the peers whose disks do. Such a party keeps its connections but answers nothing,
 * because every message waits for a sync. Only the message `disk` does not wait.
 */
import type { Clock } from '../core/clock.js';
import type { PartyName } from '../core/errors.js';

/** A disk is stalled when a sync takes longer. */
export const STALL_MILLIS = 20_000;
/** A peer's recovery counts after this time, which limits the work that a flapping peer causes. */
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

  /** Watches a sync of this party until the result is disposed. */
  watch(): Disposable {
    let isOverdue = false;
    // With one timer, a process that was suspended would blame its disk.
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

  /** Takes the state of a peer's disk. */
  told(peer: PartyName, isStalled: boolean): void {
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
