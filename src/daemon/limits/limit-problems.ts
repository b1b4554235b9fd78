/** Describes what keeps the cluster's limits from working normally, and what the operator can do. */
import type { TotalKey } from '../../approvals/spend-entries.js';
import type { FolderIdentity } from '../../approvals/spending-file.js';
import { decimal, MAX_DECIMALS } from '../../content/amount.js';
import type { Clock } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';
import type { LimitUse } from './cluster-totals.js';

/** How long an old copy is reported. That is long enough for an operator to see it after a weekend. */
const OLD_COPY_MILLIS = 3 * 24 * 60 * 60_000;

/** How long an obstacle is reported after a request has met it. Requests are reviewed every minute. */
const RECENT_MILLIS = 150_000;

/** Honest parties reserve amounts only while they sign, which never blocks a limit for this long. */
const BLOCKED_MILLIS = 30_000;

const MAX_DISPUTES = 10;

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
  readonly uses: () => readonly (readonly [TotalKey, LimitUse])[];
}

export class LimitProblems {
  readonly #context: ProblemsContext;
  /** When a request last waited because of a contradicted figure. All times are of the monotonic clock. */
  #disputedAt = Number.NEGATIVE_INFINITY;
  /** Set while the reservations of peers have made every session fail, from `since` to `latest`. */
  #blocked:
    | { readonly since: number; readonly latest: number; readonly by: readonly PartyName[] }
    | undefined;

  constructor(context: ProblemsContext) {
    this.#context = context;
  }

  /**
   * Whether the reservations of peers have made every session fail for a long time. This lasts until the next
   * verdict, because a request that has waited for hours pauses for minutes.
   */
  get isBlocked(): boolean {
    const blocked = this.#blocked;
    return blocked !== undefined && blocked.latest - blocked.since >= BLOCKED_MILLIS;
  }

  disputed(): void {
    this.#disputedAt = this.#context.clock.millis();
  }

  /** Called for each verdict on a session, with the peers whose reservations have made it fail. */
  judged(by: readonly PartyName[]): void {
    const latest = this.#context.clock.millis();
    const since = this.isBlocked || this.#isRecent(this.#blocked?.latest) ? this.#blocked!.since : latest;
    this.#blocked = by.length === 0 ? undefined : { since, latest, by };
  }

  list({ identity, awaited, uses }: LimitState): string[] {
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
    if (this.#isRecent(this.#disputedAt)) problems.push(...uses().flatMap(disputesIn).slice(0, MAX_DISPUTES));
    return problems;
  }

  #isRecent(millis: number | undefined): boolean {
    return millis !== undefined && this.#context.clock.millis() - millis < RECENT_MILLIS;
  }
}

function disputesIn([{ rule, sum, period }, { quorums }]: readonly [TotalKey, LimitUse]): string[] {
  const amount = (units: bigint): string => decimal(units, MAX_DECIMALS);
  return quorums.flatMap(({ signers, party, units, sources, contradiction }) => {
    const who = signers.length === 0 ? 'it' : signers.join(' and ');
    if (sources !== undefined)
      return `requests wait because a figure for the ${sum} per ${period} of "${rule}" cannot be verified: ${party} reports that ${who} signed ${amount(units)}, which is second-hand. That is normal after a machine or certificate was replaced, or a party removed. If one of ${sources.join(', ')} reports too much: ${IGNORE} PARTY`;
    if (contradiction === undefined) return [];
    return `requests wait because the figures differ for the ${sum} per ${period} of "${rule}": ${party} reports that ${who} signed ${amount(units)}, and ${contradiction.party} reports ${amount(contradiction.units)}. Compare their audit logs; a recovered party reports too little. If one reports too much: ${IGNORE} PARTY`;
  });
}
