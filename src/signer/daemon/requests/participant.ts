/**
 * Handles the requests of other parties. This party decides by its own settings whether it takes part. Once
 * enough parties have approved, the initiator begins an attempt to execute the request.
 *
 * - A request is *open* from its arrival until it reaches its final state.
 * - The *gate* is the final check in an attempt. After passing it, this party is committed to the operation.
 * - In signing, passing the gate *releases* this party's partial signature, which may then be sent to other
 *   parties.
 * - A peer is *lost* when it has restarted or has been unreachable for too long. Its durable requests then
 *   stay open here, and its other requests end.
 */

import { fromHex } from '../../../core/bytes.js';
import { slicesOf } from '../../../core/collections.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import { paymentRequestIdOf } from '../../approvals/audit/recorded-rows.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import type { FinalEnd } from '../../storage/audit/begun-requests.js';
import { commitStateOf } from '../../storage/audit/commit-state.js';
import {
  type Approval,
  type Decision,
  decisionForRecord,
  refusalOf,
  rejectionDecision,
} from '../approvals/approval-request.js';
import { hasTakenEffect } from '../approvals/majority-inputs.js';
import { APPROVAL_MODE_CHANGED } from '../approvals/manual-approvals.js';
import { approverRefusal, type Refusal, reasonOf, rejectionReason } from '../approvals/refusal.js';
import { BusyError } from '../busy-error.js';
import type { FailureListener } from '../context.js';
import {
  type ControlBody,
  failureForPeer,
  MAX_ATTEMPTS,
  MAX_PENDING,
  MAX_REASON,
} from '../control-messages.js';
import { type Delay, troubleText } from '../not-now.js';
import {
  approvalRequest,
  describeRequest,
  isOutdated,
  paymentRequestOf,
  type ReceivedRequest,
  type ValidRequest,
  validateRequest,
} from '../validate-request.js';
import { DormantRequests } from './dormant-requests.js';
import { expiryOf, isPastInDoubt, tooLateTo } from './open-request.js';
import { PeerAttempts } from './peer-attempts.js';
import type { ParticipantContext, PeerRequest } from './peer-request.js';
import { PeerRequests, reportedEnding } from './peer-requests.js';
import { PendingDecodes } from './pending-decodes.js';
import { recordFacts } from './request-records.js';
import { failedCheck, type ReviewableRequest } from './reviews.js';
import { alreadyDone } from './states.js';
import { UnloggedCancellations } from './unlogged-cancellations.js';

export interface ParticipantOptions {
  readonly approval: Approval;
  readonly failed: FailureListener;
  /**
   * Called when an attempt is over and the request is waiting again. The approval rules must then be checked
   * again.
   */
  readonly review: (id: string) => void;
  /** Called with an error that must shut the daemon down. */
  readonly fatal: (error: MpcError) => void;
}

export class Participant implements Disposable {
  readonly attempts: PeerAttempts;
  readonly dormant: DormantRequests;
  readonly cancellations: UnloggedCancellations;
  readonly pendingDecodes: PendingDecodes;
  readonly #context: ParticipantContext;
  readonly #options: ParticipantOptions;
  readonly #requests: PeerRequests;
  /** How many times each peer has been lost. */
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
    this.cancellations = new UnloggedCancellations(context);
    this.dormant = new DormantRequests(context);
    this.pendingDecodes = new PendingDecodes(context.clock);
  }

  list(): readonly PeerRequest[] {
    return this.#requests.list();
  }

  find(id: string): PeerRequest | undefined {
    return this.#requests.find(id);
  }

  /**
   * Handles a `request` message. The initiator sends this message in three cases:
   *
   * - The request is new.
   * - The initiator proposes another quorum for the request.
   * - The initiator repeats the request, because one of the two parties has restarted or was unreachable for
   *   too long.
   */
  async request(
    from: PartyName,
    { content, lasts: isDurable, toAll = false }: ControlBody<'request'>,
  ): Promise<void> {
    const asked = describeRequest(from, content);
    const ending = this.find(asked.id);
    if (ending?.ending !== undefined) {
      const losses = this.#losses.get(from);
      await ending.condition.until(() => !this.#requests.has(ending), this.#context.signal);
      if (ending.reportedEnd !== undefined || this.#losses.get(from) !== losses) return;
    }
    // Do not answer while stopping. The initiator sends the request again when this party is back.
    if (this.#isStopping) return;
    const known = this.find(asked.id);
    const open = known ?? this.#open(this.#requests.batchOperations.adopt(asked), toAll);
    if (open === undefined) return;
    // A restart must not record a payment request as failed, because some of its rows may be signed.
    if (isDurable || paymentRequestOf(content)) this.#requests.makeDurable(open);
    if (known !== undefined) return this.#askedAgain(known, asked);
    this.#consider(open);
    this.#context.decisions.retry(asked.id);
  }

  makeDurable(from: PartyName, id: string): void {
    const open = this.#requests.of(from, id);
    if (open !== undefined) this.#requests.makeDurable(open);
  }

  /**
   * Answers a `recall` message. `from` has resumed its request `id` after a restart, and asks whether the
   * request has already ended here.
   */
  recall(from: PartyName, id: string): void {
    this.#reportIfEnded(from, id);
    this.#context.post(from, 'recalled', { id: fromHex(id)! });
  }

  /** Writes the open request `id` to the audit log, unless it is already there. */
  record(id: string): void {
    const open = this.find(id);
    if (open !== undefined) this.#requests.record(open);
  }

  /**
   * Handles a `reserve` message, which reserves a key for exclusive use (`on`) or frees it. While this daemon
   * is stopping, it ignores new reservations. It must not refuse them: the initiator would then end the
   * request, even a durable one.
   */
  async reserve(from: PartyName, id: string, message: ControlBody<'reserve'>): Promise<void> {
    if (!(this.#isStopping && message.on)) await this.attempts.reserve(from, id, message);
  }

  /**
   * Handles a `begin` message. This party takes part in the attempt, or tells the initiator why it cannot.
   */
  async begin(from: PartyName, message: ControlBody<'begin'>): Promise<void> {
    try {
      if (message.early) await this.attempts.waitForDecision(from, message);
      if (this.#isStopping) throw new MpcError('PEER_LEFT', 'this daemon is stopping');
      await this.attempts.run(from, message);
    } catch (cause) {
      // Wipe the presignatures that the message names. The initiator will never use them again.
      this.#context.pool.dropHeld(from, message.presignatures);
      this.#context.post(from, 'failed', { ...message.requests[0]!, ...failureForPeer(cause) });
      this.#options.failed(from, asMpcError(cause));
    }
  }

  /**
   * Handles the initiator's report that the request `id` has ended. Returns the id of the request's key, if
   * the request was open here.
   */
  end(from: PartyName, id: string, report: ControlBody<'end'>): string | undefined {
    const open = this.#requests.of(from, id);
    if (report.state === 'done') this.#noteSignedRows(from, id);
    if (report.state === 'cancelled' && open?.isDurable !== false) this.cancellations.add(from, id);
    if (open === undefined) {
      const key = this.dormant.find(id)?.request.key;
      this.dormant.end(from, id, report);
      this.#context.post(from, 'ended', { id: report.id });
      return key;
    }
    open.reportEnd(report);
    // If this party has helped to sign, its session may still be running. Let it finish.
    const mayRun = report.state === 'done' && report.parties?.includes(this.#context.self) !== false;
    if (mayRun) this.#requests.endAfterAttempt(open, reportedEnding(from, report));
    else this.#requests.end(open, reportedEnding(from, report));
    return open.request.facts.key;
  }

  /** `id` may be a payment request of `from`, or a signing of its rows. */
  #noteSignedRows(from: PartyName, id: string): void {
    const { audit, rows } = this.#context;
    const logged = audit.unfinished().get(id)?.request;
    if (logged?.from === from) rows.noteSigned(paymentRequestIdOf(logged) ?? id);
  }

  /**
   * Withdraws this party's approval of the request `id`. Returns whether there was an approval. Throws
   * `USAGE` if the request has already passed the gate.
   */
  withdraw(id: string, reason = '', refusal?: Refusal): boolean {
    const open = this.find(id);
    // After a restart, a request is known only from the audit log (`dormant`). Until the request has been
    // received and decoded again, look for the approval in the log.
    const isNotDecodedYet =
      open === undefined ? this.dormant.find(id) !== undefined : open.step === 'received';
    const logged = isNotDecodedYet ? this.#context.audit.unfinished().get(id) : undefined;
    if (!open?.isApproved && commitStateOf(open) === 'uncommitted' && !logged?.isApproved) return false;
    const commitState = commitStateOf(open, logged);
    if (commitState !== 'uncommitted' || open?.state === 'done')
      throw tooLateTo('rejection', id, commitState);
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

  /**
   * Ends the request `id`, which an approver has rejected, even if this party has already approved it. Throws
   * `USAGE` if it has passed the gate.
   */
  refuse(id: string, rejection: PasskeyApproval): void {
    const open = this.find(id);
    const decision = rejectionDecision('policy', approverRefusal(rejection));
    if (open === undefined || this.withdraw(id, decision.reason, decision.refusal)) return;
    this.#requests.record(open);
    this.#decide(open, decision);
  }

  /** Handles the initiator's report that the request `id` still waits for approvers at `parties`. */
  approvalsWanted(from: PartyName, id: string, parties: readonly PartyName[]): void {
    const open = this.#requests.of(from, id);
    if (open && this.#context.policyApprovals.decides(open.request.operation.name))
      open.wantApprovals(parties);
  }

  /**
   * Returns what reviews.ts needs to check the request `id` against the approval rules again. Returns
   * undefined unless the request is decoded and waiting.
   */
  reviewed(id: string): ReviewableRequest | undefined {
    const open = this.find(id);
    // Wake `#waitOut`.
    open?.condition.changed();
    if (
      open?.valid === undefined ||
      open.ending ||
      open.isRunning ||
      open.commitState === 'partial-released' ||
      open.hasEnded
    )
      return undefined;
    // A running batch operation (an operation on many keys) is not evaluated as a whole. Each of its keys has
    // a request that is evaluated separately.
    if (this.#requests.batchOperations.hasStarted(open.request)) return undefined;
    return {
      request: open.valid,
      isApproved: open.isApproved,
      redecode: (valid) => open.decoded(valid),
      stillWaits: () => this.#reportIfWaiting(open, true),
      finish: () => this.#requests.end(open, alreadyDone()),
      reopen: () => {
        open.reopen();
        this.attempts.release(open);
        this.#consider(open, open.valid);
      },
      refuse: (decision) => this.#decide(open, decision),
    };
  }

  /**
   * Stops accepting requests. Requests that are not durable end with `error`. But a request with a running
   * attempt may finish that attempt, and ends as done if the attempt succeeds.
   */
  stop(error: MpcError): void {
    this.#isStopping = true;
    for (const open of this.list()) this.#requests.endAfterAttempt(open, { error });
  }

  /**
   * Drops all requests without recording their final states. The daemon completes the audit log at its next
   * start.
   */
  [Symbol.dispose](): void {
    const error = new MpcError('INTERRUPTED', 'this daemon has ended');
    this.dormant[Symbol.dispose]();
    for (const open of this.list()) {
      this.#requests.remove(open);
      open.end({ error });
    }
  }

  /** Resolves when no request is left. If `signal` is aborted first, rejects with its reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#requests.settled(signal);
  }

  /**
   * Called when `peer` has connected. Tells the peer which of its durable requests are still open here. The
   * peer may have ended some of them while it was disconnected, and can then report that. It is also asked
   * for the ends of the requests in `awaited`.
   */
  linkUp(peer: PartyName, awaited: readonly string[]): void {
    const open = this.list().filter(({ request, isDurable }) => isDurable && request.from === peer);
    this.askForEnds(peer, [
      ...open.map(({ request }) => request.id),
      ...this.dormant.idsOf(peer),
      ...awaited,
    ]);
  }

  /** Asks `peer` to report the final state of each of these requests that has ended. */
  askForEnds(peer: PartyName, requests: readonly string[]): void {
    const ids = Array.from(new Set(requests), (id) => fromHex(id)!);
    for (const part of slicesOf(ids, MAX_PENDING)) this.#context.post(peer, 'pending', { ids: part });
  }

  /** Frees the keys and the limits that the attempts of `peer` hold, because its disk hangs. */
  stalled(peer: PartyName): void {
    for (const open of this.list()) {
      if (open.request.from !== peer || open.commitState === 'partial-released') continue;
      open.group?.abort(new BusyError(troubleText(peer, 'disk')));
      this.attempts.release(open);
    }
  }

  /** Handles the loss of `peer`: aborts its attempts, and ends its requests unless they are durable. */
  lost(peer: PartyName, error: MpcError): void {
    this.#losses.set(peer, (this.#losses.get(peer) ?? 0) + 1);
    for (const open of this.list()) {
      if (open.request.from !== peer) continue;
      if (!open.isDurable) this.#requests.end(open, { error });
      open.group?.abort(error);
      this.attempts.release(open);
      // Accept any attempt number again. After a restart, the peer derives its attempt numbers from its
      // clock. If that clock was set back, the new numbers may be lower than the old ones.
      open.continueAfter(0);
    }
  }

  /**
   * Opens a request that is new to this daemon, or refuses it, for example because it is too old. These
   * refusals are not written to the audit log, because a peer could otherwise fill the log.
   */
  #open(asked: ReceivedRequest, isToAll: boolean): PeerRequest | undefined {
    const { audit, clock } = this.#context;
    const { id, from, made } = asked;
    if (this.#reportIfEnded(from, id)) return undefined;
    const logged = this.dormant.find(id);
    // The audit log remembers only a limited number of past requests. Refuse an older request, because it may
    // already have run. This does not apply within a batch operation (`lot`), which itself prevents a second
    // run.
    const isForgotten =
      logged === undefined && asked.facts.lot === undefined && made <= audit.begun(from).forgotten;
    const expiry = expiryOf(asked, this.#context);
    if (isForgotten || (expiry <= clock.now().getTime() && !isPastInDoubt(clock, expiry)))
      return this.#refuse(asked, {
        type: 'not-admitted',
        reason: 'the request was made too long ago: check your clock, and try again',
      });
    // Approvers may have been told that it cannot pay any more, and have approved its successor.
    if (logged === undefined && this.#context.rowStates.signersOf(id)?.isReplaced)
      return this.#refuse(asked, { type: 'not-admitted', reason: 'a later request has replaced this one' });
    const open = this.#requests.add(asked, isToAll);
    if (open === undefined)
      return this.#refuse(asked, { type: 'not-admitted', reason: 'too many requests are open here' });
    if (logged === undefined) return open;
    this.dormant.forget(id);
    open.makeDurable();
    open.restoreCommitment(logged);
    if (logged.commitState === 'partial-released') open.storePartialSignature('released');
    const rejection = this.#context.decisions.restore(logged);
    this.#context.decisions.sendApprovals(from, id);
    if (rejection === undefined) return open;
    this.#requests.end(open, {
      error: new MpcError('REJECTED', rejectionReason(rejection)),
      state: 'rejected',
    });
    this.#reportIfEnded(from, id);
    return undefined;
  }

  /**
   * Returns whether the request `id` of `from` has ended here and can never run again. If so, notifies
   * `from`. If an approver rejected the request, also sends the signed rejection as proof.
   */
  #reportIfEnded(from: PartyName, id: string): boolean {
    const { audit, post } = this.#context;
    const begun = audit.begun(from);
    const end = begun.endOf(id) ?? (this.cancellations.has(from, id) ? 'cancelled' : undefined);
    if (end === undefined) return false;
    const rejection = begun.rejections.get(id);
    if (rejection !== undefined)
      this.#context.decisions.send(from, [{ type: 'rejection', id, approval: rejection }]);
    // Do not report a rejected request as ended while the audit log lists it as unfinished. The rejection may
    // have arrived after the gate, or just before a restart.
    if (end === 'rejected' && audit.unfinished().has(id)) return false;
    if (end === 'signing' && this.attempts.reportReleasedPartial(from, id)) return false;
    post(from, 'withdrawn', {
      id: fromHex(id)!,
      end,
      reason: `the request has ended here before: ${END_DESCRIPTIONS[end]}`,
    });
    return true;
  }

  #askedAgain(open: PeerRequest, asked: ReceivedRequest): void {
    if (this.#reportIfEnded(asked.from, asked.id)) return;
    // Send the initiator the approvals that approvers have given for this request. They may have approved it
    // here while the initiator was disconnected.
    this.#context.decisions.sendApprovals(asked.from, asked.id);
    // Clear the list of parties at which the request waits for approvers. The initiator sends an up-to-date
    // list after its `request` message.
    open.wantApprovals([]);
    if (open.propose(asked)) this.#takeNext(open);
    else if (open.isApproved) this.#answer(open);
    this.#reportIfWaiting(open);
  }

  /** Tells the initiator what the request waits for. With `isKnown`, it does so only if that has changed. */
  #reportIfWaiting(open: PeerRequest, isKnown = false): void {
    const { policyApprovals, post } = this.#context;
    const { id, request, valid, delay: before } = open;
    const waitsForRules = policyApprovals.waitsForPeople(request);
    if (waitsForRules) open.delay = policyApprovals.delayOf(approvalRequest(valid!));
    if (isKnown && open.delay === before) return;
    if (open.delay !== undefined) post(request.from, 'not-now', { id, why: open.delay });
    else if (waitsForRules) post(request.from, 'waits', { id });
  }

  /** Answers `not-now`, and waits until `delayOf` gives no reason any more. */
  async #waitOut(open: PeerRequest, delayOf: () => Delay | undefined): Promise<void> {
    open.delay = delayOf();
    this.#reportIfWaiting(open);
    await open.condition.until(() => delayOf() === undefined, open.signal);
    open.delay = undefined;
    // An operator or a hook may take long to decide, and sends no `waits` meanwhile.
    this.#context.post(open.request.from, 'not-now', { id: open.id });
  }

  #recoveryDelayOf({ request: { operation, facts } }: PeerRequest): Delay | undefined {
    return operation.name === 'sign' && recoveryStateOf(this.#context.store).isRecovering(facts.key!)
      ? 'recovery'
      : undefined;
  }

  /** If the initiator has proposed another quorum that needs a new decision, starts that decision. */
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
      const valid = decoded ?? (await this.#decodeUnderCurrentPolicy(open));
      signal.throwIfAborted();
      open.decoded(valid);
      recordFacts(this.#context, valid);
      // The approval policy waits for the recovery by itself, so that the console can take approvals
      // meanwhile.
      if (this.#recoveryDelayOf(open) && !policyApprovals.decides(valid.operation.name)) {
        await this.#waitOut(open, () => this.#recoveryDelayOf(open));
        return this.#consider(open);
      }
      // If the partial signature is already released, approve without a new decision, whichever quorum is
      // proposed. That is safe: the stored partial signature is only ever sent to its original quorum.
      if (open.commitState === 'partial-released') return this.#approved(open, true);
      // After a restart, another peer may have passed the change on before its request came again.
      if (hasTakenEffect(this.#context, valid.id, valid.content))
        return this.#requests.end(open, alreadyDone());
      if (this.#rejectsAsSuccessor(open)) return;
      if (this.#keepsApproval(open)) return this.#approved(open, false);
      // If the approval policy decides on this operation, always ask for a decision. If the operator or the
      // approval hook decides, ask only if the proposed quorum includes this party.
      if (policyApprovals.decides(valid.operation.name) || valid.participants.parties.includes(self)) {
        const deciding =
          this.#requests.batchOperations.decisionOn(valid) ??
          this.#options.approval(approvalRequest(valid), signal);
        this.#reportIfWaiting(open);
        // Wake `waitForDecision` in `begin`, which may be waiting for this decision. It should stop waiting
        // at once if an approver is needed.
        open.condition.changed();
        decision = await deciding;
      }
    } catch (cause) {
      if (signal.aborted) return;
      if (cause === APPROVAL_MODE_CHANGED) return this.#consider(open, open.valid);
      this.#options.failed(open.request.from, asMpcError(cause));
      decision = failedCheck(cause);
    }
    // In the meantime the initiator may have ended the request, or may have been lost.
    if (signal.aborted) return;
    if (decision !== undefined) return this.#decide(open, decision);
    open.decide(undefined);
    this.#takeNext(open);
  }

  /**
   * Ends the request as rejected if an approver or this party's operator has rejected one of its
   * predecessors. A predecessor is an earlier request for the same payment. Returns whether the request was
   * ended.
   */
  #rejectsAsSuccessor(open: PeerRequest): boolean {
    const { audit, decisions } = this.#context;
    const { id, from, facts } = open.request;
    if (facts.predecessors === undefined) return false;
    const rejection = decisions.ofApprovers.rejectionOf(id)?.approval;
    const earlier = facts.predecessors.find((each) =>
      ['refused', 'rejected'].includes(audit.begun(from).endOf(each) ?? ''),
    );
    if (rejection === undefined && earlier === undefined) return false;
    const refusal: Refusal = rejection
      ? approverRefusal(rejection)
      : { type: 'operator', reason: `the same payment was rejected as the request ${earlier}` };
    this.#requests.end(open, { error: new MpcError('REJECTED', reasonOf(refusal)), state: 'rejected' });
    this.#refuse(open.request, refusal);
    return true;
  }

  /**
   * Decodes the request under the current approval policy. That can fail because this party has missed a
   * change of that policy, or has recovered the key with outdated attributes. It then tries again once it has
   * caught up.
   */
  async #decodeUnderCurrentPolicy(open: PeerRequest): Promise<ValidRequest> {
    const { policyApprovals } = this.#context;
    const delayOf = (): Delay | undefined =>
      this.#recoveryDelayOf(open) ?? (policyApprovals.isBehind(open.request.from) ? 'policy' : undefined);
    for (;;) {
      const { policy } = policyApprovals.file;
      const delay = delayOf();
      try {
        const valid = await this.#recordAndDecode(open);
        if (!isOutdated(this.#context, valid)) return valid;
      } catch (error) {
        if (policy === policyApprovals.file.policy && (delay ?? delayOf()) === undefined) throw error;
        await this.#waitOut(open, delayOf);
      }
    }
  }

  /**
   * Writes the request to the audit log, and decodes it. The requests of each peer are rate-limited, so this
   * first waits for the request's turn.
   */
  async #recordAndDecode(open: PeerRequest): Promise<ValidRequest> {
    const { request, signal } = open;
    using _turn = await this.#requests.pacing.turnOf(request, signal);
    // The request may have ended since it was given its turn.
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
   * Returns true if an approval from before a restart still applies: the operator gave it, and the quorum is
   * the same.
   *
   * Otherwise this party must decide again. If the audit log has an earlier approval or another quorum, this
   * method first resets that entry with a `proposed` record.
   */
  #keepsApproval({ request: { id, made, facts, operation } }: PeerRequest): boolean {
    const { audit, record, clock, policyApprovals } = this.#context;
    const logged = audit.unfinished().get(id)!;
    const isSame = logged.request.quorum?.join() === facts.quorum?.join();
    // Do not keep the approval if the request's creation time (`made`) is in the future. Such a request gets
    // a new lifetime at each restart, so the approval might never expire.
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
    if (open.commitState !== 'uncommitted' && !isApproved) {
      // After the gate, a refusal cannot undo the request. It only keeps this party out of further attempts.
      this.#requests.end(open, { error: new MpcError('REJECTED', decided.reason ?? ''), state: 'undecided' });
      this.#refuse(open.request, refusalOf(decided));
      return;
    }
    // After a restart, the audit log may already have an approval of this request. Write a `proposed` record
    // to reset the logged approval, so that the log accepts the new decision.
    if (audit.unfinished().get(id)?.isApproved) record({ event: 'proposed', id });
    record({ event: 'decided', id, ...decisionForRecord(decided) });
    emit({ event: 'decision', party: self, id, ...decisionForRecord(decided) });
    const reason = legible(decided.reason ?? '', MAX_REASON);
    if (isApproved) {
      this.#approved(open, decided.by === 'policy', reason);
      return;
    }
    this.#requests.refused(open, new MpcError('REJECTED', reason));
    this.#refuse(open.request, refusalOf(decided));
  }

  /**
   * Marks the request as approved, and sends the answer. From now until the request expires, the initiator
   * may begin an attempt.
   */
  #approved(open: PeerRequest, isForAny: boolean, reason = ''): void {
    const { quorum, receiver } = open.request.facts;
    open.decide(isForAny || quorum === undefined || receiver === undefined ? 'any' : quorum);
    this.#requests.batchOperations.approved(open.request);
    this.#answer(open, reason);
    this.#takeNext(open);
  }

  #answer({ id, request, approval }: PeerRequest, reason = ''): void {
    const quorum = approval === 'any' || approval === undefined ? {} : { quorum: [...approval] };
    this.#context.post(request.from, 'answer', { id, approved: true, reason, ...quorum });
  }

  #refuse({ id, from }: ReceivedRequest, refusal: Refusal): undefined {
    this.#context.post(from, 'answer', { id: fromHex(id)!, approved: false, reason: '', refusal });
  }
}

const END_DESCRIPTIONS: Readonly<Record<FinalEnd, string>> = {
  done: 'it was done',
  signing: 'its signing had begun',
  refused: 'the operator had rejected it',
  rejected: 'it was rejected',
  cancelled: 'it was cancelled',
  expired: 'it had expired',
  failed: 'it had failed',
};
