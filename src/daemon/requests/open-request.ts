/**
 * The state that the initiator and the participants of an open request have in common, and the batches in which requests run.
 * Only the methods of a request change its state. They keep these invariants:
 *
 * - The step follows the table in states.ts, and an end is final.
 * - A request is in at most one batch, and passes the gate only while that batch runs.
 * - A durable request stays durable, and a committed one stays committed. Only a partial signature that has not left can be erased.
 * - The first `end` holds, and no attempt begins after it.
 */
import { anyOf, type CombinedSignal } from '../../core/abort-signal.js';
import { fromHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { boundsOf } from '../../core/clock.js';
import { Condition } from '../../core/condition.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import type { UnfinishedRequest } from '../../storage/audit/request-tracker.js';
import {
  type Ending,
  type EndState,
  isEnd,
  mayFollow,
  type RequestState,
  type Step,
  stateAt,
} from './states.js';
import type { AnyRequest } from './validate-request.js';

/** This party's partial signature for a durable request. A `given` one is stored, too, and may have left. */
export type PartialSignatureState = 'none' | 'stored' | 'given';

const NOBODY: readonly PartyName[] = [];

export class OpenRequest {
  /** The id, as control messages have it. */
  readonly id: Uint8Array;
  readonly condition = new Condition();
  readonly #over = new AbortController();
  #step: Step;
  #lasts = false;
  #partialSignature: PartialSignatureState = 'none';
  #hasCommitRecord = false;
  #ending: Ending | undefined;
  #attemptNumber = 0;
  #attempts = 0;
  #batch: Batch | undefined;
  #batchSize = 0;
  #approvalsWantedBy = NOBODY;

  constructor(id: string, step: Step) {
    this.id = fromHex(id)!;
    this.#step = step;
  }

  get step(): Step {
    return this.#step;
  }

  /** Whether the request is durable: it outlives the daemons. */
  get lasts(): boolean {
    return this.#lasts;
  }

  get partialSignature(): PartialSignatureState {
    return this.#partialSignature;
  }

  /** Why the request is to end. */
  get ending(): Ending | undefined {
    return this.#ending;
  }

  get attemptNumber(): number {
    return this.#attemptNumber;
  }

  get attempts(): number {
    return this.#attempts;
  }

  get batch(): Batch | undefined {
    return this.#batch;
  }

  /** How many requests the last attempt was for. */
  get batchSize(): number {
    return this.#batchSize;
  }

  /** The parties that lack approvals, while others have approved the request. */
  get approvalsWantedBy(): readonly PartyName[] {
    return this.#approvalsWantedBy;
  }

  /** Aborted when the request must end, together with its running attempt. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  get state(): RequestState {
    return this.isReleased ? 'running' : stateAt(this.#step);
  }

  get hasEnded(): boolean {
    return isEnd(this.#step);
  }

  get isRunning(): boolean {
    return this.#batch !== undefined && this.#step !== 'reserving';
  }

  /** Whether this party's partial signature may have left. It creates no other one. */
  get isReleased(): boolean {
    return this.#step === 'released' || (this.#partialSignature === 'given' && !this.hasEnded);
  }

  /** Whether this party has passed the gate, so that a rejection or cancellation is too late. */
  get isCommitted(): boolean {
    return this.#hasCommitRecord || this.isReleased;
  }

  makeDurable(): void {
    this.#lasts = true;
  }

  wantApprovals(parties: readonly PartyName[]): void {
    this.#approvalsWantedBy = parties;
  }

  /** Takes over from the audit log whether an earlier daemon has passed the gate of an operation other than signing. */
  restoreCommitment({ isCommitted, hasBegun }: UnfinishedRequest): void {
    this.#hasCommitRecord ||= isCommitted && !hasBegun;
  }

  storePartialSignature(state: Exclude<PartialSignatureState, 'none'>): void {
    invariant(
      this.#partialSignature !== 'given' || state === 'given',
      'a second partial signature was stored',
    );
    this.#partialSignature = state;
  }

  /** The stored partial signature has not left this party, and never will. */
  dropPartialSignature(): void {
    this.#partialSignature = 'none';
  }

  joinBatch(batch: Batch, step: 'reserving' | 'running', size: number): void {
    this.move(step);
    this.#batch = batch;
    this.#batchSize = size;
  }

  passGate(isSigning: boolean): void {
    invariant(this.#step === 'running', 'a request passed the gate outside of an attempt');
    if (isSigning) this.move('released');
    else this.#hasCommitRecord = true;
  }

  /** The request waits again, unless it has ended or has given out a partial signature that it cannot send again. */
  leaveBatch(): void {
    this.#batch = undefined;
    if (!this.hasEnded && (this.#step !== 'released' || this.#partialSignature === 'given'))
      this.move('waiting');
  }

  /** Ends the request, and what runs of it. */
  end(ending: Ending): void {
    if (this.signal.aborted) return;
    this.#ending = ending;
    this.#over.abort(ending.error);
    this.#batch?.left(ending.error);
  }

  /** Ends the request, but lets a running attempt finish. */
  endAfterAttempt(ending: Ending): void {
    if (this.isRunning) this.endLater(ending);
    else this.end(ending);
  }

  /** The lot of the request has ended. A running attempt may finish, unless the lot was rejected before the gate. */
  endWithLot(ending: Ending): void {
    if (ending.state === 'rejected' && !this.isCommitted) this.end(ending);
    else this.endAfterAttempt(ending.state === 'done' ? { error: ending.error, state: 'failed' } : ending);
  }

  /** The end is about to be recorded. */
  close(state: EndState): void {
    this.move(state);
  }

  protected endLater(ending: Ending): void {
    this.#ending ??= ending;
  }

  protected countAttempt(number = this.#attemptNumber): void {
    this.#attemptNumber = number;
    this.#attempts += 1;
  }

  /** Only attempts with a higher number can begin from now on. */
  continueAfter(attemptNumber: number): void {
    this.#attemptNumber = attemptNumber;
  }

  protected move(next: Step): void {
    invariant(mayFollow(this.#step, next), `a request that is ${this.#step} cannot become ${next}`);
    this.#step = next;
  }
}

/** When a request expires at this party, in milliseconds since 1970. A time in the future gains its initiator nothing. */
export const expiryOf = (
  { made }: Pick<AnyRequest, 'made'>,
  { clock, settings }: { clock: Clock; settings: { readonly requestTimeoutMillis: number } },
): number => Math.min(made, clock.now().getTime()) + settings.requestTimeoutMillis;

/** Calls `act` at `time`, in milliseconds since 1970. It waits while the clock is in doubt, but at most for `lifetime` in all. */
export function at(clock: Clock, time: number, lifetime: number, act: () => void): Disposable {
  const last = clock.millis() + lifetime;
  const look = (): void => {
    const left = last - clock.millis();
    if (left <= 0 || (clock.bounds?.().agreed ?? time) >= time) act();
    else
      timer = clock.after(
        Math.min(left, isPastInDoubt(clock, time) ? DOUBT_MILLIS : time - clock.now().getTime()),
        look,
      );
  };
  let timer = clock.after(Math.min(lifetime, Math.max(0, time - clock.now().getTime())), look);
  return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
}

/** Whether `time` has passed only by a clock that no peer has confirmed since the start. */
export const isPastInDoubt = (clock: Clock, time: number): boolean =>
  time <= clock.now().getTime() && boundsOf(clock).agreed < time;

/** How often a request looks whether that doubt is over. */
export const DOUBT_MILLIS = 1_000;

/** Requests that run together, until the batch is disposed. */
export class Batch implements Disposable {
  readonly #requests: readonly OpenRequest[];
  readonly #ending: CombinedSignal;
  readonly #step: Step;

  /** The batch is aborted with `signal`, too. */
  constructor(requests: readonly OpenRequest[], step: 'reserving' | 'running', signal: AbortSignal) {
    this.#ending = anyOf(signal);
    this.#requests = requests;
    this.#step = step;
    for (const request of requests) request.joinBatch(this, step, requests.length);
  }

  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  abort(reason: MpcError): void {
    this.#ending.abort(reason);
  }

  /** One of the requests has ended. The others run again without it, or go on if partial signatures may have left. */
  left(reason: MpcError): void {
    if (this.#requests.every(({ signal }) => signal.aborted)) this.abort(reason);
    else if (this.#requests.every(({ step }) => step === this.#step)) this.abort(anotherEnded());
  }

  [Symbol.dispose](): void {
    this.#ending[Symbol.dispose]();
    for (const request of this.#requests) request.leaveBatch();
  }
}

/** The error for whoever wants to stop a request after the gate. */
export function tooLateTo(what: 'rejection' | 'cancellation', id: string, isSigning: boolean): MpcError {
  const see = `see \`ecdsa-mpc audit show --request ${id.slice(0, 16)}\``;
  return isSigning
    ? new MpcError('USAGE', `the ${what} is too late: this party has sent its partial signature`, {
        hint: `count the message as signed; ${see}`,
      })
    : new MpcError(
        'USAGE',
        `the ${what} is too late: the request is done, or this party has committed to it`,
        { hint: see },
      );
}

const anotherEnded = (): MpcError =>
  new MpcError('DISAGREEMENT', 'another request, which was to be signed in the same session, has ended');
