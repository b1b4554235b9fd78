/** What the initiator and the participants of an open request both keep of it, and the batches in which requests run. */
import { anyOf, type CombinedSignal } from '../../core/abort-signal.js';
import { fromHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { Condition } from '../../core/condition.js';
import { invariant, MpcError } from '../../core/errors.js';
import { type Ending, isEnd, mayFollow, type RequestState, type Step, stateAt } from './states.js';
import type { AnyRequest } from './validate-request.js';

export class OpenRequest {
  /** The id, as control messages have it. */
  readonly id: Uint8Array;
  /** Whether the request outlives the daemons. */
  lasts = false;
  /** This party's share of the signature of a lasting request: whether it is stored, and whether it may have left. */
  share: 'none' | 'stored' | 'given' = 'none';
  /** Why the request is to end. No further attempt begins. */
  ending: Ending | undefined;
  /** Aborted when the running attempt must end, too. */
  readonly over = new AbortController();
  readonly condition = new Condition();
  /** The number of the last attempt, and how many attempts there were. */
  number = 0;
  attempts = 0;
  /** How many requests the last attempt was for, and these requests while it runs. */
  size = 0;
  batch: Batch | undefined;
  #step: Step;

  constructor(id: string, step: Step) {
    this.id = fromHex(id)!;
    this.#step = step;
  }

  get step(): Step {
    return this.#step;
  }

  get state(): RequestState {
    return this.isReleased ? 'running' : stateAt(this.#step);
  }

  get hasEnded(): boolean {
    return isEnd(this.#step);
  }

  get isRunning(): boolean {
    return this.batch !== undefined && this.#step !== 'reserving';
  }

  get isReleased(): boolean {
    return this.#step === 'released' || (this.share === 'given' && !this.hasEnded);
  }

  move(next: Step): void {
    invariant(mayFollow(this.#step, next), `a request that is ${this.#step} cannot become ${next}`);
    this.#step = next;
  }

  /** Ends the request, and what runs of it. The first such ending holds. */
  end(ending: Ending): void {
    if (this.over.signal.aborted) return;
    this.ending = ending;
    this.over.abort(ending.error);
    this.batch?.left(ending.error);
  }

  /** Ends the request, but lets a running attempt finish. */
  endAfterAttempt(ending: Ending): void {
    if (this.isRunning) this.ending ??= ending;
    else this.end(ending);
  }

  /** The lot of the request has ended. A running attempt may finish, unless somebody has rejected the lot. */
  endWithLot(ending: Ending): void {
    if (ending.state === 'rejected') this.end(ending);
    else this.endAfterAttempt(ending.state === 'done' ? { error: ending.error, state: 'failed' } : ending);
  }
}

/** When a request expires at this party, in milliseconds since 1970. A time in the future gains its initiator nothing. */
export const expiryOf = (
  { made }: Pick<AnyRequest, 'made'>,
  { clock, settings }: { clock: Clock; settings: { readonly requestTimeoutMillis: number } },
): number => Math.min(made, clock.now().getTime()) + settings.requestTimeoutMillis;

/** Calls `act` at `time`, in milliseconds since 1970. */
export const at = (clock: Clock, time: number, act: () => void): Disposable =>
  clock.after(Math.max(0, time - clock.now().getTime()), act);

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
    for (const request of requests) {
      request.move(step);
      request.batch = this;
      request.size = requests.length;
    }
  }

  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  abort(reason: MpcError): void {
    this.#ending.abort(reason);
  }

  /** Shares of the signatures are about to leave this party. */
  released(): void {
    for (const request of this.#requests) request.move('released');
  }

  /** One of the requests has ended. The others run again without it, or go on if shares may have left. */
  left(reason: MpcError): void {
    if (this.#requests.every(({ over }) => over.signal.aborted)) this.abort(reason);
    else if (this.#requests.every(({ step }) => step === this.#step)) this.abort(anotherEnded());
  }

  [Symbol.dispose](): void {
    this.#ending[Symbol.dispose]();
    for (const request of this.#requests) {
      request.batch = undefined;
      const mayRepeat = request.step === 'released' && request.share === 'given';
      if (request.step === this.#step || mayRepeat) request.move('waiting');
    }
  }
}

/** The error for whoever wants to stop a request when that is not possible any more. */
export const tooLateTo = (what: 'rejection' | 'cancellation', id: string, isReleased: boolean): MpcError =>
  isReleased
    ? new MpcError('USAGE', `the ${what} is too late: this party has given out its share of the signature`, {
        hint: `count the message as signed; see \`ecdsa-mpc audit show --request ${id.slice(0, 16)}\``,
      })
    : new MpcError('USAGE', `the ${what} is too late: the request is done`);

const anotherEnded = (): MpcError =>
  new MpcError('DISAGREEMENT', 'another request, which was to be signed in the same session, has ended');
