/**
 * The state of an open (unfinished) request at its initiator, and the interface of the caller that waits for
 * the result. Each try to execute the request is an *attempt*. An attempt runs in a *session* (one run of the
 * protocol), which can execute several requests together.
 *
 * These invariants hold in addition to those in open-request.ts:
 *
 * - A quorum is chosen only while no attempt is running, and only if all of its parties have approved.
 * - An interrupted ("cut off") attempt is either finished by the same signers, or abandoned. It can be
 *   abandoned only if this party has neither sent nor used its partial signature.
 * - Attempts get increasing numbers.
 * - An operation that needs its key exclusively first *reserves* the key at all participants. These
 *   reservations get increasing numbers too.
 * - No timer or listener outlives the request.
 */

import { whenAborted } from '../../../core/abort-signal.js';
import { invariant, type MpcError, type PartyName } from '../../../core/errors.js';
import { MAX_ITEMS } from '../../../mpc/protocol/sign.js';
import type { EventSink } from '../../party/events.js';
import type { OperationOutcome, RunContext } from '../../party/operation.js';
import type { Refusal } from '../approvals/refusal.js';
import type { DaemonContext } from '../context.js';
import { type ValidRequest, withDecoding } from '../validate-request.js';
import type { HeadStart } from './head-start.js';
import { OpenRequest } from './open-request.js';
import type { QuorumTracker } from './quorum-tracker.js';
import type { RequestQueue } from './request-queue.js';
import { byCaller, type EndReason, type EndState } from './states.js';

/** The final state of a request of this party, with its outcome or error. */
export type RequestEnd =
  | { readonly state: 'done'; readonly outcome: OperationOutcome; readonly parties: readonly PartyName[] }
  | {
      readonly state: Exclude<EndState, 'done'>;
      readonly error: MpcError;
      /** True if the refusal came from a party's rules or settings, and not from an approver. */
      readonly isByRules: boolean;
      readonly refusal?: Refusal['type'] | undefined;
    };

/** The user or client that has submitted a request to this daemon. */
export interface RequestCaller {
  readonly emit: EventSink;
  /** Aborted when the caller disconnects or gives up. This does not end a durable request. */
  readonly signal: AbortSignal;
  /** Whether the request is durable from the start. */
  readonly isDurable?: boolean | undefined;
  readonly isResumed?: boolean | undefined;
  /** Called just before the final state is recorded. */
  readonly ends?: ((end: RequestEnd) => void) | undefined;
  /** The destination that the caller has chosen for the backup of a new share. */
  readonly backupTarget?: RunContext['backupTarget'];
  /** The private key that the caller wants to import. The caller remains responsible for wiping it. */
  readonly privateKey?: RunContext['privateKey'];
  /** For a request that creates a key: callbacks that are notified of the new key. */
  readonly maker?: RunContext['maker'];
  /**
   * Only for a batch operation (an operation on many keys), which has no session of its own. Called to
   * execute the batch operation once it is approved.
   */
  readonly runBatchOperation?: ((batchOperation: OwnRequest) => Promise<void>) | undefined;
}

/**
 * How an attempt uses its key:
 *
 * - `prepared`: other operations may use the key at the same time. The attempt uses presignatures that were
 *   prepared in advance, if there are any.
 * - `shared`: like `prepared`, but the attempt never uses prepared presignatures.
 * - `exclusive`: no other operation may use the key at the same time.
 */
export type AttemptMode = 'prepared' | 'shared' | 'exclusive';

/** The part of the daemon's context that the `Initiator` class and its scheduler use. */
export type InitiatorContext = Omit<DaemonContext, 'compute' | 'kept' | 'earlierRejections'>;

/** A queue of requests that can run in the same session. */
export type SessionQueue = RequestQueue<OwnRequest, OperationOutcome>;

/**
 * The timers of a request. Each timer limits a wait:
 *
 * - `expiry`: the wait until the request expires.
 * - `recall`: the wait for the holders' answers to the message `recall`. After a restart, that message asks
 *   them whether the request has already ended.
 * - `silent`: the wait for the answers of parties that decide without an operator or a hook.
 * - `proposed`: the wait for the parties of the proposed quorum to approve.
 * - `absent`: the wait for disconnected parties to reconnect.
 * - `approvals`: a short wait for answers that may be in transit. After it, the consoles ask approvers for
 *   the missing approvals.
 */
type RequestTimer = 'expiry' | 'recall' | 'silent' | 'proposed' | 'absent' | 'approvals';

export class OwnRequest extends OpenRequest implements Disposable {
  #chosen: ValidRequest | undefined;
  #cutOff: ValidRequest | undefined;
  #headStart: HeadStart | undefined;
  #isAgain = false;
  #breaks = 0;
  #shownQuorum: readonly PartyName[] | undefined;
  #queue: SessionQueue | undefined;
  #groupLimit = MAX_ITEMS;
  #mode: AttemptMode;
  #turn = 0;
  readonly #notified = new Set<PartyName>();
  #awaited: Set<PartyName> | undefined;
  #unrecalled: Set<PartyName> | undefined;
  readonly #timers: Partial<Record<RequestTimer, Disposable | undefined>> = {};
  #isRefusedByRules = false;
  #stopListening: (() => void) | undefined;

  constructor(
    readonly quorumTracker: QuorumTracker,
    readonly caller: RequestCaller,
    /** When this daemon opened the request, in milliseconds of the monotonic clock. */
    readonly madeAt: number,
    /** Until this handle is disposed, the daemon accepts the approvers' decisions on this request. */
    private readonly decisions: Disposable,
    readonly self: PartyName,
  ) {
    super(quorumTracker.proposal.id, 'waiting');
    this.#shownQuorum = quorumTracker.proposal.facts.quorum;
    this.#mode = quorumTracker.proposal.operation.exclusive ? 'exclusive' : 'prepared';
  }

  /**
   * A copy of the request that names the chosen quorum, which the next attempt will use. Undefined until all
   * parties of some quorum have approved.
   */
  get chosen(): ValidRequest | undefined {
    return this.#chosen;
  }

  /**
   * If an attempt was interrupted, a copy of the request that names that attempt's quorum. The same signers
   * finish the attempt with the partial signatures that they have stored.
   */
  get cutOff(): ValidRequest | undefined {
    return this.#cutOff;
  }

  /**
   * The first attempt, if it began before the peers had approved the request. Such a head start saves a round
   * trip.
   */
  get headStart(): HeadStart | undefined {
    return this.#headStart;
  }

  /** Whether the latest session was started to finish an interrupted attempt. */
  get isAgain(): boolean {
    return this.#isAgain;
  }

  /**
   * The number of attempts that were interrupted after a partial signature was stored. Two kinds do not
   * count:
   *
   * - Attempts that a disconnected, slow or busy party has interrupted.
   * - Attempts that shared their session with other requests.
   */
  get breaks(): number {
    return this.#breaks;
  }

  /** The maximum number of requests that may share a session with this request, including itself. */
  get groupLimit(): number {
    return this.#groupLimit;
  }

  get mode(): AttemptMode {
    return this.#mode;
  }

  /** The sequence number of this request's latest reservation of the key. */
  get turn(): number {
    return this.#turn;
  }

  /**
   * The peers to which the request has been sent. A peer is removed if it restarts or is unreachable for too
   * long, because the request must then be sent to it again.
   */
  get notified(): ReadonlySet<PartyName> {
    return this.#notified;
  }

  /**
   * The holders that have not answered the message `recall` yet. Set only for a request that is resumed after
   * a restart.
   */
  get unrecalled(): ReadonlySet<PartyName> | undefined {
    return this.#unrecalled;
  }

  /**
   * True if the request ended because a party's rules or settings refused it. The same request might be
   * allowed after a change of those rules or settings.
   */
  get isRefusedByRules(): boolean {
    return this.#isRefusedByRules;
  }

  /** The peers that still have to reserve the key. */
  get awaited(): readonly PartyName[] {
    return [...(this.#awaited ?? [])];
  }

  get isRecalling(): boolean {
    return this.#timers.recall !== undefined;
  }

  /** The request with the chosen quorum, or with the proposed quorum if none is chosen yet. */
  get request(): ValidRequest {
    return this.chosen ?? this.quorumTracker.proposal;
  }

  /**
   * The copy of the request that reviews.ts compares with the stored key, to detect changes. This is usually
   * {@link request}.
   *
   * If the holders have changed, `request` may already name the new ones, which would hide the change. So
   * this is then the copy with the former holders, unless there is an interrupted attempt.
   */
  get toReview(): ValidRequest {
    return (this.#cutOff === undefined ? this.quorumTracker.forFormerHolders : undefined) ?? this.request;
  }

  get since(): Date {
    return new Date(this.request.made);
  }

  get peers(): readonly PartyName[] {
    return this.request.participants.parties.filter((name) => name !== this.self);
  }

  get isApproved(): boolean {
    return this.chosen !== undefined;
  }

  /** The participants that have not approved the request yet. */
  get waitingFor(): readonly PartyName[] {
    return this.isApproved ? [] : this.quorumTracker.waitingFor;
  }

  /** Makes the request end when its caller disconnects, unless it becomes durable first. */
  followCaller(): void {
    this.#stopListening = whenAborted(this.caller.signal, (error) => this.end(byCaller(error)));
  }

  override makeDurable(): void {
    super.makeDurable();
    this.#stopListening?.();
  }

  sentTo(peer: PartyName): void {
    this.#notified.add(peer);
  }

  /**
   * Called when `peer` has restarted or has been unreachable for too long, and so has lost the request.
   * Discards the answers of that peer.
   */
  losePeer(peer: PartyName): void {
    this.#notified.delete(peer);
    this.#awaited?.delete(peer);
    this.quorumTracker.lost(peer);
  }

  /** Sets the parties of the next attempt, or clears the choice if `request` is undefined. */
  choose(request: ValidRequest | undefined): void {
    invariant(
      !this.isRunning && (request === undefined || this.quorumTracker.isApproved(request)),
      'parties were chosen during an attempt, or without their approval',
    );
    this.#chosen = request;
    this.#queue?.leave(this);
    this.condition.changed();
  }

  /** Replaces the decoded form of the request. The parties must then be chosen again. */
  redecode(decoded: ValidRequest): void {
    this.quorumTracker.redecode(decoded);
    this.#cutOff &&= withDecoding(this.#cutOff, decoded);
    this.choose(undefined);
  }

  /**
   * Remembers the quorum that is reported to the caller. Returns whether it differs from the previous one.
   */
  showQuorum(quorum: readonly PartyName[] | undefined): boolean {
    const isNew = quorum?.join() !== this.#shownQuorum?.join();
    this.#shownQuorum = quorum;
    return isNew;
  }

  startEarly(headStart: HeadStart): void {
    this.#headStart = headStart;
  }

  /**
   * Waits in `queue` for a session, and resolves with the outcome. Resolves with undefined if the request
   * leaves the queue first, for example because its parties have changed.
   */
  async waitIn(queue: SessionQueue): Promise<OperationOutcome | undefined> {
    this.#queue = queue;
    try {
      return await queue.wait(this);
    } finally {
      this.#queue = undefined;
    }
  }

  /** Sets {@link isAgain} for the next session: it is true if there is an interrupted attempt to finish. */
  planSession(): void {
    this.#isAgain = this.#cutOff !== undefined;
  }

  /** Counts a new attempt, and returns its number. */
  beginAttempt(): number {
    this.countAttempt(this.attemptNumber + 1);
    return this.attemptNumber;
  }

  retryAs(mode: AttemptMode): void {
    this.#mode = mode;
  }

  /**
   * Limits the request's next session to half as many requests as its last session had. Called when a session
   * has failed, possibly because of another request in that session.
   */
  halveGroup(): void {
    this.#groupLimit = this.groupSize >> 1;
  }

  countBreak(): void {
    this.#breaks += 1;
  }

  resumeCutOff(signers: ValidRequest): void {
    invariant(this.partialSignature !== 'none', 'an attempt without a stored partial signature was resumed');
    this.#cutOff = signers;
  }

  abandonCutOff(): void {
    invariant(
      this.commitState !== 'partial-released',
      'an attempt was abandoned after its partial signature had left',
    );
    this.#cutOff = undefined;
    this.dropPartialSignature();
  }

  /** Starts a new reservation of the key. Call this before the peers are asked to reserve it. */
  beginReservation(): void {
    this.#turn += 1;
    this.#awaited = new Set(this.peers);
  }

  /**
   * Records that `peer` has answered the message that asks it to reserve the key. `turn` is the number of
   * that reservation. Returns whether this answer was expected.
   */
  reservedAt(peer: PartyName, turn: number): boolean {
    return this.step === 'reserving' && turn === this.#turn && this.#awaited?.delete(peer) === true;
  }

  endReservation(): void {
    this.#awaited = undefined;
  }

  beginRecall(holders: readonly PartyName[], timer: Disposable): void {
    this.#unrecalled = new Set(holders);
    this.#timers.recall = timer;
  }

  /** Records that `holder` has answered `recall`. Returns whether it was the last one to answer. */
  recalledAt(holder: PartyName): boolean {
    return this.#unrecalled?.delete(holder) === true && this.#unrecalled.size === 0;
  }

  /**
   * Stops waiting for answers to `recall`, because all holders have answered or the time is over. If the
   * request expired during the wait, this ends it.
   */
  endRecall(): void {
    this.stopTimer('recall');
    if (this.ending !== undefined) this.endAfterAttempt(this.ending);
  }

  /** Starts the timer `wait`, unless it is already set. */
  startTimer(wait: RequestTimer, start: () => Disposable): void {
    this.#timers[wait] ??= start();
  }

  stopTimer(wait: RequestTimer): void {
    this.#timers[wait]?.[Symbol.dispose]();
    this.#timers[wait] = undefined;
  }

  /**
   * Ends the request. Only an expiry is delayed, until the wait for answers to `recall` is over. This party
   * may have restarted from an old copy of its state folder, and a holder may know that the request was in
   * fact signed.
   */
  override end(ending: EndReason): void {
    if (ending.state === 'expired' && this.isRecalling) this.endLater(ending);
    else {
      super.end(ending);
      this.condition.changed();
      this.#queue?.leave(this);
    }
  }

  /**
   * Moves the request to its final state, and notifies its caller. The audit record of that state must be
   * written next. A payment request that `hasSignedRows` is done, whatever has ended it.
   */
  conclude(end: RequestEnd, hasSignedRows = false): void {
    this.close(hasSignedRows ? 'done' : end.state);
    this.#isRefusedByRules = end.state !== 'done' && end.isByRules;
    this.caller.ends?.(end);
  }

  [Symbol.dispose](): void {
    this.#stopListening?.();
    for (const timer of Object.values(this.#timers)) timer?.[Symbol.dispose]();
    this.decisions[Symbol.dispose]();
  }
}
