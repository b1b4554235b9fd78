/**
 * Requests that wait for people: until the user of this party approves or rejects them, or enough people have approved them
 * as the approval policy demands, or the request ends. Whoever decides names a request by its id, the hash of its whole
 * content.
 */

import { whenAborted } from '../../core/abort-signal.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { legible, quoted } from '../../core/untrusted.js';
import type { ApprovalRequest, Decision } from './approval-request.js';

const MAX_REASON = 200;

const OVER = new MpcError('INTERRUPTED', 'the request does not wait any more');

/** Ends a wait when the settings name another decider, whom the caller must then ask. */
export const OTHER_DECIDER = new MpcError('INTERRUPTED', 'the approval mode has changed');

interface Waiting {
  readonly by: 'user' | 'policy';
  readonly decide: (decision: Decision) => void;
  readonly end: (reason: MpcError) => void;
  /** Tells the listener of the request. Unset once that is done. */
  announce: (() => void) | undefined;
}

/** Called when a request begins to wait. `over.signal` is aborted when it has stopped waiting; a signal that nobody reads takes no memory. */
export type WaitListener = (request: ApprovalRequest, over: Pick<AbortController, 'signal'>) => void;

export class ManualApprovals {
  readonly #begins: WaitListener;
  readonly #waiting = new Map<string, Waiting>();

  constructor(begins: WaitListener = () => {}) {
    this.#begins = begins;
  }

  /** Ids of the requests that wait, oldest first. */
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
   * Waits for the decision of the user, or of the approval policy; see `Approval`. The listener hears of a
   * request that `isQuiet` only by {@link announce}.
   */
  wait(
    request: ApprovalRequest,
    signal: AbortSignal,
    by: Waiting['by'] = 'user',
    isQuiet = false,
  ): Promise<Decision> {
    const { id } = request;
    if (signal.aborted) return Promise.reject(asMpcError(signal.reason));
    if (this.#waiting.has(id)) return Promise.resolve(byRule('this request waits already'));
    const over = new AbortController();
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        stopListening();
        this.#waiting.delete(id);
        over.abort(OVER);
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
      this.#waiting.set(id, { by, decide, end, announce: () => this.#begins(request, over) });
      if (!isQuiet) this.announce(id);
    });
  }

  /** Whether the request waits, and the listener has not heard of it. */
  isQuiet(id: string): boolean {
    return this.#waiting.get(id)?.announce !== undefined;
  }

  announce(id: string): void {
    const waiting = this.#waiting.get(id);
    const announce = waiting?.announce;
    if (waiting !== undefined) waiting.announce = undefined;
    announce?.();
  }

  handOver(id: string): void {
    this.#waiting.get(id)?.end(OTHER_DECIDER);
  }

  /** Throws `USAGE` when no request of that id waits for the user. `client` decides in the place of the user. */
  approve(id: string, client?: string): void {
    if (this.waitsForPolicy(id))
      throw new MpcError('USAGE', 'the approval policy says who approves this request', {
        hint: 'approve the request in the console, with your passkey: ecdsa-mpc console',
      });
    this.decide(id, { decision: 'approved', by: 'user', ...named(client) });
  }

  /** Throws `USAGE` when no request of that id waits. */
  reject(id: string, reason?: string, client?: string): void {
    this.decide(id, {
      decision: 'rejected',
      by: 'user',
      ...named(client),
      reason: reason === undefined ? undefined : legible(reason, MAX_REASON),
    });
  }

  /** Throws `USAGE` when no request of that id waits. */
  decide(id: string, decision: Decision): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) throw notWaiting(id);
    waiting.decide(decision);
  }
}

/** The error for a decision on a request that does not wait for one. */
export const notWaiting = (id: string): MpcError =>
  new MpcError('USAGE', `no request ${quoted(id, 40)} waits for a decision here`, {
    hint: 'list the waiting requests: ecdsa-mpc requests',
  });

const named = (client: string | undefined): Pick<Decision, 'client'> =>
  client === undefined ? {} : { client };

const byRule = (reason: string): Decision => ({ decision: 'rejected', by: 'rule', reason });
