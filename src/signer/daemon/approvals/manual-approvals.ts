/**
 * Holds the requests that wait for a human decision. A request waits until one of these happens:
 *
 * - The operator of this party approves or rejects it.
 * - It has the approvals that the approval policy requires.
 * - It ends for another reason.
 *
 * A decision refers to a request by its id, which is the hash of the request's whole content.
 */

import { whenAborted } from '../../../core/abort-signal.js';
import { asMpcError, MpcError } from '../../../core/errors.js';
import { legible, quoted } from '../../../core/untrusted.js';
import type { ApprovalRequest, Decision } from './approval-request.js';

const MAX_REASON = 200;

const STOPPED_WAITING = new MpcError('INTERRUPTED', 'the request does not wait any more');

/**
 * The error that ends a wait when the approval mode changes. The approval mode is the setting that says who
 * decides on requests. After this error, the caller must ask for a decision again.
 */
export const APPROVAL_MODE_CHANGED = new MpcError('INTERRUPTED', 'the approval mode has changed');

interface WaitingRequest {
  readonly by: 'user' | 'policy';
  readonly decide: (decision: Decision) => void;
  readonly end: (reason: MpcError) => void;
  /** Tells the {@link WaitListener} that the request is waiting. Set to undefined once it has been called. */
  announce: (() => void) | undefined;
}

/**
 * Called when a request starts to wait. `over.signal` is aborted when the request stops waiting.
 *
 * The listener gets the controller instead of its signal, to save memory. Node.js creates the signal only
 * when `signal` is first read, and a listener may never read it.
 */
export type WaitListener = (request: ApprovalRequest, over: Pick<AbortController, 'signal'>) => void;

export class ManualApprovals {
  readonly #onWait: WaitListener;
  readonly #waiting = new Map<string, WaitingRequest>();

  constructor(onWait: WaitListener = () => {}) {
    this.#onWait = onWait;
  }

  /** The ids of the waiting requests, oldest first. */
  get waiting(): readonly string[] {
    return [...this.#waiting.keys()];
  }

  waitsForPolicy(id: string): boolean {
    return this.#waiting.get(id)?.by === 'policy';
  }

  isWaiting(id: string): boolean {
    return this.#waiting.has(id);
  }

  /**
   * Waits for the decision of the operator (`by` is `user`) or of the approval policy (`by` is `policy`). If
   * `signal` is aborted, throws the abort reason. If `isQuiet` is true, the {@link WaitListener} is not told
   * of the request until {@link announce} is called.
   */
  wait(
    request: ApprovalRequest,
    signal: AbortSignal,
    by: WaitingRequest['by'] = 'user',
    isQuiet = false,
  ): Promise<Decision> {
    const { id } = request;
    if (signal.aborted) return Promise.reject(asMpcError(signal.reason));
    if (this.#waiting.has(id)) return Promise.resolve(rejectedByDaemon('this request waits already'));
    const over = new AbortController();
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        stopListening();
        this.#waiting.delete(id);
        over.abort(STOPPED_WAITING);
      };
      const end = (reason: MpcError): void => {
        leave();
        reject(reason);
      };
      const stopListening = whenAborted(signal, end);
      const decide = (decision: Decision): void => {
        leave();
        resolve(decision);
      };
      this.#waiting.set(id, { by, decide, end, announce: () => this.#onWait(request, over) });
      if (!isQuiet) this.announce(id);
    });
  }

  /** Whether the request is waiting and the listener has not been notified of it yet. */
  isQuiet(id: string): boolean {
    return this.#waiting.get(id)?.announce !== undefined;
  }

  announce(id: string): void {
    const waiting = this.#waiting.get(id);
    const announce = waiting?.announce;
    if (waiting !== undefined) waiting.announce = undefined;
    announce?.();
  }

  /**
   * Ends the wait with {@link APPROVAL_MODE_CHANGED}, so that the request is decided under the new approval
   * mode.
   */
  handOver(id: string): void {
    this.#waiting.get(id)?.end(APPROVAL_MODE_CHANGED);
  }

  /**
   * Records the operator's approval of a request. `client` is set if an API client decides on the operator's
   * behalf. Throws `USAGE` if no request with this id is waiting for the operator.
   */
  approve(id: string, client?: string): void {
    if (this.waitsForPolicy(id))
      throw new MpcError('USAGE', 'the approval policy says who approves this request', {
        hint: 'approve the request in the console, with your passkey: ecdsa-mpc console',
      });
    this.decide(id, { decision: 'approved', by: 'user', ...clientField(client) });
  }

  /** Rejects a waiting request. Throws `USAGE` if no request with this id is waiting. */
  reject(id: string, reason?: string, client?: string): void {
    this.decide(id, {
      decision: 'rejected',
      by: 'user',
      ...clientField(client),
      reason: reason === undefined ? undefined : legible(reason, MAX_REASON),
    });
  }

  /** Ends the wait of a request with `decision`. Throws `USAGE` if no request with this id is waiting. */
  decide(id: string, decision: Decision): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) throw notWaiting(id);
    waiting.decide(decision);
  }
}

/** Returns the error for an attempt to decide on a request that is not waiting for a decision. */
export const notWaiting = (id: string): MpcError =>
  new MpcError('USAGE', `no request ${quoted(id, 40)} waits for a decision here`, {
    hint: 'list the waiting requests: ecdsa-mpc requests',
  });

const clientField = (client: string | undefined): Pick<Decision, 'client'> =>
  client === undefined ? {} : { client };

const rejectedByDaemon = (reason: string): Decision => ({ decision: 'rejected', by: 'rule', reason });
