/**
 * The state of a peer's open (unfinished) request at this party: the decoded messages, the proposal and this
 * party's approval. The *proposal* is the quorum that the initiator suggests for executing the request. Each
 * try to execute the request is an *attempt*.
 */
import { invariant } from '../../../core/errors.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_ATTEMPTS } from '../control-messages.js';
import type { Delay } from '../not-now.js';
import type { ReceivedRequest, ValidRequest } from '../validate-request.js';
import { OpenRequest } from './open-request.js';
import type { ApprovalScope } from './quorum-tracker.js';

export type ParticipantContext = Omit<DaemonContext, 'compute' | 'kept' | 'earlierRejections'>;

export class PeerRequest extends OpenRequest implements Disposable {
  #request: ReceivedRequest;
  #valid: ValidRequest | undefined;
  #approval: ApprovalScope | undefined;
  /**
   * The next proposal, if the initiator has sent another one. It waits here until this party has decided on
   * the current proposal.
   */
  #next: ReceivedRequest | undefined;
  #reportedEnd: ControlBody<'end'> | undefined;
  #wantsKey = false;
  /** The reason in this party's latest answer, if that was `not-now`. */
  delay: Delay | undefined;

  constructor(
    request: ReceivedRequest,
    /** Whether the initiator has sent the request to every holder. */
    readonly isToAll: boolean,
    readonly since: Date,
    /** When the request expires at this party. This party's approval expires at the same time. */
    readonly until: Date,
    /** While this handle exists, approvers can decide on the request. Disposing it ends that. */
    private readonly decisions: Disposable,
    private readonly expiry: Disposable,
  ) {
    super(request.id, 'received');
    this.#request = request;
  }

  /** The request, with the quorum of the current proposal or attempt. */
  get request(): ReceivedRequest {
    return this.#request;
  }

  /** The decoded request, once this party has found that it can take part. */
  get valid(): ValidRequest | undefined {
    return this.#valid;
  }

  get approval(): ApprovalScope | undefined {
    return this.#approval;
  }

  /**
   * The final state that the initiator has reported. A request that is done at the initiator may still be
   * running here for a moment.
   */
  get reportedEnd(): ControlBody<'end'> | undefined {
    return this.#reportedEnd;
  }

  /** Whether the initiator has asked this party to reserve the key for exclusive use by this request. */
  get wantsKey(): boolean {
    return this.#wantsKey;
  }

  get isApproved(): boolean {
    return this.approval !== undefined;
  }

  /**
   * Whether this party has yet to decide on the request.
   *
   * A holder outside the proposed quorum has nothing to decide, unless it uses an approval policy. For a
   * holder with nothing to decide, this is false as soon as the request is decoded.
   */
  get isUndecided(): boolean {
    return this.step === 'received' || this.step === 'deciding';
  }

  /** Notes that the request has been written to the audit log. */
  recorded(): void {
    this.move('deciding');
  }

  decoded(valid: ValidRequest): void {
    invariant(
      this.step !== 'received' && !this.isRunning,
      'a request was decoded before its record, or during an attempt',
    );
    this.#valid = valid;
  }

  /**
   * Stores this party's approval. `scope` says for which quorum the approval is valid. It is undefined if
   * this party has nothing to decide (see {@link isUndecided}).
   */
  decide(scope: ApprovalScope | undefined): void {
    invariant(this.step === 'deciding' && this.#valid !== undefined, 'a request was approved out of turn');
    this.#approval = scope;
    this.delay = undefined;
    this.move('waiting');
    this.condition.changed();
  }

  /** Discards the approval, so that this party decides again. */
  reopen(): void {
    invariant(
      this.commitState !== 'partial-released',
      'a request was reopened after its partial signature had left',
    );
    this.move('deciding');
    this.#approval = undefined;
  }

  /** Stores the initiator's latest proposal. Returns whether that proposal needs a new decision. */
  propose(asked: ReceivedRequest): boolean {
    this.#next = this.#request.facts.quorum?.join() === asked.facts.quorum?.join() ? undefined : asked;
    return this.#needsNext;
  }

  /**
   * Switches to the proposal that {@link propose} has stored, so that this party decides again. Returns
   * whether it has switched.
   */
  takeProposal(): boolean {
    if (!this.#needsNext || this.step !== 'waiting' || this.ending !== undefined) return false;
    this.reopen();
    this.#request = this.#next!;
    this.#next = undefined;
    this.countAttempt();
    return true;
  }

  get #needsNext(): boolean {
    return this.#next !== undefined && this.#approval !== 'any' && this.commitState !== 'partial-released';
  }

  wantKey(isWanted: boolean): void {
    this.#wantsKey = isWanted;
  }

  /**
   * Registers the attempt with this `number`, and returns true. Returns false instead if the number is not
   * higher than the previous one, or if there have been too many attempts.
   */
  admitAttempt(number: number): boolean {
    if (number <= this.attemptNumber || this.attempts >= MAX_ATTEMPTS) return false;
    this.countAttempt(number);
    return true;
  }

  /** Sets the parties of the running attempt to those of `valid`. */
  runWith(valid: ValidRequest): void {
    invariant(this.isApproved && this.isRunning, 'parties were set outside of an approved attempt');
    this.#request = this.#valid = valid;
  }

  reportEnd(end: ControlBody<'end'>): void {
    this.#reportedEnd = end;
  }

  [Symbol.dispose](): void {
    this.decisions[Symbol.dispose]();
    this.expiry[Symbol.dispose]();
  }
}
