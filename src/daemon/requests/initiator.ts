/**
 * The initiator keeps the requests of this party's own users, each under one id from its start to its end. It asks the
 * participants, and waits for people where the approval policy decides. The scheduler then runs the approved requests.
 */

import type { PersonalApproval } from '../../approvals/assertion.js';
import { whenAborted } from '../../core/abort-signal.js';
import { Condition } from '../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import type { Usage } from '../../core/usage.js';
import type { PartyEvent } from '../../party/events.js';
import type { Outcome } from '../../party/operations/operation.js';
import type { Request } from '../../party/operations/table.js';
import { toldOf } from '../../protocol/session/blame.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import { type Decision, recorded, refusalOf, rejecting } from '../approvals/approval-request.js';
import { hasTakenEffect } from '../approvals/majority-inputs.js';
import { isByRules, personRefusal, refusalError } from '../approvals/why-not.js';
import { MAX_REASON, MAX_REQUEST_BYTES } from '../control-messages.js';
import { Announcer } from './announcer.js';
import { Chooser } from './chooser.js';
import { CutOffAttempts } from './cut-off-attempts.js';
import { at, expiryOf, tooLateTo } from './open-request.js';
import { type Caller, type InitiatorContext, OwnRequest, type RequestEnd } from './own-request.js';
import { PeerAnswers } from './peer-answers.js';
import { afterStorageFailure, cancelled, expired, tooLong, unfinished } from './request-errors.js';
import { effectRecord, recordFacts, recordRequested } from './request-records.js';
import type { Reviewed } from './reviews.js';
import { Scheduler, type SchedulerListeners } from './scheduler.js';
import { alreadyDone, byCaller, mayHaveTakenEffect, stateAfter } from './states.js';
import {
  approvalRequest,
  describeRequest,
  failureRecord,
  hasOtherHolders,
  isOutdated,
  requestEvent,
  type ValidRequest,
  validateRequest,
} from './validate-request.js';

export class Initiator {
  /** Takes the messages of peers about these requests. */
  readonly answers: PeerAnswers;
  readonly #context: InitiatorContext;
  /** By id, the oldest first. */
  readonly #own = new Map<string, OwnRequest>();
  readonly #announcer: Announcer;
  readonly #chooser: Chooser;
  readonly #cutOffs: CutOffAttempts;
  readonly #scheduler: Scheduler;
  /** Changes when a request has ended. */
  readonly #condition = new Condition();
  /** Why nothing more begins. */
  #stopping: MpcError | undefined;

  /** `isStale` tells whether a peer's shares do not fit those of this party. */
  constructor(
    context: InitiatorContext,
    isStale: (peer: PartyName) => boolean,
    { used, deferred }: Pick<SchedulerListeners, 'used' | 'deferred'>,
  ) {
    this.#context = context;
    this.#announcer = new Announcer(context);
    this.#chooser = new Chooser(context, this.#announcer, isStale, (own) => this.#scheduler.changed(own));
    this.#cutOffs = new CutOffAttempts(context, this.#chooser);
    this.#scheduler = new Scheduler(context, this.#cutOffs, {
      waits: (own) => this.#chooser.consider(own),
      wasSlow: (own) => this.answers.wereSlow(own),
      used,
      deferred: (own, error) => {
        this.#chooser.passOverBusy(own, error);
        deferred(own, error);
      },
    });
    this.answers = new PeerAnswers(context, this.#own, this.#announcer, this.#chooser);
    whenAborted(context.signal, (error) => {
      this.#stopping ??= error;
      for (const own of this.#own.values()) own.end({ error });
    });
  }

  /** Whether a request runs or is about to begin. */
  get isBusy(): boolean {
    return this.#scheduler.isBusy;
  }

  list(): readonly OwnRequest[] {
    return [...this.#own.values()];
  }

  find(id: string): OwnRequest | undefined {
    return this.#own.get(id);
  }

  /** The id of another request that has the key reserved or to itself: `own` waits for its end. */
  keyTakenBy({ request }: OwnRequest): string | undefined {
    return this.#context.locks.takenBy(request.facts.key, request.id)?.id;
  }

  usage(): Record<string, Usage> {
    return this.#announcer.usage();
  }

  /** How many requests in a row have failed because of `peer`. */
  failuresOf(peer: PartyName): number {
    return this.#chooser.failuresOf(peer);
  }

  /** Reads a request of this party as its peers will. Throws `USAGE` for too long a request, and as {@link validateRequest} does. */
  async read(content: Request): Promise<ValidRequest> {
    if (this.#stopping) throw this.#stopping;
    const { self, audit, policyApprovals } = this.#context;
    const asked = describeRequest(self, content);
    if (asked.bytes > MAX_REQUEST_BYTES) throw tooLong();
    const party = audit.unfinished().has(asked.id) ? { ...this.#context, isOpen: true } : this.#context;

    const request = await validateRequest(party, asked, policyApprovals.decides(content.operation));
    // With the lists of another approval policy, the facts may be others.
    return isOutdated(this.#context, request) ? await this.read(content) : request;
  }

  /** Records the request, and asks the participants for approval. The caller must pass the result to {@link run}. */
  open(request: ValidRequest, caller: Caller): OwnRequest {
    const { self, audit, settings, pool, clock, statements } = this.#context;
    if (this.#stopping) throw this.#stopping;
    caller.signal.throwIfAborted();
    const { id, operation, content } = request;
    const kind = operation.presignatures?.(content, request.participants);
    if (kind !== undefined && settings.presignatures !== 0) pool.want(kind);
    if (!caller.isResumed || !audit.unfinished().has(id)) recordRequested(this.#context, request);
    recordFacts(this.#context, request);
    const decisions = statements.decisions.open(id, operation.name, request);
    const own = new OwnRequest(this.#chooser.quorumTracker(request), caller, clock.millis(), decisions, self);
    this.#own.set(id, own);
    this.#scheduler.add(own);
    own.startTimer('expiry', () =>
      at(clock, expiryOf(request, this.#context), settings.requestTimeoutMillis, () =>
        own.endAfterAttempt({ error: expired(own, this.#context), state: 'expired' }),
      ),
    );
    try {
      if (caller.lasts || caller.isResumed) this.keep(id);
      else own.followCaller();
      this.#tell(own, requestEvent(self, request));
      if (caller.isResumed) this.#resume(own);
      const rejection = statements.decisions.rejectionOf(id)?.approval;
      if (rejection && !own.ending && !own.isCommitted) this.refuse(id, rejection);
      if (own.ending === undefined) this.#ask(own);
    } catch (cause) {
      // The request is on record, so its end must be recorded, too.
      own.end({ error: asMpcError(cause), state: 'failed' });
    }
    return own;
  }

  /** Lets the open request `id` outlive its caller and the daemons. */
  keep(id: string): void {
    const { audit, record, post } = this.#context;
    const own = this.#own.get(id);
    if (own === undefined || own.lasts || own.hasEnded) return;
    own.makeDurable();
    if (!audit.unfinished().get(id)?.lasts) record({ event: 'lasting', id });
    for (const peer of own.notified) post(peer, 'lasting', { id: own.id });
  }

  /**
   * Carries out the request once enough parties have approved it. If some parties fail and others can take their place, the
   * others are asked. Throws what ends the request. When the daemon stops, a lasting request stays open, and this throws, too.
   */
  async run(own: OwnRequest): Promise<Outcome> {
    try {
      // Thousands of requests may wait here for days. The calls below would hold some kilobytes for each.
      while (!own.isApproved && !own.signal.aborted) await own.condition.next();
      const outcome = await (own.caller.runLot ? this.#carryOutLot(own) : this.#carryOut(own));
      this.#chooser.succeeded(own);
      this.#tellEnd(own);
      return outcome;
    } catch (cause) {
      const { id, content, participants } = own.request;
      if (own.hasEnded || this.#context.signal.aborted || !hasTakenEffect(this.#context, id, content))
        throw this.#fail(own, asMpcError(cause));
      this.#record(
        own,
        { state: 'done', outcome: {}, parties: participants.parties },
        effectRecord(id, own.isCommitted),
      );
      this.#tellEnd(own);
      return {};
    } finally {
      own[Symbol.dispose]();
      this.#own.delete(own.request.id);
      this.#announcer.forget(own);
      this.#scheduler.remove(own);
      this.#condition.changed();
    }
  }

  /** Withdraws the request `id`. Returns whether it was open. Throws `USAGE` when it is too late. */
  cancel(id: string, reason = cancelled()): boolean {
    const own = this.#own.get(id);
    if (own?.isCommitted || own?.state === 'done') throw tooLateTo('cancellation', id, own.isReleased);
    own?.end(byCaller(reason));
    return own !== undefined;
  }

  /** Ends the lasting request `id` as its caller would, however far it is. It may be one that this daemon cannot read again. */
  giveUp(id: string, error: MpcError, state = byCaller(error).state): void {
    const own = this.#own.get(id);
    if (own !== undefined) own.end({ error, state });
    else this.answers.giveUp(id, { error, state });
  }

  /** Begins nothing more. Requests that do not last end with `error`, unless their running attempt succeeds. */
  stop(error: MpcError): void {
    this.#stopping = error;
    for (const own of this.#own.values()) own.endAfterAttempt({ error });
  }

  /** Resolves when no request is left. Rejects with the signal's reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#own.size === 0, signal);
  }

  /** `from` has given its partial signature for the request `id` in the attempt `name`. */
  given(from: PartyName, id: string, name: Uint8Array): void {
    const own = this.#own.get(id);
    if (own?.hasEnded !== false || own.request.operation.name !== 'sign') return;
    if (own.notified.has(from) || own.unrecalled?.has(from)) this.#cutOffs.given(own, from, name);
  }

  /** Ends the request `id`, which a person has rejected. Throws `USAGE` when it is too late. */
  refuse(id: string, rejection: PersonalApproval): void {
    const own = this.#own.get(id);
    if (own === undefined) return;
    if (own.isCommitted || own.state === 'done') throw tooLateTo('rejection', id, own.isReleased);
    if (own.hasEnded) return;
    this.#decide(own, rejecting('policy', personRefusal(rejection)));
  }

  /** The request `id` for a review, if it waits. Each key of a running batch operation is judged by itself. */
  reviewed(id: string): Reviewed | undefined {
    const own = this.#own.get(id);
    if (own?.step !== 'waiting' || own.ending || own.isReleased || (own.caller.runLot && own.isApproved))
      return undefined;
    return {
      request: own.toReview,
      isApproved: own.quorumTracker.approvals.has(own.self),
      redecode: (valid) => this.#redecode(own, valid),
      finish: () => own.end(alreadyDone()),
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

  /** This party's own approval no longer holds. */
  #revoke(own: OwnRequest): void {
    this.#context.record({ event: 'proposed', id: own.request.id });
    own.headStart?.callOff();
    own.quorumTracker.forgetAnswer(own.self);
    this.#chooser.consider(own);
  }

  /** Takes what the audit log has of a request of an earlier daemon. The log may be an old image, so the holders are asked. */
  #resume(own: OwnRequest): void {
    const { audit, record, clock } = this.#context;
    this.#cutOffs.resume(own);
    const { id, made, facts } = own.request;
    const logged = audit.unfinished().get(id)!;
    // The peers of an earlier daemon have had sessions of this request, and no name of a session may come twice.
    own.continueAfter(Math.max(0, clock.now().getTime() - made));
    own.restoreCommitment(logged);
    if (hasTakenEffect(this.#context, id, own.request.content)) {
      own.end(alreadyDone());
      return;
    }
    if (logged.hasBegun && !own.isReleased) throw cutOffAfterPartial();
    if (logged.isApproved && !logged.hasBegun)
      record({ event: 'proposed', id, quorum: facts.quorum, receivers: facts.receivers });
    const rejection = this.#context.statements.restore(logged);
    if (rejection === undefined) this.answers.recall(own);
    else this.#decide(own, rejecting('policy', personRefusal(rejection)));
  }

  /** Has this party decide, and sends the request. A request that waits for people goes to every holder. */
  #ask(own: OwnRequest): void {
    const { self, isUp, policyApprovals } = this.#context;
    const { quorumTracker } = own;
    const { id } = own.request;
    if (own.isReleased) quorumTracker.approve(self, 'any');
    else this.#decideHere(own);
    if (policyApprovals.isWaiting(id)) quorumTracker.askAll(isUp);
    for (const peer of quorumTracker.asked.keys()) this.#announcer.announce(own, peer);
    this.#chooser.consider(own);
    this.#hurry(own);
  }

  /** Gives the request a head start if this party has approved it at once, and its peers are likely to. */
  #hurry(own: OwnRequest): void {
    const { quorumTracker, caller, self } = own;
    if (quorumTracker.isToAll || caller.isResumed || !quorumTracker.approvals.has(self)) return;
    if (this.answers.areQuick(own)) this.#scheduler.hurry(own);
  }

  #decideHere(own: OwnRequest): void {
    const { self, record, policyApprovals } = this.#context;
    const { id, operation } = own.request;
    if (policyApprovals.decides(operation.name)) void this.#waitForPeople(own);
    else {
      record({ event: 'decided', id, decision: 'approved', by: 'asker' });
      own.quorumTracker.approve(self, 'any');
    }
  }

  async #waitForPeople(own: OwnRequest): Promise<void> {
    const { signal } = own;
    try {
      const decision = await this.#context.policyApprovals.wait(approvalRequest(own.request), signal);
      if (!signal.aborted) this.#decide(own, decision);
    } catch (error) {
      own.end({ error: asMpcError(error), state: 'failed' });
    }
  }

  /** This party has decided on its own request. */
  #decide(own: OwnRequest, decided: Decision): void {
    const { self, record } = this.#context;
    const { id } = own.request;
    const event = { event: 'decided', id, ...recorded(decided) } as const;
    if (decided.decision === 'approved') {
      record(event);
      own.quorumTracker.approve(self, 'any');
      this.#chooser.consider(own);
      this.#hurry(own);
    } else {
      const refusal = refusalOf(decided);
      const error = refusalError(self, refusal, own.request);
      // The log takes no second decision, and after the gate the outcome is unknown.
      if (own.isCommitted || this.#context.audit.unfinished().get(id)?.isApproved) {
        own.end({ error, state: 'rejected' });
        return;
      }
      this.#record(own, { state: 'rejected', error, isByRules: isByRules(refusal) }, event);
      own.end({ error, state: 'rejected' });
    }
    this.#tell(own, { event: 'decision', party: self, id, ...recorded(decided) });
  }

  async #carryOutLot(own: OwnRequest): Promise<Outcome> {
    // Presignatures are made between the keys.
    this.#scheduler.remove(own);
    await own.caller.runLot!(own);
    own.signal.throwIfAborted();
    const parties = own.request.participants.parties;
    this.#record(own, { state: 'done', outcome: {}, parties }, { event: 'done', id: own.request.id });
    return {};
  }

  /** Runs attempts until one succeeds, or no quorum is left. */
  async #carryOut(own: OwnRequest): Promise<Outcome> {
    for (;;)
      try {
        return await this.#scheduler.run(own);
      } catch (cause) {
        const error = asMpcError(cause);
        const isOfAttempt = own.ending === undefined;
        const culprits =
          isOfAttempt || own.ending?.state === 'expired' ? this.#chooser.blame(own, error, isOfAttempt) : [];
        // Without this party's partial signature there is no signature. Once it has left, another quorum could make a second one.
        if (own.isReleased || !isOfAttempt || culprits.length === 0) throw error;
        for (const peer of culprits) this.#chooser.withhold(own, peer, { error });
        this.#chooser.consider(own);
      }
  }

  /** Ends the request, unless it lasts and only the daemon stops. Returns the error for the caller. */
  #fail(own: OwnRequest, thrown: MpcError): MpcError {
    const { ending, quorumTracker } = own;
    if (own.lasts && ending !== undefined && ending.state === undefined)
      return asMpcError(afterStorageFailure(ending.error, own.request.id));
    // A signing knows by itself whether its partial signature has left.
    const isUnknown = own.isCommitted && own.request.operation.name !== 'sign';
    const failure = isUnknown
      ? mayHaveTakenEffect(thrown)
      : own.partialSignature === 'given'
        ? unfinished(thrown)
        : thrown;
    const isByPerson = this.#context.statements.decisions.rejectionOf(own.request.id) !== undefined;
    const state = isUnknown ? 'undecided' : stateAfter(failure, ending);
    const cause = state !== 'undecided' && isByPerson ? (ending?.error ?? failure) : failure;
    const error = isByPerson ? cause : this.#chooser.withHints(own, cause);
    const isByRules =
      state === 'rejected' &&
      !isByPerson &&
      [...quorumTracker.withheld.values()].some(({ by }) => by === 'rules');
    if (!own.hasEnded)
      this.#record(own, { state, error, isByRules }, failureRecord(own.request.id, error, state));
    this.#tellEnd(own, error);
    return error;
  }

  #record(own: OwnRequest, end: RequestEnd, event: AuditEvent): void {
    own.conclude(end);
    this.#context.record(event);
  }

  /** Tells everybody of the end. */
  #tellEnd(own: OwnRequest, error?: MpcError): void {
    const { emit, self: party } = this.#context;
    const { id, from, operation, participants } = own.request;
    this.answers.tellEnd(own, {
      code: error?.code ?? '',
      reason: error === undefined ? '' : toldOf(error, MAX_REASON),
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

  #tell(own: OwnRequest, event: PartyEvent): void {
    own.caller.emit(event);
    this.#context.emit(event);
  }
}

const cutOffAfterPartial = (): MpcError =>
  new MpcError('UNDECIDED', 'the daemon stopped after sending its partial signature, which is not stored', {
    hint: 'treat the message as signed until you know that it is not',
  });
