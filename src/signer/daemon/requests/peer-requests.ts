/**
 * The list of the open (unfinished) requests that peers have sent to this party. The list enforces each
 * peer's quota, which limits the number and total size of that peer's open requests. It also writes the first
 * and the last audit record of each request.
 *
 * An *attempt* is one try to execute a request. A request ends in two steps. First it gets a reason to end
 * (`ending`). Then, once no attempt is running, `settle` records its final state.
 */

import { Condition } from '../../../core/condition.js';
import { formatDuration } from '../../../core/duration.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import { isBatchOperation } from '../../../policy/operations.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import { hasTakenEffect } from '../approvals/majority-inputs.js';
import { type ControlBody, fitsQuota, MAX_REASON, type RequestLoad } from '../control-messages.js';
import { type ReceivedRequest, requestEvent } from '../validate-request.js';
import { callAtTime, expiryOf, lifetimeOf } from './open-request.js';
import { PeerBatchOperations } from './peer-batch-operations.js';
import { PeerPacing } from './peer-pacing.js';
import { type ParticipantContext, PeerRequest } from './peer-request.js';
import { failureRecord, unfinished } from './request-errors.js';
import { effectRecord, recordRequested } from './request-records.js';
import { type EndReason, type EndState, NO_RECORD, stateAfter } from './states.js';

export class PeerRequests {
  readonly pacing: PeerPacing;
  readonly batchOperations: PeerBatchOperations;
  readonly #context: ParticipantContext;
  readonly #open = new Map<string, PeerRequest>();
  readonly #loads = new Map<PartyName, RequestLoad>();
  /**
   * The requests that count towards the quotas, each with its size in bytes when it first arrived. A request
   * stops counting when {@link end} or {@link remove} is called.
   */
  readonly #counted = new Map<PeerRequest, number>();
  readonly #condition = new Condition();

  constructor(context: ParticipantContext) {
    this.#context = context;
    this.pacing = new PeerPacing(context.clock);
    this.batchOperations = new PeerBatchOperations(context);
  }

  list(): readonly PeerRequest[] {
    return [...this.#open.values()];
  }

  find(id: string): PeerRequest | undefined {
    return this.#open.get(id);
  }

  /** Returns the open request `id`, but only if `from` is its initiator. */
  of(from: PartyName, id: string): PeerRequest | undefined {
    const open = this.#open.get(id);
    return open?.request.from === from ? open : undefined;
  }

  has(open: PeerRequest): boolean {
    return this.#open.get(open.request.id) === open;
  }

  /** Opens a request. Returns undefined if its initiator has too many open requests. */
  add(request: ReceivedRequest, isToAll: boolean): PeerRequest | undefined {
    const { clock, decisions } = this.#context;
    const { id, from, bytes, operation } = request;
    const load = this.#loads.get(from) ?? { count: 0, bytes: 0 };
    if (!fitsQuota(load, bytes)) return undefined;
    const until = expiryOf(request, this.#context);
    const open: PeerRequest = new PeerRequest(
      request,
      isToAll,
      clock.now(),
      new Date(until),
      decisions.ofApprovers.open(id, operation.name, request),
      callAtTime(clock, until, lifetimeOf(request, this.#context.settings), () => this.#expire(open)),
    );
    this.#open.set(id, open);
    this.#loads.set(from, load);
    this.#counted.set(open, bytes);
    load.count += 1;
    load.bytes += bytes;
    return open;
  }

  /** Writes the request to the audit log, unless it is already there. */
  record(open: PeerRequest): void {
    const { audit, emit, self } = this.#context;
    if (open.step !== 'received') return;
    if (!audit.unfinished().has(open.request.id)) recordRequested(this.#context, open.request);
    open.recorded();
    if (open.isDurable) this.makeDurable(open);
    emit(requestEvent(self, open.request));
  }

  /**
   * Makes the request durable, so that it survives restarts. Does nothing if the request already has an
   * `ending`. Otherwise {@link settle} could expect the request to continue after a restart, and would never
   * record its final state.
   */
  makeDurable(open: PeerRequest): void {
    // A batch operation (an operation on many keys) is never durable at this party. Neither are its requests,
    // which name it in `facts.lot`. A restart ends the batch operation, and its requests must end with it.
    if (isBatchOperation(open.request.operation.name) || open.request.facts.lot !== undefined) return;
    if (open.ending !== undefined) return;
    const { audit, record } = this.#context;
    const { id } = open.request;
    open.makeDurable();
    if (audit.unfinished().get(id)?.isDurable === false) record({ event: 'lasting', id });
  }

  /** Ends the request, and aborts any running attempt to execute it. */
  end(open: PeerRequest, ending: EndReason): void {
    this.#uncount(open);
    open.end(ending);
    this.settle(open);
  }

  /** Ends the request, but lets a running attempt finish. */
  endAfterAttempt(open: PeerRequest, ending: EndReason): void {
    open.endAfterAttempt(ending);
    this.settle(open);
  }

  /**
   * Records the final state of a request that has an `ending`. Does nothing while an attempt is still
   * running.
   */
  settle(open: PeerRequest): void {
    const { ending, reportedEnd: report, request } = open;
    if (ending === undefined || open.isRunning || !this.has(open)) return;
    this.#endBatchOperation(request, ending);
    const isLogged = this.#context.audit.unfinished().has(request.id);
    // Record nothing in two cases:
    //
    // - The audit log does not list the request as unfinished.
    // - The request is durable, and will continue later. An `ending` without `state` only means that a daemon
    //   has stopped or is unreachable.
    if (!isLogged || (open.isDurable && ending.state === undefined)) this.remove(open);
    else if (report?.state === 'done' && open.isApproved && isBatchOperation(request.operation.name))
      this.close(open, 'done', { event: 'done', id: request.id });
    else if (this.#context.rows.endOf(request.id) === 'done')
      this.close(open, 'done', { event: 'done', id: request.id });
    else if (this.#context.rows.isUsed(request.id))
      this.close(open, 'undecided', failureRecord(request.id, ending.error, 'undecided'), ending.error);
    else if (hasTakenEffect(this.#context, request.id, request.content))
      this.close(open, 'done', effectRecord(request.id, open.commitState));
    else if (open.partialSignature === 'released') this.#closeReleased(open, ending.error);
    else if (report !== undefined && this.#wasNotNeeded(open, report))
      this.#closeUnneeded(open, report, ending.error);
    else this.fail(open, ending.error);
  }

  /** Ends a request that this party has refused. The refusal is already in the audit log. */
  refused(open: PeerRequest, error: MpcError): void {
    const ending = { error, state: 'rejected' } as const;
    open.close('rejected');
    this.remove(open);
    open.end(ending);
    this.#endBatchOperation(open.request, ending);
    this.pacing.failed(open.request);
  }

  /** Records that the request has ended without a result. */
  fail(open: PeerRequest, error: MpcError): void {
    const { ending, commitState, request } = open;
    if (!this.has(open)) return;
    const after =
      ending?.state === 'done' && commitState === 'committed' ? 'undecided' : stateAfter(error, ending);
    // `undecided` means that the outcome is unknown. But `uncommitted` means that this party has contributed
    // nothing, not even a partial signature. In that case, record `failed` instead.
    const state = after === 'undecided' && commitState === 'uncommitted' ? 'failed' : after;
    const isFinal = state === 'undecided' || ending?.state !== undefined;
    this.close(open, state, failureRecord(request.id, error, isFinal ? state : undefined), error);
  }

  /**
   * Ends the request in `state`, and writes `event` as its last audit record. Omit `event` if that record has
   * already been written.
   */
  close(open: PeerRequest, state: EndState, event?: AuditEvent, error?: MpcError): void {
    const { record, emit, self: party } = this.#context;
    const { id, from, operation } = open.request;
    const done = state === 'done';
    if (!open.hasEnded) open.close(state);
    if (event !== undefined) record(event);
    // Each success lets the initiator send more requests (see peer-pacing.ts), so the initiator may report
    // false successes. That is why a success counts only if this party has approved the request. The success
    // of a batch operation never counts.
    if (done && open.isApproved && !isBatchOperation(operation.name)) this.pacing.succeeded(open.request);
    else if (!done) this.pacing.failed(open.request);
    this.remove(open);
    const failure = error && { code: error.code, reason: legible(error.message, MAX_REASON) };
    emit({ event: 'request-ended', party, id, from, operation: operation.name, done, state, ...failure });
  }

  /** Removes the request from the list, without writing an audit record. */
  remove(open: PeerRequest): void {
    const { id, facts, from } = open.request;
    this.#open.delete(id);
    this.#uncount(open);
    open[Symbol.dispose]();
    if (open.isApproved) this.#context.locks.of(facts.key).release(id, open.state === 'done');
    open.condition.changed();
    this.#condition.changed();
    if (open.reportedEnd !== undefined) this.#context.post(from, 'ended', { id: open.id });
  }

  /** Resolves when no request is left. If `signal` is aborted first, rejects with its reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#open.size === 0, signal);
  }

  /**
   * If the request is a batch operation, ends the open requests that belong to it. From then on, the approval
   * of the batch operation covers no further request.
   */
  #endBatchOperation(request: ReceivedRequest, ending: EndReason): void {
    for (const id of this.batchOperations.ended(request)) {
      const part = this.#open.get(id);
      if (part?.request.facts.lot !== request.id) continue;
      part.endWithBatchOperation(ending);
      this.settle(part);
    }
  }

  /**
   * Ends a request for which this party has already sent its partial signature. The request was kept open in
   * case the partial signature had to be sent again.
   */
  #closeReleased(open: PeerRequest, error: MpcError): void {
    const event = this.#context.partials.endRecord(open.request.id, open.reportedEnd, error);
    if (event.event === 'done') this.close(open, 'done', event);
    else this.close(open, 'undecided', event, unfinished(error));
  }

  /**
   * Ends a request that other parties have executed, or may have. An earlier attempt can have failed after
   * this party's `signing` record, before its partial signature left. The log cannot then call this party
   * unneeded, and must not say that the request has failed.
   */
  #closeUnneeded(open: PeerRequest, report: ControlBody<'end'>, error: MpcError): void {
    const { id } = open.request;
    if (open.commitState === 'partial-released')
      this.close(open, 'undecided', failureRecord(id, error, 'undecided'), error);
    else this.close(open, report.state, unneededRecord(id, report));
  }

  /**
   * Whether the initiator's report plausibly says that this party was not needed. The report must say that
   * other parties have executed the request (`done`), or may have executed it (`undecided`).
   */
  #wasNotNeeded({ request, valid }: PeerRequest, { state, parties }: ControlBody<'end'>): boolean {
    const { self } = this.#context;
    const { operation, facts } = request;
    if ((state !== 'done' && state !== 'undecided') || operation.choice === undefined) return false;
    if (facts.quorum === undefined) return state === 'done';
    const signers =
      facts.receiver === undefined ? (valid?.participants.parties ?? facts.quorum) : (parties ?? []);
    return !signers.includes(self);
  }

  #expire(open: PeerRequest): void {
    const { from } = open.request;
    const { post } = this.#context;
    const reason = open.isApproved
      ? 'its approval has expired'
      : `nobody has decided within ${formatDuration(lifetimeOf(open.request, this.#context.settings))}`;
    if (!open.isRunning && open.ending === undefined)
      post(from, 'withdrawn', { id: open.id, end: 'expired', reason });
    const error = open.isApproved
      ? notBegunInTime(from)
      : new MpcError('TIMEOUT', 'nobody has decided in time');
    this.endAfterAttempt(open, { error, state: 'expired' });
  }

  #uncount(open: PeerRequest): void {
    const bytes = this.#counted.get(open);
    if (bytes === undefined) return;
    this.#counted.delete(open);
    const load = this.#loads.get(open.request.from)!;
    load.count -= 1;
    load.bytes -= bytes;
  }
}

/** Returns the last audit record for a request that other parties have executed without this party. */
export const unneededRecord = (
  id: string,
  { state, reason }: Pick<ControlBody<'end'>, 'state' | 'reason'>,
): AuditEvent =>
  state === 'done'
    ? { event: 'done', id, unneeded: true }
    : { event: 'undecided', id, reason: legible(reason, MAX_REASON), unneeded: true };

/** Converts the final state that an initiator has reported into the reason for ending its request here. */
export const reportedEnding = (from: PartyName, { state, code, reason }: ControlBody<'end'>): EndReason => ({
  state,
  error: new MpcError(
    // An initiator without a record cannot say that the request has failed everywhere.
    code === NO_RECORD ? 'PEER_LEFT' : 'PEER_ABORTED',
    state === 'done'
      ? `${from} has ended the request as done`
      : `${from} gave the request up: ${legible(reason, MAX_REASON)}`,
    { culprits: [from] },
  ),
});

export const notBegunInTime = (initiator: PartyName): MpcError =>
  new MpcError('TIMEOUT', `${initiator} has not begun the request in time`, { culprits: [initiator] });
