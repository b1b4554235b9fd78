/** Describes what keeps the cluster's limits from working normally, and what the operator can do. */

import type { Clock } from '../../../core/clock.js';
import type { PartyName } from '../../../core/errors.js';
import type { FolderIdentity } from '../../approvals/spending/spending-file.js';

/** How long `status` warns of an old copy of the state folder. An operator still sees it after a weekend. */
const OLD_COPY_MILLIS = 3 * 24 * 60 * 60_000;

/** How long `status` warns after reservations have blocked a request. Requests are reviewed every minute. */
const RECENT_MILLIS = 150_000;

/** Honest parties reserve amounts only while they sign, which never blocks a limit for this long. */
const BLOCKED_MILLIS = 30_000;

const IGNORE = 'ecdsa-mpc approvals ignore-totals';

export const oldCopyProblem = (self: PartyName, { since, exposedBy }: FolderIdentity): string =>
  `${self} runs on an old copy of its state folder: ${exposedBy} showed a later report of it at ${new Date(since).toISOString()}. Limits count what the other parties report. Check the clients and settings, because changes since the copy are undone`;

interface ProblemsContext {
  readonly self: PartyName;
  readonly clock: Clock;
}

export interface LimitState {
  readonly identity: FolderIdentity;
  /** The peers whose reports this party needs before it can use its limits. */
  readonly awaited: readonly PartyName[];
}

export class LimitProblems {
  readonly #context: ProblemsContext;
  /** The current series of sessions that peers' reservations have blocked. The times are monotonic. */
  #blocked:
    | { readonly since: number; readonly latest: number; readonly by: readonly PartyName[] }
    | undefined;

  constructor(context: ProblemsContext) {
    this.#context = context;
  }

  /**
   * Whether peers' reservations have blocked every session for at least `BLOCKED_MILLIS`. Only the next
   * verdict resets this. It does not expire, because the attempts of an old request are minutes apart.
   */
  get isBlocked(): boolean {
    const blocked = this.#blocked;
    return blocked !== undefined && blocked.latest - blocked.since >= BLOCKED_MILLIS;
  }

  /** Called for each verdict on a session, with the peers whose reservations have made it fail. */
  judged(by: readonly PartyName[]): void {
    const latest = this.#context.clock.millis();
    const since = this.isBlocked || this.#isRecent(this.#blocked?.latest) ? this.#blocked!.since : latest;
    this.#blocked = by.length === 0 ? undefined : { since, latest, by };
  }

  list({ identity, awaited }: LimitState): string[] {
    const { self, clock } = this.#context;
    const problems: string[] = [];
    if (identity.exposedBy !== undefined && clock.now().getTime() < identity.since + OLD_COPY_MILLIS)
      problems.push(oldCopyProblem(self, identity));
    if (awaited.length > 0)
      problems.push(
        `limits count as used up until their period is over, or until more of ${awaited.join(', ')} have sent their spend totals. If a party is gone for good: ${IGNORE} PARTY`,
      );
    if (this.isBlocked && this.#isRecent(this.#blocked!.latest))
      problems.push(
        `requests wait because ${this.#blocked!.by.join(', ')} keeps the rest of a limit reserved. If no payment is being signed there: ${IGNORE} PARTY`,
      );
    return problems;
  }

  #isRecent(millis: number | undefined): boolean {
    return millis !== undefined && this.#context.clock.millis() - millis < RECENT_MILLIS;
  }
}
