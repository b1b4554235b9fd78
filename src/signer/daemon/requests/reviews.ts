/**
 * Reviews the open (unfinished) requests. A *review* computes the *verdict* on a request again: whether the
 * approval policy allows it, refuses it or needs approvers. The request is then updated accordingly. A review
 * happens when an input of the verdict has changed, such as the approval policy or the key.
 *
 * Thousands of requests may be waiting, so they are reviewed in slices, with pauses in between. A late review
 * is harmless, because gate.ts computes the verdict once more just before this party commits to an operation.
 */

import { asMpcError, type MpcError } from '../../../core/errors.js';
import { toldOf } from '../../../mpc/protocol/session/blame.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import { freezeOf } from '../../party/operations/unfreeze.js';
import { NotHolderError } from '../../party/request-fields.js';
import { OUTDATED } from '../../storage/audit/proposal.js';
import { type Decision, rejectionDecision } from '../approvals/approval-request.js';
import { hasTakenEffect } from '../approvals/majority-inputs.js';
import { NoPolicyError, outdatedProposalError } from '../approvals/policy-file.js';
import { previousOf } from '../approvals/stored-changes.js';
import type { DaemonContext } from '../context.js';
import { MAX_REASON } from '../control-messages.js';
import {
  approvalRequest,
  decodeAgain,
  entriesOf,
  hasOtherHolders,
  isOutdated,
  type ReceivedRequest,
  type ValidRequest,
} from '../validate-request.js';
import { recordFacts } from './request-records.js';

/**
 * How often all requests are reviewed. Time alone can change a verdict: approvals expire, and rules can
 * depend on the time of day and on the spend totals.
 */
const PERIOD_MILLIS = 60_000;
/**
 * The size of a slice, in units of work. After this much work, the review pauses for `PAUSE_MILLIS`, so that
 * the daemon can do other things. Each of these counts as one unit: a message, a contract call inside a
 * message, and a key in a batch operation on many keys.
 */
const SLICE = 32;
const PAUSE_MILLIS = 10;
/**
 * The delay between a change of a key and the review of the requests for that key. The holders finish the
 * change at slightly different times, and the delay lets the slower holders catch up.
 */
const KEY_CHANGE_DELAY_MILLIS = 1_000;

/** An open request that is not running, with the actions that a review can take on it. */
export interface ReviewableRequest {
  readonly request: ValidRequest;
  readonly isApproved: boolean;
  readonly redecode: (request: ValidRequest) => void;
  readonly reopen: () => void;
  /** Called after the review of a request that is not approved. The reason for its wait may have changed. */
  readonly stillWaits?: () => void;
  /** Set for an approved request that is held back, as by a freeze. Lets it run if the hold has ended. */
  readonly proceed?: (() => void) | undefined;
  /**
   * Ends the request as done. Used for a policy change or an `unfreeze` that is already in effect at this
   * party, for example because a peer has relayed the result.
   */
  readonly finish: () => void;
  readonly refuse: (decision: Decision) => void;
}

/**
 * A source of open requests: the `Initiator` for this party's own requests, or the `Participant` for those of
 * peers.
 */
interface RequestSource {
  list(): readonly { readonly request: ReceivedRequest }[];
  reviewed(id: string): ReviewableRequest | undefined;
}

/**
 * Returns the refusal of a request that does not fit this party's keys or settings, or that cannot be
 * decoded.
 */
export const failedCheck = (cause: unknown): Decision =>
  rejectionDecision('rule', {
    type: cause instanceof NotHolderError ? 'not-holder' : 'check',
    reason: cause instanceof NoPolicyError ? cause.message : toldOf(asMpcError(cause), MAX_REASON),
  });

const ALREADY_LIFTED = rejectionDecision('rule', {
  type: 'check',
  reason: `the freeze is already lifted, so the proposal is ${OUTDATED}`,
});

type Timer = 'period' | 'slice' | 'keys' | 'recovery';

export class Reviews implements Disposable {
  readonly #context: DaemonContext;
  readonly #roles: readonly [RequestSource, RequestSource];
  readonly #fatal: (error: MpcError) => void;
  /** The ids of the requests that still have to be reviewed, in order. */
  readonly #due = new Set<string>();
  readonly #decoding = new Set<string>();
  readonly #changedKeys = new Set<string | undefined>();
  readonly #timers = new Map<Timer, Disposable>();

  constructor(
    context: DaemonContext,
    roles: readonly [RequestSource, RequestSource],
    fatal: (error: MpcError) => void,
  ) {
    this.#context = context;
    this.#roles = roles;
    this.#fatal = fatal;
  }

  /**
   * Schedules the periodic review. Called when a request is opened, because the passage of time can change
   * its verdict.
   */
  opened(): void {
    if (this.#context.policyApprovals.file.policy !== undefined)
      this.#after('period', PERIOD_MILLIS, () => this.reviewAll());
  }

  /**
   * Queues the affected requests for review. Starts at once, unless the review is in a pause between two
   * slices. Pauses are not cut short, because a flood of changes would then keep the daemon busy.
   */
  reviewAll(isAffected: (request: ReceivedRequest) => boolean = () => true): void {
    for (const role of this.#roles)
      for (const { request } of role.list()) if (isAffected(request)) this.#due.add(request.id);
    if (this.#due.size > 0) this.opened();
    if (!this.#timers.has('slice')) this.#slice();
  }

  /** Schedules a review of the peers' requests, which may have waited for this party's recovery. */
  recoveryChanged(): void {
    this.#after('recovery', PAUSE_MILLIS, () => this.reviewAll(({ from }) => from !== this.#context.self));
  }

  /** Schedules a review of the requests for a key whose name or holders may have changed. */
  keyChanged(key: string): void {
    this.#changedKeys.add(key);
    this.#after('keys', KEY_CHANGE_DELAY_MILLIS, () => {
      const keys = new Set(this.#changedKeys);
      this.#changedKeys.clear();
      this.reviewAll(({ facts }) => keys.has(facts.key));
    });
  }

  /** Reviews one request. Returns the amount of work, in the units of {@link SLICE}. */
  review(id: string): number {
    const { policyApprovals } = this.#context;
    const reviewed = this.#find(id);
    if (reviewed === undefined) return 1;
    const { request, isApproved } = reviewed;
    try {
      if (hasTakenEffect(this.#context, id, request.content)) reviewed.finish();
      else if (!isApproved && this.#liftsNothing(request)) reviewed.refuse(ALREADY_LIFTED);
      else if (isOutdated(this.#context, request))
        this.#decode(request).catch((cause: unknown) => this.#failed(cause));
      else if (!isApproved) {
        policyApprovals.settle(approvalRequest(request));
        reviewed.stillWaits?.();
      } else if (!policyApprovals.upholds(approvalRequest(request))) reviewed.reopen();
      else reviewed.proceed?.();
    } catch (cause) {
      this.#failed(cause);
    }
    return (
      entriesOf(request.content)?.length ??
      request.messages.reduce((sum, { calls }) => sum + (calls?.length ?? 1), 0)
    );
  }

  [Symbol.dispose](): void {
    for (const timer of this.#timers.values()) timer[Symbol.dispose]();
  }

  #find(id: string): ReviewableRequest | undefined {
    return this.#roles[0].reviewed(id) ?? this.#roles[1].reviewed(id);
  }

  /**
   * Whether this party asks to lift a freeze that another request has lifted. A peer's request does not
   * count, because that peer may have missed the lifting, and then needs its own request.
   */
  #liftsNothing({ from, content }: ValidRequest): boolean {
    const { self, store } = this.#context;
    return content.operation === 'unfreeze' && from === self && freezesOf(store).isLifted(freezeOf(content));
  }

  async #decode(request: ValidRequest): Promise<void> {
    const context = this.#context;
    const { locks, policyApprovals } = context;
    const {
      id,
      from,
      facts: { key },
    } = request;
    if (this.#decoding.has(id)) return;
    // The key has new holders, but is still reserved, so the resharing may not be over. Review later: a new
    // holder refuses requests until it has finished the resharing.
    if (hasOtherHolders(context, request) && locks.takenBy(key, id)) return this.keyChanged(key!);
    const { policy } = policyApprovals.file;
    const outdated = (): Decision => failedCheck(outdatedProposalError(context.self));
    const proposed = request.content.operation === 'approvals' ? request.content.text : undefined;
    // Another request has made the same change.
    if (proposed !== undefined && proposed === policy?.text && policyApprovals.file.isByRequest)
      return this.#find(id)?.refuse(outdated());
    this.#decoding.add(id);
    try {
      const decoded = await decodeAgain(context, request).finally(() => this.#decoding.delete(id));
      const reviewed = this.#find(id);
      if (reviewed?.request === request) {
        recordFacts(context, decoded);
        reviewed.redecode(decoded);
      }
    } catch (cause) {
      if (asMpcError(cause).code === 'FILE' || policyApprovals.isBehind(from)) return;
      const isOvertaken = proposed !== undefined && previousOf(proposed) !== policy?.hash;
      if (policy === policyApprovals.file.policy)
        return this.#find(id)?.refuse(isOvertaken ? outdated() : failedCheck(cause));
    }
    this.review(id);
  }

  /**
   * Shuts the daemon down if `cause` is a bug. Other errors need no handling here. If a key could not be
   * read, the next periodic review tries again. If the audit log has failed, the daemon shuts down anyway.
   */
  #failed(cause: unknown): void {
    const error = asMpcError(cause);
    if (error.code === 'BUG') this.#fatal(error);
  }

  #slice(): void {
    let workDone = 0;
    for (const id of this.#due) {
      if (workDone >= SLICE) {
        this.#after('slice', PAUSE_MILLIS, () => this.#slice());
        return;
      }
      this.#due.delete(id);
      workDone += Math.max(this.review(id), 1);
    }
  }

  #after(name: Timer, millis: number, act: () => void): void {
    const { clock, signal } = this.#context;
    if (this.#timers.has(name) || signal.aborted) return;
    this.#timers.set(
      name,
      clock.after(millis, () => {
        this.#timers.delete(name);
        act();
      }),
    );
  }
}
