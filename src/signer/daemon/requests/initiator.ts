/**
 * The `Initiator` class manages the requests that start at this party. It asks the other participants for
 * approval, and waits for approvers if the approval policy requires them. The scheduler then runs the
 * approved requests. A request keeps one id from start to end, even if it needs several attempts (tries to
 * execute it).
 *
 * Every attempt must pass the gate: the final check before this party commits to the operation. For a
 * signature, committing means releasing (sending or using) this party's partial signature. After the gate, a
 * request cannot be cancelled or rejected.
 *
 * This folder takes a request from its creation to its final state, at the initiator and at the other
 * participants.
 */

import { whenAborted } from '../../../core/abort-signal.js';
import { Condition } from '../../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import type { ResourceUsage } from '../../../core/usage.js';
import { tooLargeForDaemon } from '../../../policy/content/large-files.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import type { PartyEvent } from '../../party/events.js';
import type { OperationOutcome } from '../../party/operation.js';
import type { OperationRequest } from '../../party/operations/table.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import {
  type Decision,
  decisionForRecord,
  refusalOf,
  rejectionDecision,
} from '../approvals/approval-request.js';
import { hasTakenEffect } from '../approvals/majority-inputs.js';
import { approverRefusal, dependsOnRules, refusalError } from '../approvals/refusal.js';
import { MAX_REASON, MAX_REQUEST_BYTES } from '../control-messages.js';
import {
  approvalRequest,
  describeRequest,
  hasOtherHolders,
  isOutdated,
  paymentRequestOf,
  requestEvent,
  type ValidRequest,
  validateRequest,
} from '../validate-request.js';
import { Announcer } from './announcer.js';
import { Chooser, type Hold, type PeerFacts } from './chooser.js';
import { CutOffAttempts } from './cut-off-attempts.js';
import { callAtTime, expiryOf, lifetimeOf, tooLateTo } from './open-request.js';
import { type InitiatorContext, OwnRequest, type RequestCaller, type RequestEnd } from './own-request.js';
import { PeerAnswers } from './peer-answers.js';
import {
  afterStorageFailure,
  cancelled,
  expired,
  failureRecord,
  reasonForPeers,
  unfinished,
} from './request-errors.js';
import { effectRecord, recordFacts, recordRequested } from './request-records.js';
import type { ReviewableRequest } from './reviews.js';
import { Scheduler, type SchedulerListeners } from './scheduler.js';
import { withSignedOriginals } from './signed-originals.js';
import { alreadyDone, byCaller, mayHaveTakenEffect, stateAfter } from './states.js';

export class Initiator {
  /** Handles the messages that peers send about this party's requests. */
  readonly answers: PeerAnswers;
  readonly #context: InitiatorContext;
  /** The open (unfinished) requests by id, oldest first. */
  readonly #own = new Map<string, OwnRequest>();
  readonly #announcer: Announcer;
  readonly #chooser: Chooser;
  readonly #cutOffs: CutOffAttempts;
  readonly #scheduler: Scheduler;
  /** Signalled whenever a request has ended. */
  readonly #condition = new Condition();
  /** Set when the daemon is stopping. New requests fail with this error. */
  #stopping: MpcError | undefined;

  constructor(
    context: InitiatorContext,
    peers: PeerFacts,
    { used, ranDry, deferred }: Pick<SchedulerListeners, 'used' | 'ranDry' | 'deferred'>,
  ) {
    this.#context = context;
    this.#announcer = new Announcer(context);
    this.#chooser = new Chooser(context, this.#announcer, peers, (own) => this.#scheduler.changed(own));
    this.#cutOffs = new CutOffAttempts(context, this.#chooser);
    this.#scheduler = new Scheduler(context, this.#cutOffs, {
      waits: (own) => this.#chooser.consider(own),
      wasSlow: (own) => this.answers.wereSlow(own),
      used,
      ranDry,
      deferred: (own, error) => {
        this.#chooser.deferred(own, error);
        deferred(own, error);
      },
    });
    this.answers = new PeerAnswers(context, this.#own, this.#announcer, this.#chooser);
    whenAborted(context.signal, (error) => {
      this.#stopping ??= error;
      for (const own of this.#own.values()) own.end({ error });
    });
  }

  /** Whether a request is running or about to begin. */
  get isBusy(): boolean {
    return this.#scheduler.isBusy;
  }

  list(): readonly OwnRequest[] {
    return [...this.#own.values()];
  }

  find(id: string): OwnRequest | undefined {
    return this.#own.get(id);
  }

  /**
   * Returns the id of another request that has reserved the same key for exclusive use, if there is one. The
   * given request has to wait until that reservation ends.
   */
  keyTakenBy({ request }: OwnRequest): string | undefined {
    return this.#context.locks.takenBy(request.facts.key, request.id)?.id;
  }

  /** Returns what the request `id` still waits for, if a quorum has approved it. */
  holdOf(id: string): Hold | undefined {
    const own = this.#own.get(id);
    return own && this.#chooser.holdOf(own);
  }

  troubleOf(id: string): string | undefined {
    const own = this.#own.get(id);
    return own && this.#chooser.troubleOf(own);
  }

  usage(): Record<string, ResourceUsage> {
    return this.#announcer.usage();
  }

  /** Returns the number of consecutive requests that have failed because of `peer`. */
  failuresOf(peer: PartyName): number {
    return this.#chooser.failuresOf(peer);
  }

  /**
   * Validates and decodes a request of this party in the same way as its peers will. Throws `USAGE` if the
   * request is too long, and otherwise throws like {@link validateRequest}.
   */
  async validate(content: OperationRequest): Promise<ValidRequest> {
    const { limits, policyApprovals } = this.#context;
    const request = await this.#validate(content);
    if (!policyApprovals.isInForce) return request;
    return await withSignedOriginals(limits, request, (other) => this.#validate(other));
  }

  async #validate(content: OperationRequest): Promise<ValidRequest> {
    if (this.#stopping) throw this.#stopping;
    const { self, audit, policyApprovals } = this.#context;
    const asked = describeRequest(self, content);
    // An approval policy may be larger. Its parser has the limit.
    if (asked.bytes > MAX_REQUEST_BYTES && content.operation !== 'approvals') throw tooLargeForDaemon();
    const party = audit.unfinished().has(asked.id) ? { ...this.#context, isOpen: true } : this.#context;

    const request = await validateRequest(party, asked, policyApprovals.decides(content.operation));
    // The approval policy may have changed during the decoding. In that case decode again, because the
    // policy's lists of tokens and contracts affect the decoded fields.
    return isOutdated(this.#context, request) ? await this.#validate(content) : request;
  }

  /**
   * Writes the request to the audit log, and asks the participants for approval. The returned request must be
   * passed to {@link run}.
   */
  open(request: ValidRequest, caller: RequestCaller): OwnRequest {
    const { self, audit, settings, pool, clock, decisions, policyApprovals } = this.#context;
    if (this.#stopping) throw this.#stopping;
    caller.signal.throwIfAborted();
    const { id, operation, content } = request;
    const kind = operation.presignatures?.(content, request.participants);
    if (kind !== undefined && settings.presignatures !== 0) pool.want(kind);
    if (!caller.isResumed || !audit.unfinished().has(id)) recordRequested(this.#context, request);
    recordFacts(this.#context, request);
    const opened = decisions.ofApprovers.open(id, operation.name, request);
    const own = new OwnRequest(this.#chooser.quorumTracker(request), caller, clock.millis(), opened, self);
    this.#own.set(id, own);
    this.#scheduler.add(own);
    const expiry = expiryOf(request, this.#context);
    // Right after a start, no party has answered, so naming those that have not would blame the wrong ones.
    const hasExpiredWhileDown = paymentRequestOf(content) !== undefined && expiry <= clock.now().getTime();
    own.startTimer('expiry', () =>
      callAtTime(clock, expiry, lifetimeOf(request, settings), () =>
        own.endAfterAttempt({
          error:
            this.#chooser.holdOf(own) === 'rows' || hasExpiredWhileDown
              ? new MpcError('TIMEOUT', `the request ${id} has expired before all its payments could be paid`)
              : expired(own, this.#context, policyApprovals.waitsForPeople(request)),
          state: 'expired',
        }),
      ),
    );
    try {
      if (caller.isDurable || caller.isResumed) this.makeDurable(id);
      else own.followCaller();
      this.#emitToCallerAndOutput(own, requestEvent(self, request));
      if (caller.isResumed) this.#resume(own);
      const rejection = decisions.ofApprovers.rejectionOf(id)?.approval;
      if (rejection && !own.ending && own.commitState === 'uncommitted') this.refuse(id, rejection);
      if (own.ending === undefined) this.#ask(own);
    } catch (cause) {
      // The audit log already has the request, so it also needs a record of the failure. `run` writes that
      // record.
      own.end({ error: asMpcError(cause), state: 'failed' });
    }
    return own;
  }

  /** Makes the open request `id` durable, so that it survives its caller and restarts of the daemons. */
  makeDurable(id: string): void {
    const { audit, record, post } = this.#context;
    const own = this.#own.get(id);
    if (own === undefined || own.isDurable || own.hasEnded) return;
    own.makeDurable();
    if (!audit.unfinished().get(id)?.isDurable) record({ event: 'lasting', id });
    for (const peer of own.notified) post(peer, 'lasting', { id: own.id });
  }

  /**
   * Executes the request once enough parties have approved it. If a party fails, another party is asked in
   * its place where possible. Throws the error that ends the request. Also throws when the daemon stops,
   * although a durable request stays open in that case.
   */
  async run(own: OwnRequest): Promise<OperationOutcome> {
    try {
      // `#execute` would wait for the approval too, but waiting here saves memory. Its nested async calls
      // hold several kilobytes while they wait, and thousands of requests may wait for days.
      while (!own.isApproved && !own.signal.aborted) await own.condition.next();
      const outcome = await (own.caller.runBatchOperation
        ? this.#executeBatchOperation(own)
        : this.#execute(own));
      this.#chooser.succeeded(own);
      this.#reportEnd(own);
      return outcome;
    } catch (cause) {
      const { id, content, participants } = own.request;
      if (own.hasEnded || this.#context.signal.aborted || !hasTakenEffect(this.#context, id, content))
        throw this.#fail(own, asMpcError(cause));
      this.#record(
        own,
        { state: 'done', outcome: {}, parties: participants.parties },
        effectRecord(id, own.commitState),
      );
      this.#reportEnd(own);
      return {};
    } finally {
      own[Symbol.dispose]();
      this.#own.delete(own.request.id);
      this.#announcer.forget(own);
      this.#scheduler.remove(own);
      this.#condition.changed();
    }
  }

  /** Cancels the request `id`. Returns whether it was open. Throws `USAGE` if it is too late to cancel. */
  cancel(id: string, reason = cancelled()): boolean {
    const own = this.#own.get(id);
    if (own !== undefined && (own.commitState !== 'uncommitted' || own.state === 'done'))
      throw tooLateTo('cancellation', id, own.commitState);
    own?.end(byCaller(reason));
    return own !== undefined;
  }

  /**
   * Ends the durable request `id` with `error`, as if its caller had given up. Unlike {@link cancel}, this
   * works even after the request has passed the gate. It also works for a request that this daemon could not
   * resume, and that therefore exists only in the audit log.
   */
  giveUp(id: string, error: MpcError, state = byCaller(error).state): void {
    const own = this.#own.get(id);
    if (own !== undefined) own.end({ error, state });
    else this.answers.giveUp(id, { error, state });
  }

  /**
   * Stops starting new attempts, because the daemon is stopping. A running attempt may still succeed. Any
   * other request ends with `error`, but a durable request is resumed at the next start.
   */
  stop(error: MpcError): void {
    this.#stopping = error;
    for (const own of this.#own.values()) own.endAfterAttempt({ error });
  }

  /** Resolves when no request is left. If `signal` is aborted first, rejects with its reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#own.size === 0, signal);
  }

  /**
   * Handles a report from the peer `from`: it has released its partial signature for the request `id`. `name`
   * identifies the attempt in which it did so.
   */
  given(from: PartyName, id: string, name: Uint8Array): void {
    const own = this.#own.get(id);
    if (own?.hasEnded !== false || own.request.operation.name !== 'sign') return;
    if (own.notified.has(from) || own.unrecalled?.has(from)) this.#cutOffs.given(own, from, name);
  }

  /** Ends the request `id`, which an approver has rejected. Throws `USAGE` if it is too late to reject. */
  refuse(id: string, rejection: PasskeyApproval): void {
    const own = this.#own.get(id);
    if (own === undefined) return;
    if (own.commitState !== 'uncommitted' || own.state === 'done')
      throw tooLateTo('rejection', id, own.commitState);
    if (own.hasEnded) return;
    this.#decide(own, rejectionDecision('policy', approverRefusal(rejection)));
  }

  /**
   * Returns the request `id` for `reviews.ts`, which evaluates the approval rules again. Returns undefined if
   * the request is not waiting, or if it is a running batch operation on many keys. In such a batch, each key
   * has its own request, which is reviewed separately.
   */
  reviewed(id: string): ReviewableRequest | undefined {
    const own = this.#own.get(id);
    if (
      own?.step !== 'waiting' ||
      own.ending ||
      own.commitState === 'partial-released' ||
      (own.caller.runBatchOperation && own.isApproved)
    )
      return undefined;
    return {
      request: own.toReview,
      isApproved: own.quorumTracker.approvals.has(own.self),
      redecode: (valid) => this.#redecode(own, valid),
      finish: () => own.end(alreadyDone()),
      proceed: this.#chooser.holdOf(own) ? () => this.#chooser.consider(own) : undefined,
      reopen: () => {
        this.#revoke(own);
        this.#decideHere(own);
        if (this.#context.policyApprovals.isWaiting(id)) this.#chooser.askAll(own);
        this.#chooser.consider(own);
      },
      refuse: (decision) => this.#decide(own, decision),
    };
  }

  #redecode(own: OwnRequest, valid: ValidRequest): void {
    const haveHoldersChanged = hasOtherHolders(this.#context, own.toReview);
    own.headStart?.callOff();
    own.redecode(valid);
    this.#scheduler.changed(own);
    if (haveHoldersChanged) this.#chooser.holdersChanged(own);
    this.#chooser.consider(own);
  }

  #revoke(own: OwnRequest): void {
    this.#context.record({ event: 'proposed', id: own.request.id });
    own.headStart?.callOff();
    own.quorumTracker.forgetAnswer(own.self);
    this.#chooser.consider(own);
  }

  /**
   * Restores the state of a durable request from the audit log after a restart. The log may be an old copy,
   * so this also asks the holders whether the request has already ended.
   */
  #resume(own: OwnRequest): void {
    const { audit, record, clock } = this.#context;
    this.#cutOffs.resume(own);
    const { id, made, facts } = own.request;
    const logged = audit.unfinished().get(id)!;
    // Attempt numbers from before the restart must not be reused. They are part of the names of protocol
    // sessions, which must be unique. So continue counting from the request's age in milliseconds, which is
    // higher than every earlier attempt number.
    own.continueAfter(Math.max(0, clock.now().getTime() - made));
    own.restoreCommitment(logged);
    if (hasTakenEffect(this.#context, id, own.request.content)) {
      own.end(alreadyDone());
      return;
    }
    if (logged.commitState === 'partial-released' && own.commitState !== 'partial-released')
      throw partialNotStoredError();
    if (logged.isApproved && logged.commitState !== 'partial-released')
      record({ event: 'proposed', id, quorum: facts.quorum, receivers: facts.receivers });
    const rejection = this.#context.decisions.restore(logged);
    if (rejection === undefined) this.answers.recall(own);
    else this.#decide(own, rejectionDecision('policy', approverRefusal(rejection)));
  }

  /**
   * Starts this party's own decision, and sends the request to the peers. A request that waits for approvers
   * goes to every holder. So does one that they have approved before a restart, since they can still
   * reject it.
   */
  #ask(own: OwnRequest): void {
    const { self, isUp, audit, policyApprovals } = this.#context;
    const { quorumTracker } = own;
    const { id } = own.request;
    if (own.commitState === 'partial-released') quorumTracker.approve(self, 'any');
    else this.#decideHere(own);
    if (policyApprovals.isWaiting(id) || audit.unfinished().get(id)?.approvals.length)
      quorumTracker.askAll(isUp);
    for (const peer of quorumTracker.asked.keys()) this.#announcer.announce(own, peer);
    this.#chooser.consider(own);
    this.#tryHeadStart(own);
  }

  /**
   * Starts the first attempt without waiting for the peers' answers, which saves a round trip. This happens
   * only if this party has approved the request, and the peers are likely to approve it immediately.
   */
  #tryHeadStart(own: OwnRequest): void {
    const { quorumTracker, caller, self } = own;
    if (quorumTracker.isToAll || caller.isResumed || !quorumTracker.approvals.has(self)) return;
    if (this.answers.areQuick(own) && !paymentRequestOf(own.request.content))
      this.#scheduler.tryHeadStart(own);
  }

  #decideHere(own: OwnRequest): void {
    const { self, record, policyApprovals } = this.#context;
    const { id, operation } = own.request;
    if (policyApprovals.decides(operation.name)) void this.#waitForApprovers(own);
    else {
      record({ event: 'decided', id, decision: 'approved', by: 'asker' });
      own.quorumTracker.approve(self, 'any');
    }
  }

  async #waitForApprovers(own: OwnRequest): Promise<void> {
    const { signal } = own;
    try {
      const decision = await this.#context.policyApprovals.wait(approvalRequest(own.request), signal);
      if (!signal.aborted) this.#decide(own, decision);
    } catch (error) {
      own.end({ error: asMpcError(error), state: 'failed' });
    }
  }

  #decide(own: OwnRequest, decided: Decision): void {
    const { self, record } = this.#context;
    const { id } = own.request;
    const event = { event: 'decided', id, ...decisionForRecord(decided) } as const;
    if (decided.decision === 'approved') {
      record(event);
      own.quorumTracker.approve(self, 'any');
      this.#chooser.consider(own);
      this.#tryHeadStart(own);
    } else {
      const refusal = refusalOf(decided);
      const error = refusalError(self, refusal, own.request);
      // In two cases, end the request without writing the rejection as a `decided` record:
      //
      // - The request has passed the gate, so it may have been executed despite the rejection.
      // - The audit log already has this party's approval, and accepts no second decision.
      if (own.commitState !== 'uncommitted' || this.#context.audit.unfinished().get(id)?.isApproved) {
        own.end({ error, state: 'rejected' });
        return;
      }
      this.#record(
        own,
        { state: 'rejected', error, isByRules: dependsOnRules(refusal), refusal: refusal.type },
        event,
      );
      own.end({ error, state: 'rejected' });
    }
    this.#emitToCallerAndOutput(own, { event: 'decision', party: self, id, ...decisionForRecord(decided) });
  }

  async #executeBatchOperation(own: OwnRequest): Promise<OperationOutcome> {
    // Remove the batch operation from the scheduler. Otherwise the daemon would count as busy for the whole
    // batch, and would create no presignatures between one key and the next.
    this.#scheduler.remove(own);
    await own.caller.runBatchOperation!(own);
    own.signal.throwIfAborted();
    const parties = own.request.participants.parties;
    this.#record(own, { state: 'done', outcome: {}, parties }, { event: 'done', id: own.request.id });
    return {};
  }

  /** Runs attempts until one succeeds, or no quorum is left. */
  async #execute(own: OwnRequest): Promise<OperationOutcome> {
    for (;;)
      try {
        return await this.#scheduler.run(own);
      } catch (cause) {
        const error = asMpcError(cause);
        const isOfAttempt = own.ending === undefined;
        // Before this party has released its partial signature, the failed attempt cannot produce a
        // signature. Afterwards it can, and another quorum would then create a second one.
        const mayTryAgain = isOfAttempt && own.commitState !== 'partial-released';
        if (mayTryAgain && this.#chooser.tryAgain(own, error)) continue;
        if (!mayTryAgain && (isOfAttempt || own.ending?.state === 'expired'))
          this.#chooser.blame(own, error, isOfAttempt);
        throw error;
      }
  }

  /**
   * Records the failure of the request, and returns the error for the caller. If a durable request fails only
   * because the daemon is stopping, nothing is recorded, and the request stays open.
   */
  #fail(own: OwnRequest, thrown: MpcError): MpcError {
    const { ending, quorumTracker } = own;
    if (own.isDurable && ending !== undefined && ending.state === undefined)
      return asMpcError(afterStorageFailure(ending.error, own.request.id));
    // If an operation other than signing fails after the gate, its outcome is unknown. For signing, that
    // depends instead on whether the partial signature was released.
    const isOutcomeUnknown = own.commitState !== 'uncommitted' && own.request.operation.name !== 'sign';
    const failure = isOutcomeUnknown
      ? mayHaveTakenEffect(thrown)
      : own.partialSignature === 'released'
        ? unfinished(thrown)
        : thrown;
    const isByApprover = this.#context.decisions.ofApprovers.rejectionOf(own.request.id) !== undefined;
    const state = isOutcomeUnknown ? 'undecided' : stateAfter(failure, ending);
    const cause = state !== 'undecided' && isByApprover ? (ending?.error ?? failure) : failure;
    const error = isByApprover ? cause : this.#chooser.withHints(own, cause);
    const isByRules =
      state === 'rejected' &&
      !isByApprover &&
      [...quorumTracker.withheld.values()].some(({ by }) => by === 'rules');
    const refusal = isByApprover ? 'person' : quorumTracker.obstacle?.refusal;
    if (!own.hasEnded)
      this.#record(own, { state, error, isByRules, refusal }, failureRecord(own.request.id, error, state));
    this.#reportEnd(own, error);
    return error;
  }

  #record(own: OwnRequest, end: RequestEnd, event: AuditEvent): void {
    own.conclude(end, this.#context.rows.isUsed(own.request.id));
    this.#context.record(event);
  }

  /** Reports the final state to the peers and in the daemon's output. */
  #reportEnd(own: OwnRequest, failure?: MpcError): void {
    const error = own.state === 'done' ? undefined : failure;
    const { emit, self: party } = this.#context;
    const { id, from, operation, participants } = own.request;
    this.answers.reportEnd(own, {
      code: error?.code ?? '',
      reason: error ? reasonForPeers(operation.name, own.state, error) : '',
      parties: [...participants.parties],
    });
    emit({
      event: 'request-ended',
      party,
      id,
      from,
      operation: operation.name,
      done: error === undefined,
      state: own.state,
      code: error?.code,
      reason: error && legible(error.message, MAX_REASON),
    });
  }

  #emitToCallerAndOutput(own: OwnRequest, event: PartyEvent): void {
    own.caller.emit(event);
    this.#context.emit(event);
  }
}

const partialNotStoredError = (): MpcError =>
  new MpcError('UNDECIDED', 'the daemon stopped after sending its partial signature, which is not stored', {
    hint: 'treat the message as signed until you know that it is not',
  });
