/**
 * A head start saves one round trip for a signing request (docs/security/protocol.md §12). Normally the
 * initiator waits for the approvals of its peers before it begins the session (one run of the signing
 * protocol). With a head start, it sends three messages together:
 *
 * - the request,
 * - the `begin` message, which starts an attempt to execute the request,
 * - the first message of the session (the "hello").
 *
 * Each peer still decides on the request before it joins the session. After the hellos, the initiator's
 * session pauses until all parties have approved. Meanwhile the request stays in the state `waiting`.
 *
 * A session with a head start signs only one request. A failed head start is not blamed on any party.
 */
import { whenAborted } from '../../../core/abort-signal.js';
import { Condition } from '../../../core/condition.js';
import { MpcError } from '../../../core/errors.js';
import type { OperationOutcome } from '../../party/operation.js';
import type { DaemonContext } from '../context.js';
import { failureForPeer } from '../control-messages.js';
import type { ValidRequest } from '../validate-request.js';
import { type OpenRequest, SessionGroup } from './open-request.js';

/** An approval counts as immediate if it arrives within this time. */
export const AT_ONCE_MILLIS = 500;

/**
 * How long a head start waits for the parties to decide on the request. The limit applies at the initiator
 * and at each peer.
 */
export const HEAD_START_MILLIS = 1_000;

type HeadStartContext = Pick<DaemonContext, 'self' | 'clock' | 'post' | 'signal'>;

export class HeadStart {
  readonly #context: HeadStartContext;
  readonly #own: OpenRequest;
  /**
   * The request, with the quorum that the initiator has proposed. That quorum receives the `begin` message.
   */
  readonly #request: ValidRequest;
  readonly #stop = new AbortController();
  readonly #condition = new Condition();
  readonly #timer: Disposable;
  readonly #unlisten: () => void;
  /** The number of the attempt and its outcomes. Set once `begin` has been sent. */
  #session: { readonly attempt: number; readonly outcomes: Promise<readonly OperationOutcome[]> } | undefined;
  /** Set when all parties have approved. */
  #running: SessionGroup | undefined;

  constructor(context: HeadStartContext, own: OpenRequest, request: ValidRequest) {
    this.#context = context;
    this.#own = own;
    this.#request = request;
    this.#timer = context.clock.after(HEAD_START_MILLIS, () => this.callOff());
    this.#unlisten = whenAborted(own.signal, () => this.callOff());
  }

  /** Aborted when the session must end. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  /** Whether the head start still waits for the approvals. */
  get isPending(): boolean {
    return this.#running === undefined && !this.signal.aborted;
  }

  /**
   * Records that `begin` has been sent for the request's latest attempt. Resolves when the session of that
   * attempt has finished.
   */
  async begun(outcomes: Promise<readonly OperationOutcome[]>): Promise<void> {
    this.#session = { attempt: this.#own.attemptNumber, outcomes };
    await outcomes;
  }

  /**
   * Resolves when all parties have approved. If the session's `signal` is aborted first, rejects with its
   * reason.
   */
  approved(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#running !== undefined, signal);
  }

  /**
   * Turns the head start into a normal attempt, and returns its outcome. `chosen` is the request with the
   * quorum that has approved it. If the session cannot continue, for example because it began with another
   * quorum, the head start is cancelled and the result is undefined.
   */
  finish(chosen: ValidRequest): Promise<OperationOutcome> | undefined {
    if (this.isPending && this.#session !== undefined && chosen === this.#request)
      return this.#run(this.#session.outcomes);
    this.callOff();
    return undefined;
  }

  /**
   * Cancels the head start: aborts the session here and at the peers. Does nothing if the head start has
   * already become a normal attempt.
   */
  callOff(): void {
    if (!this.isPending) return;
    const { self, post } = this.#context;
    const error = new MpcError('INTERRUPTED', 'the request was not approved at once');
    this.#stop.abort(error);
    this.#stopWaiting();
    if (this.#session === undefined) return;
    const report = { id: this.#own.id, attempt: this.#session.attempt, ...failureForPeer(error) };
    for (const peer of this.#request.participants.parties) if (peer !== self) post(peer, 'failed', report);
  }

  async #run(outcomes: Promise<readonly OperationOutcome[]>): Promise<OperationOutcome> {
    using running = new SessionGroup([this.#own], 'running', this.#context.signal);
    whenAborted(running.signal, (reason) => this.#stop.abort(reason));
    this.#running = running;
    this.#stopWaiting();
    this.#condition.changed();
    return (await outcomes)[0]!;
  }

  #stopWaiting(): void {
    this.#timer[Symbol.dispose]();
    this.#unlisten();
  }
}
