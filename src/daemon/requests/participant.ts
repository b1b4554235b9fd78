/**
 * The requests of other parties. This party's own rule decides whether it takes part; the initiator begins what all have
 * approved. Nothing begins that was not approved here, by the id of its whole content.
 */
import { equalBytes, fromHex, toHex } from '../../core/bytes.js';
import { Condition } from '../../core/condition.js';
import { asMpcError, type ErrorCode, invariant, MpcError, type PartyName } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import type { Request } from '../../party/operations/table.js';
import type { Presignature } from '../../protocol/presign.js';
import { toldOf } from '../../protocol/session/blame.js';
import { MAX_ITEMS } from '../../protocol/sign.js';
import type { Approval, Decision } from '../approvals/approval-request.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, failureToTell, hasRoom, MAX_REASON } from '../control-messages.js';
import { BusyError } from './key-lock.js';
import { Batch, tooLateToReject } from './open-request.js';
import { PeerPacing } from './peer-pacing.js';
import { PeerRequest } from './peer-request.js';
import { runOperation } from './run-operation.js';
import {
  approvalRequest,
  countSignatures,
  describeRequest,
  failureRecord,
  requestEvent,
  requestedRecord,
  sessionKindOf,
  type ValidRequest,
  validateRequest,
} from './validate-request.js';

type ParticipantContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'audit')
  | ('record' | 'synced' | 'post' | 'during' | 'backups' | 'policyApprovals' | 'emit' | 'signal')
>;

/** A request of a peer, for lists. */
export type PeerRequestState = Pick<
  PeerRequest,
  'request' | 'valid' | 'since' | 'isApproved' | 'until' | 'isRunning'
>;

/** Called when an operation that a peer asked for fails here. */
export type FailureListener = (initiator: PartyName, error: MpcError) => void;

export class Participant implements Disposable {
  readonly #context: ParticipantContext;
  readonly #approval: Approval;
  readonly #failed: FailureListener;
  readonly #requests = new Map<string, PeerRequest>();
  readonly #pacing: PeerPacing;
  readonly #condition = new Condition();
  #isStopping = false;

  constructor(context: ParticipantContext, approval: Approval, failed: FailureListener) {
    this.#context = context;
    this.#approval = approval;
    this.#failed = failed;
    this.#pacing = new PeerPacing(context.clock);
  }

  list(): readonly PeerRequestState[] {
    return [...this.#requests.values()];
  }

  /** Who has asked for the open request `id`. */
  initiatorOf(id: string): PartyName | undefined {
    return this.#requests.get(id)?.request.from;
  }

  /** `from` asks for something, or asks again after it has lost sight of this party. */
  async request(from: PartyName, content: Request): Promise<void> {
    const { post, audit, clock, policyApprovals } = this.#context;
    // The initiator will ask again when this party is back.
    if (this.#isStopping) return;
    const asked = describeRequest(from, content);
    const { id } = asked;
    const known = this.#requests.get(id);
    if (known !== undefined && !known.over.signal.aborted) {
      if (known.isApproved) post(from, 'answer', { id: known.id, approved: true, reason: '' });
      return;
    }
    if (known !== undefined && !(await this.#hasEnded(known))) return;
    // These refusals leave no trace in the log: a peer could fill it.
    const refuse = (reason: string): void =>
      post(from, 'answer', { id: fromHex(id)!, approved: false, reason });
    const begun = audit.begun(from);
    // This party was cut off from its initiator then. It cannot take part again, and need not have rejected it.
    if (begun.has(id)) {
      const rejection = begun.rejections.get(id);
      if (rejection !== undefined) post(from, 'approvals', { id: fromHex(id)!, approvals: [rejection] });
      const reason = 'the request has ended here before: its signing had begun, or a person had rejected it';
      return post(from, 'failed', { id: fromHex(id)!, attempt: 0, code: 'PEER_LEFT', reason });
    }
    if (asked.made <= begun.forgotten)
      return refuse('the request was made too long ago: see that your clock is right, and ask again');
    const theirs = [...this.#requests.values()].filter(
      ({ request, isOver }) => request.from === from && !isOver,
    );
    const sizes = theirs.map(({ request }) => request.bytes);
    if (!hasRoom(sizes, asked.bytes)) return refuse('too many requests are open here');
    const open = new PeerRequest(asked, clock.now(), policyApprovals.open(id, asked.operation.name));
    this.#requests.set(id, open);
    let decision: Decision;
    try {
      open.valid = await this.#read(open);
      decision = await this.#approval(approvalRequest(open.valid), open.over.signal);
    } catch (cause) {
      this.#failed(from, asMpcError(cause));
      decision = { decision: 'rejected', by: 'rule', reason: toldOf(asMpcError(cause), MAX_REASON) };
    }
    // The initiator has given the request up in the meantime, or is lost.
    if (!open.isGone) this.#decide(open, decision);
  }

  /** Records the request, and reads it, when those before it have been read. */
  async #read(open: PeerRequest): Promise<ValidRequest> {
    const { request, over } = open;
    using _place = await this.#pacing.turnOf(request, over.signal);
    // The request may have ended since it got its place.
    over.signal.throwIfAborted();
    this.record(request.id);
    return await validateRequest(this.#context, request);
  }

  /** Puts the open request `id` in the audit log, unless it is there. */
  record(id: string): void {
    const { record, emit, self } = this.#context;
    const open = this.#requests.get(id);
    if (open === undefined || open.isRecorded) return;
    record(requestedRecord(open.request));
    emit(requestEvent(self, open.request));
    open.isRecorded = true;
  }

  /**
   * Waits until `known`, which is ending and has been asked for again, has ended. Returns whether its initiator still
   * wants it then.
   */
  async #hasEnded(known: PeerRequest): Promise<boolean> {
    known.isAskedAgain = true;
    await known.condition.until(() => known.isGone, this.#context.signal);
    const isWanted = known.isAskedAgain && !this.#isStopping && !this.#requests.has(known.request.id);
    // The request may have been asked for several times.
    known.isAskedAgain = false;
    return isWanted;
  }

  /** The initiator of some requests begins an attempt: takes part, or says why not. */
  async begin(from: PartyName, message: ControlBody<'begin'>): Promise<void> {
    try {
      await this.#takePart(from, message);
    } catch (cause) {
      // The initiator does not use these presignatures again.
      for (const name of message.presignatures) this.#context.pool.takeHeld(from, name)?.[Symbol.dispose]();
      this.#context.post(from, 'failed', { ...message.requests[0]!, ...failureToTell(cause) });
      this.#failed(from, asMpcError(cause));
    }
  }

  /** The initiator of `id` needs a key alone: reports when this party's own operations on it are over. */
  async reserve(
    from: PartyName,
    id: string,
    { id: idBytes, turn, on }: ControlBody<'reserve'>,
  ): Promise<void> {
    const open = this.#of(from, id);
    const reply = (answer: ControlBody<'reserved'>['answer']): void =>
      this.#context.post(from, 'reserved', { id: idBytes, turn, answer });
    // Only what was approved here can hold others up.
    if (!open?.isApproved) {
      if (on) reply('unknown');
      return;
    }
    const lock = this.#context.locks.of(open.request.facts.key);
    open.needsKey = on;
    // An attempt that is still running keeps the key until its end.
    if (!on && !open.isRunning) lock.release(id);
    if (!on) return;
    const { signal } = open.over;
    const expired = (): void =>
      open.batch?.abort(new BusyError(`${from} has kept the key from others for too long`));
    try {
      await open.condition.until(() => !open.isRunning, signal);
      if (!open.needsKey) return;
      await lock.reserve(id, from, signal, expired);
      reply('reserved');
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof BusyError)) throw error;
      reply('busy');
    }
  }

  /** The initiator of `id` has ended it. Returns the key that it was about, if it was open here. */
  end(from: PartyName, id: string, { id: idBytes, done, reason }: ControlBody<'end'>): string | undefined {
    const open = this.#of(from, id);
    if (open === undefined) {
      this.#context.post(from, 'ended', { id: idBytes });
      return undefined;
    }
    open.isAskedAgain = false;
    open.isEnded = true;
    // What is done there may still be on its way to its end here.
    if (!done || !open.isRunning)
      this.#end(open, done ? endedAsDone(from) : givenUp(from, printable(reason, MAX_REASON)));
    return open.request.facts.key;
  }

  /**
   * Takes back the approval of the request `id`. Returns whether there was one. Throws `USAGE` when this party's share of
   * the signature has left.
   */
  withdraw(id: string, reason = ''): boolean {
    const open = this.#requests.get(id);
    if (!open?.isApproved) return false;
    if (open.isReleased) throw tooLateToReject(id, true);
    const why = printable(reason, MAX_REASON);
    this.#end(
      open,
      new MpcError('INTERRUPTED', `the approval of the request was taken back here${why && `: ${why}`}`),
    );
    this.#context.post(open.request.from, 'answer', { id: open.id, approved: false, reason: why });
    return true;
  }

  /** Ends the request `id`, which a person has rejected, however far it is. Throws `USAGE` when it is too late. */
  refuse(id: string, reason: string): void {
    const open = this.#requests.get(id);
    if (open === undefined) return;
    // The request's end may be in the log already while the session closes.
    if (open.isRecorded && !this.#context.audit.unfinished().has(id))
      throw tooLateToReject(id, open.isReleased);
    if (this.withdraw(id, reason)) return;
    if (open.isRecorded) this.#decide(open, { decision: 'rejected', by: 'policy', reason });
    this.#end(open, new MpcError('REJECTED', reason));
  }

  /** Accepts nothing more. Requests that have not begun end with `reason`. */
  stop(reason: MpcError): void {
    this.#isStopping = true;
    for (const open of [...this.#requests.values()]) if (!open.isRunning) this.#end(open, reason);
  }

  /** Forgets all requests without recording their end: the next daemon does that. */
  [Symbol.dispose](): void {
    const ended = new MpcError('INTERRUPTED', 'this daemon has ended');
    for (const open of [...this.#requests.values()]) {
      this.#remove(open);
      open.end(ended);
    }
  }

  /** Resolves when no request is left. Rejects with the signal's reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#requests.size === 0, signal);
  }

  /** `peer` is lost, and its requests with it. */
  lost(peer: PartyName, error: MpcError): void {
    for (const open of [...this.#requests.values()]) {
      if (open.request.from !== peer) continue;
      open.isAskedAgain = false;
      this.#end(open, error);
    }
  }

  #of(from: PartyName, id: string): PeerRequest | undefined {
    const open = this.#requests.get(id);
    return open?.request.from === from ? open : undefined;
  }

  #decide(open: PeerRequest, decided: Decision): void {
    const { record, emit, post, self } = this.#context;
    const { id, from } = open.request;
    record({ event: 'decided', id, ...decided });
    emit({ event: 'decision', party: self, id, ...decided });
    const approved = decided.decision === 'approved';
    if (approved) this.#approved(open);
    else {
      this.#remove(open);
      this.#pacing.failed(open.request);
    }
    post(from, 'answer', { id: open.id, approved, reason: printable(decided.reason ?? '', MAX_REASON) });
  }

  /** From now on its initiator may begin it, for a limited time. */
  #approved(open: PeerRequest): void {
    const { clock, settings } = this.#context;
    open.until = new Date(clock.now().getTime() + settings.requestTimeoutMillis);
    open.expiry = clock.after(settings.requestTimeoutMillis, () => {
      open.isExpired = true;
      if (!open.isRunning) this.#end(open, notBegunInTime(open.request.from));
    });
  }

  #remove(open: PeerRequest, isDone = false): void {
    const { id, facts } = open.request;
    this.#requests.delete(id);
    open.approvals[Symbol.dispose]();
    open.expiry?.[Symbol.dispose]();
    if (open.isApproved) this.#context.locks.of(facts.key).release(id, isDone);
    open.isGone = true;
    open.condition.changed();
    this.#condition.changed();
    if (open.isEnded) this.#context.post(open.request.from, 'ended', { id: open.id });
  }

  async #takePart(
    from: PartyName,
    { requests, exclusive, presignatures }: ControlBody<'begin'>,
  ): Promise<void> {
    const { locks, signal } = this.#context;
    if (this.#isStopping) throw new MpcError('PEER_ABORTED', 'this daemon is stopping');
    const batch = requests.map(({ id, attempt }) => this.#enter(from, toHex(id), attempt));
    const valid = batch.map(({ valid: request }) => {
      invariant(request !== undefined, 'a request was approved before it was read');
      return request;
    });
    checkTogether(valid, exclusive);
    for (const open of batch) await open.condition.until(() => !open.isRunning, open.over.signal);
    for (const [i, open] of batch.entries()) this.#checkFree(open, requests[i]!.attempt);
    const running = new Batch(batch, signal);
    const [{ id, facts }] = valid as [ValidRequest];
    const lock = locks.of(facts.key);
    try {
      using _lock = exclusive ? await lock.exclusive(id, running.signal) : lock.join();
      await runOperation(this.#context, valid, {
        number: requests[0]!.attempt,
        exclusive,
        presignatures: this.#presignatures(valid, presignatures),
        signal: running.signal,
        released: () => running.released(),
      });
      for (const open of batch) this.#close(open);
    } catch (cause) {
      const error = asMpcError(cause);
      // Whatever the initiator says later, its users must learn that somebody may have the signatures.
      if (error.code === 'UNDECIDED') for (const open of batch) this.#fail(open, error);
      throw error;
    } finally {
      running[Symbol.dispose]();
      for (const open of batch) this.#leave(open);
    }
  }

  /** The approved request `id`, whose attempt of that number begins now. */
  #enter(from: PartyName, id: string, number: number): PeerRequest {
    const open = this.#of(from, id);
    if (!open?.isApproved) throw new MpcError('DISAGREEMENT', 'the request is not approved here');
    if (number <= open.number) throw tooLate();
    open.number = number;
    // For the initiator, the earlier attempt is over.
    open.batch?.abort(new MpcError('PEER_ABORTED', 'the initiator has begun another attempt'));
    return open;
  }

  /** Throws unless the attempt may still begin. */
  #checkFree(open: PeerRequest, number: number): void {
    if (number !== open.number || open.isRunning || open.isReleased || open.isGone) throw tooLate();
    // Timers stand still while a machine is suspended.
    if (open.until !== undefined && this.#context.clock.now() >= open.until)
      throw notBegunInTime(open.request.from);
  }

  /** An attempt at the request is over. */
  #leave(open: PeerRequest): void {
    const { request, over } = open;
    this.#context.locks.of(request.facts.key).release(request.id);
    open.condition.changed();
    if (over.signal.aborted) this.#fail(open, asMpcError(over.signal.reason));
    else if (open.isEnded) this.#fail(open, endedAsDone(request.from));
    else if (open.isExpired) this.#fail(open, notBegunInTime(request.from));
  }

  /** This party's parts of the presignatures that the initiator has named. */
  #presignatures(requests: readonly ValidRequest[], names: readonly Uint8Array[]): Presignature[] {
    const [{ from, operation, content }] = requests as [ValidRequest];
    if (names.length > 0 && names.length !== countSignatures(requests))
      throw new MpcError('DISAGREEMENT', 'every signature needs one presignature');
    const wanted = operation.presignatures?.(content);
    const taken = names.map((name) => this.#context.pool.takeHeld(from, name));
    const presignatures = taken.filter((presignature) => presignature !== undefined);
    const fit = presignatures.every(
      ({ binding: { keyId, quorum } }) =>
        wanted !== undefined && equalBytes(keyId, wanted.keyId) && quorum.join() === wanted.quorum.join(),
    );
    if (fit && presignatures.length === names.length) return presignatures;
    for (const presignature of presignatures) presignature[Symbol.dispose]();
    throw new MpcError(
      'DISAGREEMENT',
      fit ? 'a presignature is not here any more' : 'a presignature is of another key or quorum',
    );
  }

  #end(open: PeerRequest, error: MpcError): void {
    open.end(error);
    if (!open.isRunning) this.#fail(open, error);
  }

  /** Records that the request has ended without a result, unless it has ended before. */
  #fail(open: PeerRequest, error: MpcError): void {
    if (open.isGone) return;
    if (!open.isRecorded) {
      this.#remove(open);
      return;
    }
    this.#context.record(failureRecord(open.request.id, error));
    this.#pacing.failed(open.request);
    this.#close(open, { code: error.code, reason: printable(error.message, MAX_REASON) });
  }

  #close(open: PeerRequest, failure?: { readonly code: ErrorCode; readonly reason: string }): void {
    const { emit, self: party } = this.#context;
    const { id, from, operation } = open.request;
    const done = failure === undefined;
    if (done) this.#pacing.succeeded(open.request);
    this.#remove(open, done);
    emit({ event: 'request-ended', party, id, from, operation: operation.name, done, ...failure });
  }
}

/** Throws unless one session can serve these requests. */
function checkTogether(requests: readonly ValidRequest[], exclusive: boolean): void {
  const [{ operation }] = requests as [ValidRequest];
  if (!exclusive && operation.exclusive)
    throw new MpcError('DISAGREEMENT', `${operation.name} needs the key alone`);
  if (new Set(requests.map(sessionKindOf)).size > 1 || countSignatures(requests) > MAX_ITEMS)
    throw new MpcError('DISAGREEMENT', 'no session can serve all of these requests');
}

const endedAsDone = (initiator: PartyName): MpcError =>
  new MpcError('PEER_ABORTED', `${initiator} has ended the request as done`, { culprits: [initiator] });

const notBegunInTime = (initiator: PartyName): MpcError =>
  new MpcError('TIMEOUT', `${initiator} has not begun the request in time`, { culprits: [initiator] });

const givenUp = (initiator: PartyName, reason: string): MpcError =>
  new MpcError('PEER_ABORTED', `${initiator} gave the request up: ${reason}`, { culprits: [initiator] });

const tooLate = (): MpcError =>
  new MpcError(
    'DISAGREEMENT',
    'this attempt is too late: the request has ended, is signed, or has a later attempt',
  );
