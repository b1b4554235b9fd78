/**
 * Tracks which parties have a slow or a stalled (hanging) disk. This party measures how long its own disk
 * takes to sync. Each peer reports the condition of its disk in a `disk` message.
 *
 * A daemon normally syncs its disk before it sends a message. So with a stalled disk, it would stay connected
 * but say nothing. The `disk` message is therefore sent without a sync.
 */
import type { Clock } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';

/** The conditions of a disk, from the best to the worst. */
export const DISK_CONDITIONS = ['ok', 'slow', 'stalled'] as const;
export type DiskCondition = (typeof DISK_CONDITIONS)[number];

/** A disk counts as stalled when a sync takes longer than this. */
export const STALL_MILLIS = 20_000;
/**
 * A disk counts as slow while `count` syncs within the last `windowMillis` have each taken longer than
 * `millis`. Quick syncs in between do not count against that, because a throttled volume is quick whenever
 * there is nothing to write.
 */
export const SLOW_SYNCS = { millis: 1_000, count: 3, windowMillis: 120_000 } as const;
/**
 * How long a peer keeps its condition after it reports a better one. Each change of a peer's condition makes
 * this party reconsider its requests. The delay limits that work if a peer switches back and forth quickly.
 */
export const RECOVERY_MILLIS = 5_000;

export const diskProblem = (party: PartyName, condition: DiskCondition): string =>
  `the disk of ${party} ${condition === 'slow' ? 'takes more than a second to confirm writes' : 'does not confirm writes'}`;

export class DiskWatch {
  /** The conditions of the parties' disks, this one included. */
  readonly #conditions = new Map<PartyName, DiskCondition>();
  readonly #recovering = new Map<PartyName, Disposable>();
  #overdue = 0;
  #slowSyncs = 0;
  #stallEndedAt = -Infinity;

  constructor(
    private readonly self: PartyName,
    private readonly clock: Clock,
    private readonly changed: (party: PartyName, condition: DiskCondition, before: DiskCondition) => void,
  ) {}

  conditionOf(party: PartyName): DiskCondition {
    return this.#conditions.get(party) ?? 'ok';
  }

  isStalled(party: PartyName): boolean {
    return this.conditionOf(party) === 'stalled';
  }

  problems(): string[] {
    return [...this.#conditions].flatMap(([party, condition]) =>
      condition === 'ok' ? [] : `${diskProblem(party, condition)}, so other signers are preferred`,
    );
  }

  /** Starts to time a sync of this party's disk. Dispose the result when the sync has finished. */
  watch(): Disposable {
    let isOverdue = false;
    // A disk that stalls in every sync would otherwise pass for healthy during the second one.
    const weight = this.clock.millis() < this.#stallEndedAt + SLOW_SYNCS.windowMillis ? SLOW_SYNCS.count : 1;
    const slow = this.#afterSteps(10, SLOW_SYNCS.millis, () => {
      this.#count(weight, 0);
      this.clock.after(SLOW_SYNCS.windowMillis, () => this.#count(-weight, 0));
    });
    const stalled = this.#afterSteps(2, STALL_MILLIS, () => {
      isOverdue = true;
      this.#count(0, 1);
    });
    return {
      [Symbol.dispose]: () => {
        slow[Symbol.dispose]();
        stalled[Symbol.dispose]();
        if (!isOverdue) return;
        this.#stallEndedAt = this.clock.millis();
        this.#count(0, -1);
      },
    };
  }

  receiveReport(peer: PartyName, condition: DiskCondition): void {
    this.#recovering.get(peer)?.[Symbol.dispose]();
    if (DISK_CONDITIONS.indexOf(condition) >= DISK_CONDITIONS.indexOf(this.conditionOf(peer)))
      this.#set(peer, condition);
    else
      this.#recovering.set(
        peer,
        this.clock.after(RECOVERY_MILLIS, () => this.#set(peer, condition)),
      );
  }

  /**
   * Calls `act` after `millis`, which are split among several timers in sequence. If the whole process is
   * paused or busy for a while, a single timer would fire as soon as it resumes, and a healthy disk would be
   * blamed. The further timers give the sync time to finish.
   */
  #afterSteps(steps: number, millis: number, act: () => void): Disposable {
    let timer: Disposable;
    const wait = (left: number): void => {
      timer = this.clock.after(millis / steps, left > 1 ? () => wait(left - 1) : act);
    };
    wait(steps);
    return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
  }

  #count(slowSyncs: number, overdue: number): void {
    this.#slowSyncs += slowSyncs;
    this.#overdue += overdue;
    this.#set(this.self, this.#overdue > 0 ? 'stalled' : this.#slowSyncs >= SLOW_SYNCS.count ? 'slow' : 'ok');
  }

  #set(party: PartyName, condition: DiskCondition): void {
    const before = this.conditionOf(party);
    if (condition === before) return;
    this.#conditions.set(party, condition);
    this.changed(party, condition, before);
  }
}
