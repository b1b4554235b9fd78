/**
 * The state of an open request at its initiator, and the caller who waits for its end. Beside the invariants of open-request.ts:
 *
 * - Parties are chosen only while no attempt runs, and only if all of them have approved.
 * - An attempt that was cut off is finished by the same signers, or abandoned while this party's partial signature has not left.
 * - Attempts and reservations of the key get rising numbers.
 * - No timer or listener outlives the request.
 */

import { whenAborted } from '../../core/abort-signal.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import { invariant } from '../../core/errors.js';
import type { EventSink } from '../../party/events.js';
import type { Outcome, RunContext } from '../../party/operations/operation.js';
import { MAX_ITEMS } from '../../protocol/sign.js';
import type { DaemonContext } from '../context.js';
import type { HeadStart } from './head-start.js';
import { OpenRequest } from './open-request.js';
import type { QuorumTracker } from './quorum-tracker.js';
import type { RequestQueue } from './request-queue.js';
import type { Ending, EndState } from './states.js';
import { byCaller } from './states.js';
import type { ValidRequest } from './validate-request.js';
import { withDecoding } from './validate-request.js';

/** How a request of this party has ended. */
export type RequestEnd =
  | { readonly state: 'done'; readonly outcome: Outcome; readonly parties: readonly PartyName[] }
  | {
      readonly state: Exclude<EndState, 'done'>;
      readonly error: MpcError;
      /** The rules or settings of a party have refused the request, and no person has rejected it. */
      readonly isByRules: boolean;
    };

/** Who has asked this daemon. */
export interface Caller {
  readonly emit: EventSink;
  /** Aborted when the caller has gone or gives up. This does not end a lasting request. */
  readonly signal: AbortSignal;
  /** Whether the request lasts from the first moment. */
  readonly lasts?: boolean | undefined;
  /** Whether an earlier daemon has made the lasting request. */
  readonly isResumed?: boolean | undefined;
  /** Called just before the end is recorded. */
  readonly ends?: ((end: RequestEnd) => void) | undefined;
  /** Where the caller wants a new share to be backed up. */
  readonly backupTarget?: RunContext['backupTarget'];
  /** What the caller wants to import. Stays the caller's. */
  readonly privateKey?: RunContext['privateKey'];
  /** Called with the key that the caller makes. */
  readonly maker?: RunContext['maker'];
  /** Carries out an approved lot, which has no session of its own. */
  readonly runLot?: ((lot: OwnRequest) => Promise<void>) | undefined;
}

/** How an attempt uses its key: with ready presignatures if there are such, beside other operations, or alone. */
export type Mode = 'prepared' | 'shared' | 'exclusive';

/** The part of the daemon that the initiator and its scheduler use. */
export type InitiatorContext = Omit<DaemonContext, 'compute' | 'kept' | 'earlierRejections'>;

/** Requests that one session can serve. */
export type Queue = RequestQueue<OwnRequest, Outcome>;

/** What the timers of a request wait for: its expiry, the holders after a restart, the proposed parties, absent parties, peers that lack approvals. */
type Wait = 'expiry' | 'recall' | 'proposed' | 'absent' | 'approvals';

export class OwnRequest extends OpenRequest implements Disposable {
  #chosen: ValidRequest | undefined;
  #cutOff: ValidRequest | undefined;
  #headStart: HeadStart | undefined;
  #isAgain = false;
  #breaks = 0;
  /** The quorum of which the caller was told last. */
  #shownQuorum: readonly PartyName[] | undefined;
  #queue: Queue | undefined;
  #batchLimit = MAX_ITEMS;
  #mode: Mode;
  #turn = 0;
  readonly #notified = new Set<PartyName>();
  #awaited: Set<PartyName> | undefined;
  #unrecalled: Set<PartyName> | undefined;
  readonly #timers: Partial<Record<Wait, Disposable | undefined>> = {};
  #isRefusedByRules = false;
  #stopListening: (() => void) | undefined;

  constructor(
    readonly quorumTracker: QuorumTracker,
    readonly caller: Caller,
    /** The time of this daemon's first look at the request, in milliseconds of a clock that nobody sets back. */
    readonly madeAt: number,
    /** Takes the decisions of people until it is disposed. */
    private readonly decisions: Disposable,
    readonly self: PartyName,
  ) {
    super(quorumTracker.proposal.id, 'waiting');
    this.#shownQuorum = quorumTracker.proposal.facts.quorum;
    this.#mode = quorumTracker.proposal.operation.exclusive ? 'exclusive' : 'prepared';
  }

  /** The request for parties that have all approved it. The next attempt runs with them. */
  get chosen(): ValidRequest | undefined {
    return this.#chosen;
  }

  /** The request for the signers of an attempt that was cut off. They finish it with their stored partial signatures. */
  get cutOff(): ValidRequest | undefined {
    return this.#cutOff;
  }

  /** The first attempt, if it has begun before the peers have answered. */
  get headStart(): HeadStart | undefined {
    return this.#headStart;
  }

  /** Whether the last session was to finish an attempt that was cut off. */
  get isAgain(): boolean {
    return this.#isAgain;
  }

  /** How many attempts were cut off although no party was lost. */
  get breaks(): number {
    return this.#breaks;
  }

  /** How many requests may share its session. */
  get batchLimit(): number {
    return this.#batchLimit;
  }

  get mode(): Mode {
    return this.#mode;
  }

  /** The number of the last reservation of the key. */
  get turn(): number {
    return this.#turn;
  }

  /** The peers that know of the request. */
  get notified(): ReadonlySet<PartyName> {
    return this.#notified;
  }

  /** After a restart: the holders that have not yet said whether the request has ended there. */
  get unrecalled(): ReadonlySet<PartyName> | undefined {
    return this.#unrecalled;
  }

  /** Whether the request has ended with a refusal that other rules could change. */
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

  /** The request for the chosen parties, or else for the proposed ones. */
  get request(): ValidRequest {
    return this.chosen ?? this.quorumTracker.proposal;
  }

  /** What a review checks. An attempt that was cut off is judged by its own holders. */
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

  /** Participants that have not approved the request yet. */
  get waitingFor(): readonly PartyName[] {
    return this.isApproved ? [] : this.quorumTracker.waitingFor;
  }

  /** The request ends when its caller leaves, unless it becomes durable first. */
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

  /** `peer` has forgotten the request. */
  losePeer(peer: PartyName): void {
    this.#notified.delete(peer);
    this.#awaited?.delete(peer);
    this.quorumTracker.forgetAnswer(peer);
    if (this.lasts && this.quorumTracker.withheld.get(peer)?.by === undefined)
      this.quorumTracker.readmit(peer);
  }

  /** Sets the parties of the next attempt, or none. */
  choose(request: ValidRequest | undefined): void {
    invariant(
      !this.isRunning && (request === undefined || this.quorumTracker.isApproved(request)),
      'parties were chosen during an attempt, or without their approval',
    );
    this.#chosen = request;
    this.#queue?.leave(this);
    this.condition.changed();
  }

  /** Replaces what this party has decoded. The parties must be chosen again. */
  redecode(decoded: ValidRequest): void {
    this.quorumTracker.redecode(decoded);
    this.#cutOff &&= withDecoding(this.#cutOff, decoded);
    this.choose(undefined);
  }

  /** Notes the quorum of which the caller is told. Returns whether it is another one. */
  showQuorum(quorum: readonly PartyName[] | undefined): boolean {
    const isNew = quorum?.join() !== this.#shownQuorum?.join();
    this.#shownQuorum = quorum;
    return isNew;
  }

  startEarly(headStart: HeadStart): void {
    this.#headStart = headStart;
  }

  /** Resolves with the outcome of the request's session, or with nothing if its parties change first. */
  async waitIn(queue: Queue): Promise<Outcome | undefined> {
    this.#queue = queue;
    try {
      return await queue.wait(this);
    } finally {
      this.#queue = undefined;
    }
  }

  /** The next session finishes the attempt that was cut off, if there is one. */
  planSession(): void {
    this.#isAgain = this.#cutOff !== undefined;
  }

  /** Returns the number of the attempt. */
  beginAttempt(): number {
    this.countAttempt(this.attemptNumber + 1);
    return this.attemptNumber;
  }

  retryAs(mode: Mode): void {
    this.#mode = mode;
  }

  /** A session has failed, perhaps because of another request in it. */
  halveBatch(): void {
    this.#batchLimit = this.batchSize >> 1;
  }

  countBreak(): void {
    this.#breaks += 1;
  }

  resumeCutOff(signers: ValidRequest): void {
    invariant(this.partialSignature !== 'none', 'an attempt without a stored partial signature was resumed');
    this.#cutOff = signers;
  }

  abandonCutOff(): void {
    invariant(!this.isReleased, 'an attempt was abandoned after its partial signature had left');
    this.#cutOff = undefined;
    this.dropPartialSignature();
  }

  /** All peers of the attempt are about to be asked to reserve the key. */
  beginReservation(): void {
    this.#turn += 1;
    this.#awaited = new Set(this.peers);
  }

  /** Returns whether this answer of `peer` was awaited. */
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

  /** Returns whether `holder` was the last to answer `recall`. */
  recalledAt(holder: PartyName): boolean {
    return this.#unrecalled?.delete(holder) === true && this.#unrecalled.size === 0;
  }

  /** The holders have answered `recall`, or their time is over. */
  endRecall(): void {
    this.stopTimer('recall');
    if (this.ending !== undefined) this.endAfterAttempt(this.ending);
  }

  /** Starts a timer, unless it is set. */
  startTimer(wait: Wait, start: () => Disposable): void {
    this.#timers[wait] ??= start();
  }

  stopTimer(wait: Wait): void {
    this.#timers[wait]?.[Symbol.dispose]();
    this.#timers[wait] = undefined;
  }

  /** An expiry waits until the holders have told whether they know of a signature: this party's folder may be an old image. */
  override end(ending: Ending): void {
    if (ending.state === 'expired' && this.isRecalling) this.endLater(ending);
    else {
      super.end(ending);
      this.condition.changed();
      this.#queue?.leave(this);
    }
  }

  /** Closes the request, and tells its caller. The record of the end must follow. */
  conclude(end: RequestEnd): void {
    this.close(end.state);
    this.#isRefusedByRules = end.state !== 'done' && end.isByRules;
    this.caller.ends?.(end);
  }

  [Symbol.dispose](): void {
    this.#stopListening?.();
    for (const timer of Object.values(this.#timers)) timer?.[Symbol.dispose]();
    this.decisions[Symbol.dispose]();
  }
}
