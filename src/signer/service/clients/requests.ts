/**
 * Tracks the requests, such as signing requests, that clients have created with their API calls. Approvers
 * can take longer to decide than a client keeps its connection open. So a request continues after its client
 * disconnects. If the client then sends the same call again, it gets the outcome of the first request.
 *
 * A request is "open" until it ends. After that, only its outcome is "remembered" for a while, as JSON text.
 * All of this state is in memory. Durable requests, which survive a restart, are kept in `daemon.durable`
 * instead.
 */
import { createHash } from 'node:crypto';
import type { Clock } from '../../../core/clock.js';
import { asMpcError, describeError, type ErrorDescription, MpcError } from '../../../core/errors.js';
import type { OperationResult } from '../../api/schemas.js';
import type { RequestState } from '../../daemon/requests/states.js';
import type { OperationName } from '../../party/operations/table.js';
import type { OpenCall, SubmittedRequest } from '../parts.js';
import { Quota, type QuotaLimits } from './quota.js';

/** How long the outcome of a request stays in memory. The same time applies to {@link Announcements}. */
export const REMEMBERED_MILLIS = 10 * 60_000;

/**
 * The limits for all clients together. They apply separately to open requests, to remembered outcomes and to
 * {@link Announcements}. One client can use at most half of each limit.
 */
const LIMITS: QuotaLimits = { count: 20_000, bytes: 64 * 1024 * 1024 };

/** Creates the request and sends it to the parties. */
type SubmitRequest<N extends OperationName> = () => Promise<SubmittedRequest<N>>;

/**
 * The outcome of a request. An error is kept only as a description. The error object would refer to the whole
 * request through its cause and its stack, so the request could not be garbage-collected.
 */
type ClientRequestOutcome<N extends OperationName = OperationName> =
  { readonly result: OperationResult<N> } | { readonly error: ErrorDescription };

export interface ClientRequest<N extends OperationName = OperationName> {
  readonly id: string;
  readonly state: RequestState | undefined;
  readonly outcome: Promise<OperationResult<N>>;
  /** Returns the result, or undefined if the request has not ended within `millis` milliseconds. */
  within(clock: Clock, millis: number): Promise<OperationResult<N> | undefined>;
  /** Makes the request durable. Returns true if the request is still open or was already durable. */
  makeDurable(): boolean;
}

/** The hash and size of a call. The hash is used to recognise a repetition of the call. */
export interface CallFingerprint {
  readonly hash: string;
  readonly bytes: number;
  /**
   * A value that changes whenever the approval rules of any party may have changed. If a client repeats a
   * call that the rules have refused, it gets the same refusal until this value changes.
   */
  readonly rules?: unknown;
}

export function callFingerprint(params: object, rules?: unknown): CallFingerprint {
  const text = JSON.stringify(params);
  return { hash: createHash('sha256').update(text).digest('hex'), bytes: text.length, rules };
}

/** A request that is still open, or that has ended and whose outcome is still in memory. */
class RecentRequest<N extends OperationName = OperationName> implements ClientRequest<N> {
  readonly id: string;
  /**
   * While the request is open, the promise of its result. Afterwards, its {@link ClientRequestOutcome} as
   * JSON.
   */
  #state: Promise<OperationResult<N>> | string;
  /** While the request is open, its handle in the daemon. Afterwards, only its final state. */
  #open: OpenCall | RequestState | undefined;
  /** The callbacks of the callers that wait for the request to end. */
  readonly #waiting = new Set<() => void>();

  constructor(
    /**
     * The client's access key id. The name would not be enough, because a new client can reuse the name of a
     * removed client.
     */
    readonly client: string,
    { id, outcome, open }: SubmittedRequest<N>,
  ) {
    this.id = id;
    this.#state = outcome;
    this.#open = open;
  }

  get state(): RequestState | undefined {
    return typeof this.#open === 'object' ? this.#open.progress.state : this.#open;
  }

  get isRefusedByRules(): boolean {
    return typeof this.#open === 'object' && this.#open.progress.isRefusedByRules;
  }

  makeDurable(): boolean {
    return typeof this.#open === 'object' && this.#open.makeDurable();
  }

  get outcome(): Promise<OperationResult<N>> {
    if (typeof this.#state !== 'string') return this.#state;
    const end: ClientRequestOutcome<N> = JSON.parse(this.#state);
    return 'result' in end
      ? Promise.resolve(end.result)
      : Promise.reject(new MpcError(end.error.code, end.error.message, end.error));
  }

  /**
   * Returns the result, or undefined after `millis` milliseconds. `Promise.race` would be simpler, but it
   * adds a handler to the request's promise that cannot be removed. A client that polls a long-running
   * request would pile up such handlers.
   */
  within(clock: Clock, millis: number): Promise<OperationResult<N> | undefined> {
    if (typeof this.#state === 'string') return this.outcome;
    return new Promise((resolve) => {
      const ended = (): void => {
        timer[Symbol.dispose]();
        resolve(this.outcome);
      };
      const timer = clock.after(millis, () => {
        this.#waiting.delete(ended);
        resolve(undefined);
      });
      this.#waiting.add(ended);
    });
  }

  /**
   * Records the outcome `end`, and wakes the waiting callers. Keeps the outcome as JSON, and releases the
   * request's other data. Returns the length of the JSON.
   */
  end(end: ClientRequestOutcome): number {
    for (const ended of this.#waiting) ended();
    this.#waiting.clear();
    this.#open = this.state;
    this.#state = JSON.stringify(end);
    return this.#state.length;
  }
}

/** The remembered requests of one client that have ended, oldest first. */
interface EndedRequests {
  /** One function for each request, which removes that request from memory. */
  readonly forgetters: Set<() => void>;
  bytes: number;
}

/** The request that was created for a call. Its outcome is reused if the client repeats the call. */
interface ReusableAnswer {
  /** The key in `#byCall`: the client and the hash of the call. */
  readonly name: string;
  readonly request: Promise<RecentRequest>;
  /**
   * `rules` is the value of {@link CallFingerprint.rules} when the request was created. `isRefusedByRules`
   * says whether the approval rules of that time refused the request.
   */
  readonly rules: unknown;
  isRefusedByRules: boolean;
}

export class ClientRequests {
  readonly #clock: Clock;
  readonly #limits: QuotaLimits;
  /** The requests whose answer is reused for a repeated call, by client and hash of the call. */
  readonly #byCall = new Map<string, ReusableAnswer>();
  /** The requests that will be durable but are not stored yet, by client and hash of the call. */
  readonly #detaching = new Map<string, Promise<ClientRequest>>();
  readonly #byId = new Map<string, RecentRequest>();
  readonly #open: Quota;
  readonly #ended = new Map<string, EndedRequests>();
  /** The number and total size of the remembered outcomes of all clients. */
  readonly #remembered = { count: 0, bytes: 0 };

  constructor(clock: Clock, limits: QuotaLimits = LIMITS) {
    this.#clock = clock;
    this.#limits = limits;
    this.#open = new Quota(limits);
  }

  /** Returns the client's request with this id, if it is open or still remembered. */
  find(client: string, id: string): ClientRequest | undefined {
    const request = this.#byId.get(id);
    return request?.client === client ? request : undefined;
  }

  /**
   * Calls `act` to create the request for `params`. Throws if `act` fails.
   *
   * If `client` has made the same call before, returns the earlier request instead, in these cases:
   *
   * - The earlier request is still open.
   * - The earlier request is still remembered, and has ended with a signature or a rejection. A rejection by
   *   the approval rules counts only while those rules are unchanged.
   */
  ask<N extends OperationName>(
    client: string,
    params: CallFingerprint,
    act: SubmitRequest<N>,
  ): Promise<ClientRequest<N>> {
    // The hash covers the name of the operation, so an equal call has the same result type.
    return this.#ask(client, params, act) as Promise<ClientRequest<N>>;
  }

  /**
   * Like {@link ask}, but `act` creates a durable request. If an earlier request for the same call is still
   * open, that request is made durable.
   */
  async detach<N extends OperationName>(
    client: string,
    { hash, rules }: CallFingerprint,
    act: () => Promise<ClientRequest<N>>,
  ): Promise<ClientRequest<N>> {
    const name = `${client} ${hash}`;
    const same = this.#repeated(name, rules);
    if (same === undefined) {
      const made = act().finally(() => this.#detaching.delete(name));
      this.#detaching.set(name, made);
      return await made;
    }
    const request = (await same) as ClientRequest<N>;
    if (!request.makeDurable())
      await request.outcome.catch((error: unknown) => {
        if (asMpcError(error).code !== 'REJECTED') throw error;
      });
    return request;
  }

  #repeated(name: string, rules: unknown): Promise<ClientRequest> | undefined {
    const same = this.#byCall.get(name);
    return same !== undefined && (!same.isRefusedByRules || same.rules === rules)
      ? same.request
      : this.#detaching.get(name);
  }

  async #ask(
    client: string,
    { hash, bytes, rules }: CallFingerprint,
    act: SubmitRequest<OperationName>,
  ): Promise<ClientRequest> {
    const name = `${client} ${hash}`;
    const same = this.#repeated(name, rules);
    if (same !== undefined) return await same;
    const slot = this.#open.take(client, bytes);
    const answer: ReusableAnswer = {
      name,
      request: this.#begin(client, act),
      rules,
      isRefusedByRules: false,
    };
    this.#byCall.set(name, answer);
    try {
      const request = await answer.request;
      void this.#follow(request, answer, slot);
      return request;
    } catch (error) {
      slot[Symbol.dispose]();
      this.#byCall.delete(name);
      throw error;
    }
  }

  async #begin(client: string, act: SubmitRequest<OperationName>): Promise<RecentRequest> {
    const request = new RecentRequest(client, await act());
    this.#byId.set(request.id, request);
    return request;
  }

  /** Waits until an open request ends, then releases its quota and remembers its outcome. */
  async #follow(request: RecentRequest, answer: ReusableAnswer, slot: Disposable): Promise<void> {
    let end: ClientRequestOutcome;
    try {
      end = { result: await request.outcome };
    } catch (error) {
      end = { error: describeError(asMpcError(error)) };
    }
    slot[Symbol.dispose]();
    const isAnswer = 'result' in end ? end.result.signatures !== undefined : end.error.code === 'REJECTED';
    if (!isAnswer) this.#byCall.delete(answer.name);
    answer.isRefusedByRules = request.isRefusedByRules;
    this.#remember(request, request.end(end), answer);
  }

  /**
   * Keeps an ended request and its `answer` for {@link REMEMBERED_MILLIS}, or until the memory is needed for
   * newer outcomes.
   */
  #remember({ client, id }: RecentRequest, bytes: number, answer: ReusableAnswer): void {
    const own = this.#ended.get(client) ?? { forgetters: new Set(), bytes: 0 };
    const all = this.#remembered;
    const forget = (): void => {
      timer[Symbol.dispose]();
      this.#byId.delete(id);
      if (this.#byCall.get(answer.name) === answer) this.#byCall.delete(answer.name);
      own.forgetters.delete(forget);
      own.bytes -= bytes;
      all.count -= 1;
      all.bytes -= bytes;
      if (own.forgetters.size === 0) this.#ended.delete(client);
    };
    const timer = this.#clock.after(REMEMBERED_MILLIS, forget);
    this.#ended.set(client, own);
    own.forgetters.add(forget);
    own.bytes += bytes;
    all.count += 1;
    all.bytes += bytes;
    this.#evictOverLimit(own);
  }

  /**
   * Evicts remembered outcomes, oldest first, until the limits are met. `own` has the outcomes of the client
   * that has just added one. First, that client's outcomes are reduced to half of the limits. If the total is
   * still too high, outcomes are evicted from whichever client uses the most.
   */
  #evictOverLimit(own: EndedRequests): void {
    const { count, bytes } = this.#limits;
    const forgetOldest = ({ forgetters: [oldest] }: EndedRequests): void => oldest!();
    const largest = (sizeOf: (ended: EndedRequests) => number): EndedRequests =>
      [...this.#ended.values()].reduce((most, each) => (sizeOf(each) > sizeOf(most) ? each : most));
    while (2 * own.forgetters.size > count || 2 * own.bytes > bytes) forgetOldest(own);
    while (this.#remembered.count > count) forgetOldest(largest((each) => each.forgetters.size));
    while (this.#remembered.bytes > bytes) forgetOldest(largest((each) => each.bytes));
  }
}

/** A message to sign, in the form in which it appears in a call. */
type MessageItem = Readonly<Record<string, unknown>> & { readonly kind?: string | undefined };

/**
 * A message to sign. Some messages need signatures of several digests, so `index` says which one the client
 * wants.
 */
export interface AnnouncedMessage {
  readonly item: MessageItem;
  readonly index: number;
}

/**
 * Holds the messages that clients have announced. Some APIs send only the digest to sign, but approvers need
 * to see the whole message. So a client first announces the message, and the daemon later finds it by its
 * digest.
 */
export class Announcements {
  readonly #clock: Clock;
  readonly #quota: Quota;
  /** The announced messages, by client, key and digest. */
  readonly #kept = new Map<string, { readonly announced: AnnouncedMessage; readonly forget: () => void }>();

  constructor(clock: Clock, limits: QuotaLimits = LIMITS) {
    this.#clock = clock;
    this.#quota = new Quota(limits);
  }

  /**
   * Stores an announced message. `key` and `digest` are hex. Throws `UNREACHABLE` if the client would exceed
   * its quota.
   */
  add(client: string, key: string, digest: string, announced: AnnouncedMessage): void {
    const name = `${client} ${key} ${digest}`;
    const slot = this.#quota.take(client, JSON.stringify(announced.item).length);
    this.#kept.get(name)?.forget();
    const forget = (): void => {
      timer[Symbol.dispose]();
      slot[Symbol.dispose]();
      this.#kept.delete(name);
    };
    const timer = this.#clock.after(REMEMBERED_MILLIS, forget);
    this.#kept.set(name, { announced, forget });
  }

  find(client: string, key: string, digest: string): AnnouncedMessage | undefined {
    return this.#kept.get(`${client} ${key} ${digest}`)?.announced;
  }
}
