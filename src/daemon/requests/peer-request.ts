import { invariant } from '../../core/errors.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import { MAX_ATTEMPTS } from '../control-messages.js';
import { OpenRequest } from './open-request.js';
import type { ApprovalScope } from './quorum-tracker.js';
import type { AnyRequest, ValidRequest } from './validate-request.js';

/** The part of the daemon that serves the requests of peers. */
export type ParticipantContext = Omit<DaemonContext, 'compute' | 'kept' | 'earlierRejections'>;

export class PeerRequest extends OpenRequest implements Disposable {
  #request: AnyRequest;
  #valid: ValidRequest | undefined;
  #approval: ApprovalScope | undefined;
  /** Another proposal, which waits until this party has decided on the present one. */
  #next: AnyRequest | undefined;
  #reportedEnd: ControlBody<'end'> | undefined;
  #wantsKey = false;

  constructor(
    request: AnyRequest,
    /** Whether the initiator asks every holder. */
    readonly isToAll: boolean,
    readonly since: Date,
    /** When the request expires here, and with it this party's approval. */
    readonly until: Date,
    /** Takes the decisions of people until it is disposed. */
    private readonly decisions: Disposable,
    private readonly expiry: Disposable,
  ) {
    super(request.id, 'received');
    this.#request = request;
  }

  /** The request, with the quorum of the present proposal or attempt. */
  get request(): AnyRequest {
    return this.#request;
  }

  /** The decoded request, once this party has found that it can take part. */
  get valid(): ValidRequest | undefined {
    return this.#valid;
  }

  get approval(): ApprovalScope | undefined {
    return this.#approval;
  }

  /** The end, as the initiator reports it. A request that is done there may still run here for a while. */
  get reportedEnd(): ControlBody<'end'> | undefined {
    return this.#reportedEnd;
  }

  /** Whether the initiator wants the key reserved. */
  get wantsKey(): boolean {
    return this.#wantsKey;
  }

  get isApproved(): boolean {
    return this.approval !== undefined;
  }

  /** Whether this party has still to decide. A holder outside the quorum only shows the request, unless a policy decides there. */
  get isUndecided(): boolean {
    return this.step === 'received' || this.step === 'deciding';
  }

  /** The audit log has the request. */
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

  /** Without a scope this party only shows the request: it is outside the quorum, and no policy decides here. */
  decide(scope: ApprovalScope | undefined): void {
    invariant(this.step === 'deciding' && this.#valid !== undefined, 'a request was approved out of turn');
    this.#approval = scope;
    this.move('waiting');
    this.condition.changed();
  }

  /** The approval no longer holds, and this party decides again. */
  reopen(): void {
    invariant(!this.isReleased, 'a request was reopened after its partial signature had left');
    this.move('deciding');
    this.#approval = undefined;
  }

  /** Notes the initiator's latest proposal. Returns whether it needs a decision of its own. */
  propose(asked: AnyRequest): boolean {
    this.#next = this.#request.facts.quorum?.join() === asked.facts.quorum?.join() ? undefined : asked;
    return this.#needsNext;
  }

  /** Makes the noted proposal the present one, if it needs a decision and can have one now. */
  takeProposal(): boolean {
    if (!this.#needsNext || this.step !== 'waiting' || this.ending !== undefined) return false;
    this.reopen();
    this.#request = this.#next!;
    this.#next = undefined;
    this.countAttempt();
    return true;
  }

  get #needsNext(): boolean {
    return this.#next !== undefined && this.#approval !== 'any' && !this.isReleased;
  }

  wantKey(isWanted: boolean): void {
    this.#wantsKey = isWanted;
  }

  /** Returns false for a number that is used up, and after too many attempts. */
  admitAttempt(number: number): boolean {
    if (number <= this.attemptNumber || this.attempts >= MAX_ATTEMPTS) return false;
    this.countAttempt(number);
    return true;
  }

  /** An attempt runs with the parties of `valid`. */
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
