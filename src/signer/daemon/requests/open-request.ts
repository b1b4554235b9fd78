/**
 * The state of an *open* request, which is a request that has not reached its final state. This file has the
 * part of the state that is the same at the initiator and at the other participants.
 *
 * - An *attempt* is one try to execute a request. It runs in a *session*, which is one run of the protocol.
 * - A *session group* is a set of requests that are executed together in one session.
 * - The *gate* is the final check in an attempt. After passing it, this party is *committed* to the
 *   operation.
 * - In signing, passing the gate *releases* this party's partial signature, which may then be sent to other
 *   parties.
 *
 * Only the methods of a request change its state. They keep these invariants:
 *
 * - `step` changes only as the table in states.ts allows, and a final state never changes.
 * - A request is in at most one session group, and passes the gate only while that group is running.
 * - A durable request stays durable, and a committed one stays committed. A partial signature can be erased
 *   only if it has not left this party.
 * - Only the first call of `end` has an effect, and no attempt begins after it.
 */

import { anyOf, type CombinedSignal } from '../../../core/abort-signal.js';
import { fromHex } from '../../../core/bytes.js';
import { boundsOf, type Clock } from '../../../core/clock.js';
import { Condition } from '../../../core/condition.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { longestLifetimeOf } from '../../config/settings.js';
import type { OperationRequest } from '../../party/operations/table.js';
import type { CommitState } from '../../storage/audit/commit-state.js';
import type { UnfinishedRequest } from '../../storage/audit/request-tracker.js';
import type { DaemonContext } from '../context.js';
import { paymentRequestOf, type ReceivedRequest } from '../validate-request.js';
import {
  type EndReason,
  type EndState,
  isEnd,
  mayFollow,
  type RequestState,
  type RequestStep,
  stateAt,
} from './states.js';

/**
 * Whether this party's partial signature is saved on disk. It is saved only for durable requests.
 *
 * - `none`: it is not saved.
 * - `stored`: it is saved, but the gate is not passed yet.
 * - `released`: it is saved and the gate is passed. It can be sent again, for example after a restart.
 */
export type PartialSignatureState = 'none' | 'stored' | 'released';

const NOBODY: readonly PartyName[] = [];

export class OpenRequest {
  /** The request id as bytes, which is the form that messages between daemons use. */
  readonly id: Uint8Array;
  readonly condition = new Condition();
  readonly #over = new AbortController();
  #step: RequestStep;
  #isDurable = false;
  #partialSignature: PartialSignatureState = 'none';
  #hasCommitRecord = false;
  #ending: EndReason | undefined;
  #attemptNumber = 0;
  #attempts = 0;
  #group: SessionGroup | undefined;
  #groupSize = 0;
  #approvalsWantedBy = NOBODY;

  constructor(id: string, step: RequestStep) {
    this.id = fromHex(id)!;
    this.#step = step;
  }

  get step(): RequestStep {
    return this.#step;
  }

  get isDurable(): boolean {
    return this.#isDurable;
  }

  get partialSignature(): PartialSignatureState {
    return this.#partialSignature;
  }

  /** The reason why the request must end. Undefined until something asks the request to end. */
  get ending(): EndReason | undefined {
    return this.#ending;
  }

  get attemptNumber(): number {
    return this.#attemptNumber;
  }

  get attempts(): number {
    return this.#attempts;
  }

  get group(): SessionGroup | undefined {
    return this.#group;
  }

  /** The number of requests in the session group of the latest attempt. */
  get groupSize(): number {
    return this.#groupSize;
  }

  /**
   * The parties at which the request still waits for approvers. The list is filled only after at least one
   * party has approved the request.
   */
  get approvalsWantedBy(): readonly PartyName[] {
    return this.#approvalsWantedBy;
  }

  /** Aborted when the request must end. Any running attempt must then stop too. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  get state(): RequestState {
    return this.commitState === 'partial-released' ? 'running' : stateAt(this.#step);
  }

  get hasEnded(): boolean {
    return isEnd(this.#step);
  }

  get isRunning(): boolean {
    return this.#group !== undefined && this.#step !== 'reserving';
  }

  /**
   * Whether this party has passed the gate. A partial signature counts as released once it is marked as
   * `released` on disk. That holds even if it has not been sent yet, because it could still be sent after a
   * restart.
   */
  get commitState(): CommitState {
    if (this.#step === 'released' || (this.#partialSignature === 'released' && !this.hasEnded))
      return 'partial-released';
    return this.#hasCommitRecord ? 'committed' : 'uncommitted';
  }

  makeDurable(): void {
    this.#isDurable = true;
  }

  wantApprovals(parties: readonly PartyName[]): void {
    this.#approvalsWantedBy = parties;
  }

  /**
   * Restores from the audit log whether this party passed the gate before a restart. This applies only to
   * operations other than signing.
   */
  restoreCommitment({ commitState }: UnfinishedRequest): void {
    this.#hasCommitRecord ||= commitState === 'committed';
  }

  storePartialSignature(state: Exclude<PartialSignatureState, 'none'>): void {
    invariant(
      this.#partialSignature !== 'released' || state === 'released',
      'a second partial signature was stored',
    );
    this.#partialSignature = state;
  }

  /** Forgets the stored partial signature. Call this only if it has not left this party and never will. */
  dropPartialSignature(): void {
    this.#partialSignature = 'none';
  }

  joinGroup(group: SessionGroup, step: 'reserving' | 'running', size: number): void {
    this.move(step);
    this.#group = group;
    this.#groupSize = size;
  }

  passGate(isSigning: boolean): void {
    invariant(this.#step === 'running', 'a request passed the gate outside of an attempt');
    if (isSigning) this.move('released');
    else this.#hasCommitRecord = true;
  }

  /**
   * Removes the request from its session group. The request then waits for another attempt, except in two
   * cases:
   *
   * - The request has ended.
   * - Its partial signature was released but is not saved on disk, and so cannot be sent again.
   */
  leaveGroup(): void {
    this.#group = undefined;
    if (!this.hasEnded && (this.#step !== 'released' || this.#partialSignature === 'released'))
      this.move('waiting');
  }

  /** Ends the request, and aborts its running attempt. */
  end(ending: EndReason): void {
    if (this.signal.aborted) return;
    this.#ending = ending;
    this.#over.abort(ending.error);
    this.#group?.left(ending.error);
  }

  /** Ends the request, but lets a running attempt finish. */
  endAfterAttempt(ending: EndReason): void {
    if (this.isRunning) this.endLater(ending);
    else this.end(ending);
  }

  /**
   * Ends this request because its batch operation (an operation on many keys) has ended. A running attempt
   * may normally finish. It is aborted only if the batch operation was rejected and this request has not
   * passed the gate.
   */
  endWithBatchOperation(ending: EndReason): void {
    if (ending.state === 'rejected' && this.commitState === 'uncommitted') this.end(ending);
    else this.endAfterAttempt(ending.state === 'done' ? { error: ending.error, state: 'failed' } : ending);
  }

  /** Moves the request to its final state. Called just before that state is written to the audit log. */
  close(state: EndState): void {
    this.move(state);
  }

  protected endLater(ending: EndReason): void {
    this.#ending ??= ending;
  }

  protected countAttempt(number = this.#attemptNumber): void {
    this.#attemptNumber = number;
    this.#attempts += 1;
  }

  /** Sets the number of the latest attempt. Only attempts with a higher number can begin after this call. */
  continueAfter(attemptNumber: number): void {
    this.#attemptNumber = attemptNumber;
  }

  protected move(next: RequestStep): void {
    invariant(mayFollow(this.#step, next), `a request that is ${this.#step} cannot become ${next}`);
    this.#step = next;
  }
}

/**
 * Returns when a request expires at this party, in milliseconds since 1970. `made` is the creation time that
 * the initiator states. If that time is in the future, the current time is used instead, so that an initiator
 * cannot extend the lifetime of its request.
 */
export const expiryOf = (
  request: Lasting & Pick<ReceivedRequest, 'made'>,
  { clock, settings }: { clock: Clock; settings: Lifetimes },
): number => Math.min(request.made, clock.now().getTime()) + lifetimeOf(request, settings);

/** A request as it was received, or as the audit log has it. */
type Lasting = { readonly content?: OperationRequest; readonly paymentRequest?: object | undefined };
type Lifetimes = Pick<DaemonContext['settings'], 'requestTimeoutMillis' | 'paymentTimeoutMillis'>;

/** Returns for how long a request stays open, and its approvals count. */
export function lifetimeOf({ content, paymentRequest }: Lasting, settings: Lifetimes): number {
  const isLong = (paymentRequest ?? (content && paymentRequestOf(content))) !== undefined;
  return isLong ? longestLifetimeOf(settings) : settings.requestTimeoutMillis;
}

/**
 * Calls `act` at `time`, in milliseconds since 1970. This party's clock may be wrong, so `time` must also be
 * reached by the *confirmed time*, which is checked against the peers' clocks (`agreed` in core/clock.ts). At
 * the latest, `act` is called after `lifetime` milliseconds.
 */
export function callAtTime(clock: Clock, time: number, lifetime: number, act: () => void): Disposable {
  const last = clock.millis() + lifetime;
  const check = (): void => {
    const left = last - clock.millis();
    if (left <= 0 || (clock.bounds?.().agreed ?? time) >= time) act();
    else
      timer = clock.after(
        Math.min(left, isPastInDoubt(clock, time) ? DOUBT_MILLIS : time - clock.now().getTime()),
        check,
      );
  };
  let timer = clock.after(Math.min(lifetime, Math.max(0, time - clock.now().getTime())), check);
  return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
}

/**
 * Whether `time` has passed according to this party's clock, but not according to the confirmed time (see
 * {@link callAtTime}).
 */
export const isPastInDoubt = (clock: Clock, time: number): boolean =>
  time <= clock.now().getTime() && boundsOf(clock).agreed < time;

/** How often a waiting request checks whether peers have confirmed the time. */
export const DOUBT_MILLIS = 1_000;

/** A session group: requests that run in the same session. They stay in the group until it is disposed. */
export class SessionGroup implements Disposable {
  readonly #requests: readonly OpenRequest[];
  readonly #ending: CombinedSignal;
  readonly #step: RequestStep;

  /** Aborting `signal` also aborts the group. */
  constructor(requests: readonly OpenRequest[], step: 'reserving' | 'running', signal: AbortSignal) {
    this.#ending = anyOf(signal);
    this.#requests = requests;
    this.#step = step;
    for (const request of requests) request.joinGroup(this, step, requests.length);
  }

  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  abort(reason: MpcError): void {
    this.#ending.abort(reason);
  }

  /**
   * Called when one request of the group has ended. Aborts the session, so that the other requests can run
   * again without it. But once partial signatures are released, the session continues unless all of its
   * requests have ended.
   */
  left(reason: MpcError): void {
    if (this.#requests.every(({ signal }) => signal.aborted)) this.abort(reason);
    else if (this.#requests.every(({ step }) => step === this.#step)) this.abort(otherRequestEndedError());
  }

  [Symbol.dispose](): void {
    this.#ending[Symbol.dispose]();
    for (const request of this.#requests) request.leaveGroup();
  }
}

/** Returns the error for a rejection or cancellation that arrives after the request has passed the gate. */
export function tooLateTo(
  what: 'rejection' | 'cancellation',
  id: string,
  commitState: CommitState,
): MpcError {
  const see = `see \`ecdsa-mpc audit show --request ${id.slice(0, 16)}\``;
  return commitState === 'partial-released'
    ? new MpcError('USAGE', `the ${what} is too late: this party has sent its partial signature`, {
        hint: `count the message as signed; ${see}`,
      })
    : new MpcError(
        'USAGE',
        `the ${what} is too late: the request is done, or this party has committed to it`,
        { hint: see },
      );
}

const otherRequestEndedError = (): MpcError =>
  new MpcError('DISAGREEMENT', 'another request, which was to be signed in the same session, has ended');
