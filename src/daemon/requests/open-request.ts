/** What the initiator and the participants of an open request both keep of it, and the batches in which requests run. */
import { anyOf, type CombinedSignal } from '../../core/abort-signal.js';
import { fromHex } from '../../core/bytes.js';
import { Condition } from '../../core/condition.js';
import { MpcError } from '../../core/errors.js';

export class OpenRequest {
  /** The id, as control messages have it. */
  readonly id: Uint8Array;
  /** Aborted with what ends the request. */
  readonly over = new AbortController();
  /** Whether the request is over. Loops over all requests ask this: Node.js 20 is slow at reading many different signals. */
  isOver = false;
  readonly condition = new Condition();
  /** Number of the last attempt, how many requests it was for, and these while it runs. */
  number = 0;
  size = 0;
  batch: Batch | undefined;
  /** This party's share of the signature may have left. */
  isReleased = false;
  /** The request's time is over: the running attempt may end, and no other begins. */
  isExpired = false;

  constructor(id: string) {
    this.id = fromHex(id)!;
  }

  /** Ends the request, and what runs of it. */
  end(reason: MpcError): void {
    this.isOver = true;
    this.over.abort(reason);
    this.batch?.left(reason);
  }
}

/** Requests that run together, until the batch is disposed. */
export class Batch implements Disposable {
  readonly #requests: readonly OpenRequest[];
  readonly #ending: CombinedSignal;

  /** The batch is aborted with `signal`, too. */
  constructor(requests: readonly OpenRequest[], signal: AbortSignal) {
    this.#ending = anyOf(signal);
    this.#requests = requests;
    for (const request of requests) {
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
    for (const request of this.#requests) request.isReleased = true;
  }

  /** One of the requests has ended. The others run again without it, or go on if shares may have left. */
  left(reason: MpcError): void {
    if (this.#requests.every(({ isOver }) => isOver)) this.abort(reason);
    else if (!this.#requests.some(({ isReleased }) => isReleased)) this.abort(anotherEnded());
  }

  [Symbol.dispose](): void {
    this.#ending[Symbol.dispose]();
    for (const request of this.#requests) request.batch = undefined;
  }
}

/** The error for whoever rejects the request `id` when that cannot stop it any more. */
export const tooLateToReject = (id: string, isReleased: boolean): MpcError =>
  isReleased
    ? new MpcError(
        'USAGE',
        'the rejection is too late: this party has given out its share of the signature',
        {
          hint: `count the message as signed; see \`ecdsa-mpc audit show --request ${id.slice(0, 16)}\``,
        },
      )
    : new MpcError('USAGE', 'the rejection is too late: the request is done');

const anotherEnded = (): MpcError =>
  new MpcError('DISAGREEMENT', 'another request, which was to be signed in the same session, has ended');
