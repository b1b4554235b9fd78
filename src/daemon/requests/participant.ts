/**
 * The requests of other parties. This party's own rule decides whether it takes part; the initiator begins what enough parties
 * have approved. A lasting request stays open here while its initiator is away.
 */
import type { PersonalApproval } from '../../approvals/assertion.js';
import { fromHex } from '../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import type { FinalEnd } from '../../storage/audit/begun-requests.js';
import {
  type Approval,
  type Decision,
  recorded,
  refusalOf,
  rejecting,
} from '../approvals/approval-request.js';
import { OTHER_DECIDER } from '../approvals/manual-approvals.js';
import { personRefusal, type Refusal, reasonOf, rejectionReason } from '../approvals/why-not.js';
import {
  type ControlBody,
  failureToTell,
  MAX_ATTEMPTS,
  MAX_PENDING,
  MAX_REASON,
} from '../control-messages.js';
import { DormantRequests } from './dormant-requests.js';
import { expiryOf, isPastInDoubt, tooLateTo } from './open-request.js';
import { PeerAttempts } from './peer-attempts.js';
import type { ParticipantContext, PeerRequest } from './peer-request.js';
import { PeerRequests, toldEnding } from './peer-requests.js';
import { PendingDecodes } from './pending-decodes.js';
import { recordFacts } from './request-records.js';
import { failedCheck, type Reviewed } from './reviews.js';
import { alreadyDone } from './states.js';
import { UnloggedCancellations } from './unlogged-cancellations.js';
import {
  type AnyRequest,
  approvalRequest,
  describeRequest,
  isOutdated,
  type ValidRequest,
  validateRequest,
} from './validate-request.js';

/** Called when an operation that a peer asked for fails here. */
export type FailureListener = (initiator: PartyName, error: MpcError) => void;

export interface ParticipantOptions {
  readonly approval: Approval;
  readonly failed: FailureListener;
  /** Called when a request waits again after an attempt. */
  readonly review: (id: string) => void;
  /** Told of an error that ends the daemon. */
  readonly fatal: (error: MpcError) => void;
}

export class Participant implements Disposable {
  readonly attempts: PeerAttempts;
  readonly dormant: DormantRequests;
  readonly pendingDecodes: PendingDecodes;
  readonly #context: ParticipantContext;
  readonly #options: ParticipantOptions;
  readonly #requests: PeerRequests;
  readonly #cancellations: UnloggedCancellations;
  /** How often each peer was lost. */
  readonly #losses = new Map<PartyName, number>();
  #isStopping = false;

  constructor(context: ParticipantContext, options: ParticipantOptions) {
    this.#context = context;
    this.#options = options;
    this.#requests = new PeerRequests(context);
    this.attempts = new PeerAttempts(context, this.#requests, (open) => {
      this.#takeNext(open);
      options.review(open.request.id);
    });
    this.#cancellations = new UnloggedCancellations(context);
    this.dormant = new DormantRequests(context);
    this.pendingDecodes = new PendingDecodes(context.clock);
  }

  list(): readonly PeerRequest[] {
    return this.#requests.list();
  }

  find(id: string): PeerRequest | undefined {
    return this.#requests.find(id);
  }

  /** `from` asks for something, proposes another quorum, or asks again after one of the two has lost sight of the other. */
  async request(from: PartyName, { content, lasts, toAll = false }: ControlBody<'request'>): Promise<void> {
    const asked = describeRequest(from, content);
    const ending = this.find(asked.id);
    if (ending?.ending !== undefined) {
      const losses = this.#losses.get(from);
      await ending.condition.until(() => !this.#requests.has(ending), this.#context.signal);
      if (ending.reportedEnd !== undefined || this.#losses.get(from) !== losses) return;
    }
    // The initiator will ask again when this party is back.
    if (this.#isStopping) return;
    const known = this.find(asked.id);
    const open = known ?? this.#open(this.#requests.lots.adopt(asked), toAll);
    if (open === undefined) return;
    if (lasts) this.#requests.keep(open);
    if (known !== undefined) return this.#askedAgain(known, asked);
    this.#consider(open);
    this.#context.statements.retry(asked.id);
  }

  /** The request `id` of `from` has become a lasting one. */
  keep(from: PartyName, id: string): void {
    const open = this.#requests.of(from, id);
    if (open !== undefined) this.#requests.keep(open);
  }

  /** `from` has resumed its request `id`, and asks whether it has ended here. */
  recall(from: PartyName, id: string): void {
    this.#tellEnded(from, id);
    this.#context.post(from, 'recalled', { id: fromHex(id)! });
  }

  /** Puts the open request `id` in the audit log, unless it is there. */
  record(id: string): void {
    const open = this.find(id);
    if (open !== undefined) this.#requests.record(open);
  }

  /** See {@link PeerAttempts.reserve}. A daemon that stops stays silent: its refusal would end a lasting request. */
  async reserve(from: PartyName, id: string, message: ControlBody<'reserve'>): Promise<void> {
    if (!(this.#isStopping && message.on)) await this.attempts.reserve(from, id, message);
  }

  /** The initiator of some requests begins an attempt: takes part, or says why not. */
  async begin(from: PartyName, message: ControlBody<'begin'>): Promise<void> {
    try {
      if (message.early) await this.attempts.decided(from, message);
      if (this.#isStopping) throw new MpcError('PEER_LEFT', 'this daemon is stopping');
      await this.attempts.run(from, message);
    } catch (cause) {
      // The initiator does not use these presignatures again.
      this.#context.pool.dropHeld(from, message.presignatures);
      this.#context.post(from, 'failed', { ...message.requests[0]!, ...failureToTell(cause) });
      this.#options.failed(from, asMpcError(cause));
    }
  }

  /** The initiator of `id` has ended it. Returns the key that it was about, if it was open here. */
  end(from: PartyName, id: string, told: ControlBody<'end'>): string | undefined {
    const open = this.#requests.of(from, id);
    if (told.state === 'cancelled' && open?.lasts !== false) this.#cancellations.add(from, id);
    if (open === undefined) {
      const key = this.dormant.find(id)?.request.key;
      this.dormant.end(from, id, told);
      this.#context.post(from, 'ended', { id: told.id });
      return key;
    }
    open.reportEnd(told);
    // What is done there may still be on its way to its end here.
    if (told.state === 'done') this.#requests.endAfterAttempt(open, toldEnding(from, told));
    else this.#requests.end(open, toldEnding(from, told));
    return open.request.facts.key;
  }

  /**
   * Takes back the approval of the request `id`. Returns whether there was one. Throws `USAGE` after the gate.
   */
  withdraw(id: string, reason = '', refusal?: Refusal): boolean {
    const open = this.find(id);
    // After a restart only the log has the approval, until the request has been read again.
    const isUnread = open === undefined ? this.dormant.find(id) !== undefined : open.step === 'received';
    const logged = isUnread ? this.#context.audit.unfinished().get(id) : undefined;
    if (!open?.isApproved && !open?.isCommitted && !logged?.isApproved) return false;
    const isReleased = open?.isReleased || logged?.hasBegun === true;
    if (open?.isCommitted || logged?.isCommitted || open?.state === 'done')
      throw tooLateTo('rejection', id, isReleased);
    const why = legible(reason, MAX_REASON);
    const what = `the approval of the request was taken back here${why && `: ${why}`}`;
    const error = new MpcError('INTERRUPTED', what);
    if (open === undefined) this.dormant.fail(id, error, 'rejected');
    else {
      this.#requests.end(open, { error, state: 'rejected' });
      this.#refuse(open.request, refusal ?? { type: 'operator', reason: why });
    }
    return true;
  }

  /** Ends the request `id`, which a person has rejected, however far it is. Throws `USAGE` when it is too late. */
  refuse(id: string, rejection: PersonalApproval): void {
    const open = this.find(id);
    const decision = rejecting('policy', personRefusal(rejection));
    if (open === undefined || this.withdraw(id, decision.reason, decision.refusal)) return;
    this.#requests.record(open);
    this.#decide(open, decision);
  }

  /** The initiator of `id` says which parties lack approvals. */
  approvalsWanted(from: PartyName, id: string, parties: readonly PartyName[]): void {
    const open = this.#requests.of(from, id);
    if (open && this.#context.policyApprovals.decides(open.request.operation.name))
      open.wantApprovals(parties);
  }

  /** The request `id` for a review, if it is decoded, and waits. */
  reviewed(id: string): Reviewed | undefined {
    const open = this.find(id);
    // Its decoding may be waiting for the approval policy.
    open?.condition.changed();
    if (open?.valid === undefined || open.ending || open.isRunning || open.isReleased || open.hasEnded)
      return undefined;
    // Each key of a running batch operation is judged by itself.
    if (this.#requests.lots.hasBegun(open.request)) return undefined;
    return {
      request: open.valid,
      isApproved: open.isApproved,
      redecode: (valid) => open.decoded(valid),
      finish: () => this.#requests.end(open, alreadyDone()),
      reopen: () => {
        open.reopen();
        this.attempts.release(open);
        this.#consider(open, open.valid);
      },
      refuse: (decision) => this.#decide(open, decision),
    };
  }

  /** Accepts nothing more. Requests that do not last end with `error`, unless their running attempt succeeds. */
  stop(error: MpcError): void {
    this.#isStopping = true;
    for (const open of this.list()) this.#requests.endAfterAttempt(open, { error });
  }

  /** Forgets all requests without recording their end: the next daemon does that. */
  [Symbol.dispose](): void {
    const error = new MpcError('INTERRUPTED', 'this daemon has ended');
    this.dormant[Symbol.dispose]();
    for (const open of this.list()) {
      this.#requests.remove(open);
      open.end({ error });
    }
  }

  /** Resolves when no request is left. Rejects with the signal's reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#requests.settled(signal);
  }

  /** `peer` can be reached. It may have ended lasting requests in the meantime. */
  linkUp(peer: PartyName): void {
    const open = this.list().filter(({ request, lasts }) => lasts && request.from === peer);
    const ids = [...open.map(({ id }) => id), ...this.dormant.idsOf(peer).map((id) => fromHex(id)!)];
    for (let at = 0; at < ids.length; at += MAX_PENDING)
      this.#context.post(peer, 'pending', { ids: ids.slice(at, at + MAX_PENDING) });
  }

  /** `peer` is lost, and with it those of its requests that do not last. */
  lost(peer: PartyName, error: MpcError): void {
    this.#losses.set(peer, (this.#losses.get(peer) ?? 0) + 1);
    for (const open of this.list()) {
      if (open.request.from !== peer) continue;
      if (!open.lasts) this.#requests.end(open, { error });
      open.batch?.abort(error);
      this.attempts.release(open);
      // The next daemon of the peer numbers its attempts by its clock, which may have been set back.
      open.continueAfter(0);
    }
  }

  /** Opens a request that is new to this daemon, or refuses it. These refusals leave no trace in the log: a peer could fill it. */
  #open(asked: AnyRequest, isToAll: boolean): PeerRequest | undefined {
    const { audit, clock } = this.#context;
    const { id, from, made } = asked;
    if (this.#tellEnded(from, id)) return undefined;
    const logged = this.dormant.find(id);
    // A lot remembers by itself which of its requests have come.
    const isForgotten =
      logged === undefined && asked.facts.lot === undefined && made <= audit.begun(from).forgotten;
    const expiry = expiryOf(asked, this.#context);
    if (isForgotten || (expiry <= clock.now().getTime() && !isPastInDoubt(clock, expiry)))
      return this.#refuse(asked, {
        type: 'not-admitted',
        reason: 'the request was made too long ago: check your clock, and try again',
      });
    const open = this.#requests.add(asked, isToAll);
    if (open === undefined)
      return this.#refuse(asked, { type: 'not-admitted', reason: 'too many requests are open here' });
    if (logged === undefined) return open;
    this.dormant.forget(id);
    open.makeDurable();
    open.restoreCommitment(logged);
    if (logged.hasBegun) open.storePartialSignature('given');
    const rejection = this.#context.statements.restore(logged);
    this.#context.statements.share(from, id);
    if (rejection === undefined) return open;
    this.#requests.end(open, {
      error: new MpcError('REJECTED', rejectionReason(rejection)),
      state: 'rejected',
    });
    this.#tellEnded(from, id);
    return undefined;
  }

  /** Tells `from` if its request `id` can never begin here again, with the proof of a person's rejection. Returns whether it is so. */
  #tellEnded(from: PartyName, id: string): boolean {
    const { audit, post } = this.#context;
    const begun = audit.begun(from);
    const end = begun.endOf(id) ?? (this.#cancellations.has(from, id) ? 'cancelled' : undefined);
    if (end === undefined) return false;
    const rejection = begun.rejections.get(id);
    if (rejection !== undefined)
      this.#context.statements.send(from, [{ type: 'rejection', id, approval: rejection }]);
    // The rejection came after the gate, or before a restart that kept the request from ending.
    if (end === 'rejected' && audit.unfinished().has(id)) return false;
    if (end === 'signing' && this.attempts.tellGiven(from, id)) return false;
    post(from, 'withdrawn', {
      id: fromHex(id)!,
      end,
      reason: `the request has ended here before: ${ENDS[end]}`,
    });
    return true;
  }

  #askedAgain(open: PeerRequest, asked: AnyRequest): void {
    if (this.#tellEnded(asked.from, asked.id)) return;
    // People may have approved here while the initiator was away.
    this.#context.statements.share(asked.from, asked.id);
    // The initiator tells again which parties lack approvals.
    open.wantApprovals([]);
    if (open.propose(asked)) this.#takeNext(open);
    else if (open.isApproved) this.#answer(open);
    this.#tellIfWaiting(open);
  }

  #tellIfWaiting({ id, request }: PeerRequest): void {
    const { policyApprovals, post } = this.#context;
    if (policyApprovals.waitsForPeople(request)) post(request.from, 'waits', { id });
  }

  /** Decides on the next proposal, if there is one. */
  #takeNext(open: PeerRequest): void {
    if (!open.takeProposal()) return;
    this.attempts.release(open);
    this.#consider(open);
  }

  #consider(open: PeerRequest, decoded?: ValidRequest): void {
    this.#decideOn(open, decoded).catch((cause: unknown) => this.#options.fatal(asMpcError(cause)));
  }

  async #decideOn(open: PeerRequest, decoded: ValidRequest | undefined): Promise<void> {
    const { self, policyApprovals } = this.#context;
    const { signal } = open;
    let decision: Decision | undefined;
    try {
      const valid = decoded ?? (await this.#readCurrent(open));
      signal.throwIfAborted();
      open.decoded(valid);
      recordFacts(this.#context, valid);
      // The stored partial signature says with which quorum it can be sent again.
      if (open.isReleased) return this.#approved(open, true);
      if (this.#rejectsAsSuccessor(open)) return;
      if (this.#keepsApproval(open)) return this.#approved(open, false);
      // No operator or program is asked for a quorum without this party.
      if (policyApprovals.decides(valid.operation.name) || valid.participants.parties.includes(self)) {
        const deciding =
          this.#requests.lots.decisionOn(valid) ?? this.#options.approval(approvalRequest(valid), signal);
        this.#tellIfWaiting(open);
        // An early `begin` waits for no person.
        open.condition.changed();
        decision = await deciding;
      }
    } catch (cause) {
      if (signal.aborted) return;
      if (cause === OTHER_DECIDER) return this.#consider(open, open.valid);
      this.#options.failed(open.request.from, asMpcError(cause));
      decision = failedCheck(cause);
    }
    // The initiator has given the request up in the meantime, or is lost.
    if (signal.aborted) return;
    if (decision !== undefined) return this.#decide(open, decision);
    open.decide(undefined);
    this.#takeNext(open);
  }

  /** Ends a request if an approver or this party's operator has rejected one of its predecessors. */
  #rejectsAsSuccessor(open: PeerRequest): boolean {
    const { audit, statements } = this.#context;
    const { id, from, facts } = open.request;
    if (facts.predecessors === undefined) return false;
    const rejection = statements.decisions.rejectionOf(id)?.approval;
    const earlier = facts.predecessors.find((each) =>
      ['refused', 'rejected'].includes(audit.begun(from).endOf(each) ?? ''),
    );
    if (rejection === undefined && earlier === undefined) return false;
    const refusal: Refusal = rejection
      ? personRefusal(rejection)
      : { type: 'operator', reason: `the same payment was rejected as the request ${earlier}` };
    this.#requests.end(open, { error: new MpcError('REJECTED', reasonOf(refusal)), state: 'rejected' });
    this.#refuse(open.request, refusal);
    return true;
  }

  /** Reads the request under the approval policy in force. A failure does not count while a missed policy change may still come. */
  async #readCurrent(open: PeerRequest): Promise<ValidRequest> {
    const { policyApprovals } = this.#context;
    const isBehind = (): boolean => policyApprovals.isBehind(open.request.from);
    for (;;) {
      const { policy } = policyApprovals.file;
      try {
        const valid = await this.#read(open);
        if (!isOutdated(this.#context, valid)) return valid;
      } catch (error) {
        if (policy === policyApprovals.file.policy && !isBehind()) throw error;
        await open.condition.until(() => !isBehind(), open.signal);
      }
    }
  }

  /** Records the request, and reads it, when those before it have been read. */
  async #read(open: PeerRequest): Promise<ValidRequest> {
    const { request, signal } = open;
    using _place = await this.#requests.pacing.turnOf(request, signal);
    // The request may have ended since it got its place.
    signal.throwIfAborted();
    using _decoding = this.pendingDecodes.begin();
    const isOpen = this.#context.audit.unfinished().has(request.id);
    this.#requests.record(open);
    if (open.attempts > MAX_ATTEMPTS) throw new MpcError('DISAGREEMENT', 'too many quorums were proposed');
    return await validateRequest(
      isOpen ? { ...this.#context, isOpen } : this.#context,
      request,
      open.isToAll || this.#context.policyApprovals.decides(request.operation.name),
    );
  }

  /**
   * Whether the operator has approved this proposal before a restart. Otherwise this party decides anew, and the log is told so
   * if it has another proposal or an earlier decision.
   */
  #keepsApproval({ request: { id, made, facts, operation } }: PeerRequest): boolean {
    const { audit, record, clock, policyApprovals } = this.#context;
    const logged = audit.unfinished().get(id)!;
    const isSame = logged.request.quorum?.join() === facts.quorum?.join();
    // A time in the future would let the approval outlast each restart.
    if (
      isSame &&
      logged.by === 'user' &&
      !policyApprovals.decides(operation.name) &&
      made <= clock.now().getTime()
    )
      return true;
    if (logged.isApproved || !isSame)
      record({ event: 'proposed', id, quorum: facts.quorum, receivers: facts.receivers });
    return false;
  }

  #decide(open: PeerRequest, decided: Decision): void {
    const { audit, record, emit, self } = this.#context;
    const { id } = open.request;
    const isApproved = decided.decision === 'approved';
    if (open.isCommitted && !isApproved) {
      // After the gate, a refusal only keeps this party from another attempt.
      this.#requests.end(open, { error: new MpcError('REJECTED', decided.reason ?? ''), state: 'undecided' });
      this.#refuse(open.request, refusalOf(decided));
      return;
    }
    // A request that is refused after a restart may have an approval in the log.
    if (audit.unfinished().get(id)?.isApproved) record({ event: 'proposed', id });
    record({ event: 'decided', id, ...recorded(decided) });
    emit({ event: 'decision', party: self, id, ...recorded(decided) });
    const reason = legible(decided.reason ?? '', MAX_REASON);
    if (isApproved) {
      this.#approved(open, decided.by === 'policy', reason);
      return;
    }
    this.#requests.refused(open, new MpcError('REJECTED', reason));
    this.#refuse(open.request, refusalOf(decided));
  }

  /** From now on the initiator may begin the request, until it expires. */
  #approved(open: PeerRequest, isForAny: boolean, reason = ''): void {
    const { quorum, receiver } = open.request.facts;
    open.decide(isForAny || quorum === undefined || receiver === undefined ? 'any' : quorum);
    this.#requests.lots.approved(open.request);
    this.#answer(open, reason);
    this.#takeNext(open);
  }

  #answer({ id, request, approval }: PeerRequest, reason = ''): void {
    const quorum = approval === 'any' || approval === undefined ? {} : { quorum: [...approval] };
    this.#context.post(request.from, 'answer', { id, approved: true, reason, ...quorum });
  }

  #refuse({ id, from }: AnyRequest, refusal: Refusal): undefined {
    this.#context.post(from, 'answer', { id: fromHex(id)!, approved: false, reason: '', refusal });
  }
}

const ENDS: Readonly<Record<FinalEnd, string>> = {
  done: 'it was done',
  signing: 'its signing had begun',
  refused: 'the operator had rejected it',
  rejected: 'it was rejected',
  cancelled: 'it was cancelled',
  expired: 'it had expired',
  failed: 'it had failed',
};
