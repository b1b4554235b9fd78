/** Describes what keeps the cluster's limits from working normally, and what the operator can do. */

import type { Clock } from '../../../core/clock.js';
import type { PartyName } from '../../../core/errors.js';
import type { FolderIdentity } from '../../approvals/spending/spending-file.js';

/** How long `status` warns after reservations have blocked a request. Requests are reviewed every minute. */
const RECENT_MILLIS = 150_000;

/** Honest parties reserve amounts only while they sign, which never blocks a limit for this long. */
const BLOCKED_MILLIS = 30_000;

const IGNORE = 'ecdsa-mpc approvals ignore-totals';

export const oldCopyProblem = (self: PartyName, { since, exposedBy }: FolderIdentity): string =>
  `${self} runs on an old copy of its state folder: ${exposedBy} showed a later report of it at ${new Date(since).toISOString()}. It serves no client, because changes since the copy are undone. Repeat your removals of clients, freezes and changes of settings, check that no application retries a call from since the copy, and then run \`ecdsa-mpc clients resume --self ${self}\``;

interface ProblemsContext {
  readonly self: PartyName;
  readonly clock: Clock;
}

export interface LimitState {
  /** The state folder, if it is an old copy that the operator has not confirmed. */
  readonly oldCopy: FolderIdentity | undefined;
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

  list({ oldCopy, awaited }: LimitState): string[] {
    const problems: string[] = [];
    if (oldCopy !== undefined) problems.push(oldCopyProblem(this.#context.self, oldCopy));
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
