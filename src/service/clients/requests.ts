/**
 * What clients have asked for over the network. People decide on it, which takes longer than a client holds a connection. So a
 * request goes on when its client hangs up, and a client that asks for the same again gets the answer to its first request.
 * Of a request that has ended only that answer is kept, as text. All this is in memory: what outlasts the daemon is in `daemon.lasting`.
 */
import { createHash } from 'node:crypto';
import type { Clock } from '../../core/clock.js';
import { asMpcError, describeError, type ErrorDescription, MpcError } from '../../core/errors.js';
import type { RequestState } from '../../daemon/requests/states.js';
import type { OperationName } from '../../party/operations/table.js';
import type { Asked, OpenOrder } from '../parts.js';
import type { OperationResult } from '../schemas.js';
import { Quota, type QuotaLimits } from './quota.js';

/** How long the end of a request is remembered, and a message that was announced. */
export const REMEMBERED_MILLIS = 10 * 60_000;

/** For all clients together: of open requests, of remembered answers, and of announced messages. One client gets half. */
const LIMITS: QuotaLimits = { count: 20_000, bytes: 64 * 1024 * 1024 };

/** Asks the parties. */
type Act<N extends OperationName> = () => Promise<Asked<N>>;

/** How a request has ended. An error itself would hold the whole request, through its cause and its stack. */
type End<N extends OperationName = OperationName> =
  | { readonly result: OperationResult<N> }
  | { readonly error: ErrorDescription };

/** A request of a client. */
export interface ClientRequest<N extends OperationName = OperationName> {
  readonly id: string;
  readonly state: RequestState | undefined;
  readonly outcome: Promise<OperationResult<N>>;
  /** The outcome, or `undefined` when that takes longer than so many milliseconds. */
  within(clock: Clock, millis: number): Promise<OperationResult<N> | undefined>;
  /** Makes the request last. Returns whether it is still open, or has lasted already. */
  keep(): boolean;
}

/** An order as it is compared with earlier ones. */
export interface Repeatable {
  readonly hash: string;
  readonly bytes: number;
  /** Stands for the rules in force at all parties. A refusal by rules answers a repetition only while this is the same. */
  readonly rules?: unknown;
}

export function repeatable(order: object, rules?: unknown): Repeatable {
  const text = JSON.stringify(order);
  return { hash: createHash('sha256').update(text).digest('hex'), bytes: text.length, rules };
}

/** A request that is open or remembered. */
class RecentRequest<N extends OperationName = OperationName> implements ClientRequest<N> {
  readonly id: string;
  /** The promise of its result; after its end, the {@link End} as JSON. */
  #state: Promise<OperationResult<N>> | string;
  /** The request at the daemon; after its end, only its last state. */
  #open: OpenOrder | RequestState | undefined;
  /** Those who wait for its end. */
  readonly #waiting = new Set<() => void>();

  constructor(
    /** Its access key id: another client may get the name of one that was removed. */
    readonly client: string,
    { id, outcome, open }: Asked<N>,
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

  keep(): boolean {
    return typeof this.#open === 'object' && this.#open.keep();
  }

  get outcome(): Promise<OperationResult<N>> {
    if (typeof this.#state !== 'string') return this.#state;
    const end: End<N> = JSON.parse(this.#state);
    return 'result' in end
      ? Promise.resolve(end.result)
      : Promise.reject(new MpcError(end.error.code, end.error.message, end.error));
  }

  /** `Promise.race` would leave something behind at each call, for as long as the request is open. */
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

  /** Answers those who wait, and keeps nothing but `end`. Returns its bytes. */
  end(end: End): number {
    for (const ended of this.#waiting) ended();
    this.#waiting.clear();
    this.#open = this.state;
    this.#state = JSON.stringify(end);
    return this.#state.length;
  }
}

/** The requests of one client that have ended, the oldest first. */
interface Ended {
  /** Each forgets one request. */
  readonly forgetters: Set<() => void>;
  bytes: number;
}

/** The request that answers an order. */
interface Answer {
  /** The client and the hash of the order. */
  readonly name: string;
  readonly request: Promise<RecentRequest>;
  /** The rules when the request was made, and whether they have refused it. */
  readonly rules: unknown;
  isRefusedByRules: boolean;
}

export class ClientRequests {
  readonly #clock: Clock;
  readonly #limits: QuotaLimits;
  /** By client and order: those whose answer also answers a repetition. */
  readonly #byOrder = new Map<string, Answer>();
  /** Likewise, the requests that are to last and are not stored yet. */
  readonly #detaching = new Map<string, Promise<ClientRequest>>();
  readonly #byId = new Map<string, RecentRequest>();
  readonly #open: Quota;
  readonly #ended = new Map<string, Ended>();
  /** What is remembered of all clients. */
  readonly #remembered = { count: 0, bytes: 0 };

  constructor(clock: Clock, limits: QuotaLimits = LIMITS) {
    this.#clock = clock;
    this.#limits = limits;
    this.#open = new Quota(limits);
  }

  /** The request of `client` with that id, open or remembered. */
  find(client: string, id: string): ClientRequest | undefined {
    const request = this.#byId.get(id);
    return request?.client === client ? request : undefined;
  }

  /**
   * Has `act` carry out `order`, unless `client` has asked for the same and the answer is to come, or was a signature or a
   * rejection. Throws what ends the request before it is understood.
   */
  ask<N extends OperationName>(client: string, order: Repeatable, act: Act<N>): Promise<ClientRequest<N>> {
    // An order names its operation, so an equal order has the same type of result.
    return this.#ask(client, order, act) as Promise<ClientRequest<N>>;
  }

  /** As {@link ask}, where `act` makes a lasting request. An earlier request that is still open is made to last. */
  async detach<N extends OperationName>(
    client: string,
    { hash, rules }: Repeatable,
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
    if (!request.keep())
      await request.outcome.catch((error: unknown) => {
        if (asMpcError(error).code !== 'REJECTED') throw error;
      });
    return request;
  }

  #repeated(name: string, rules: unknown): Promise<ClientRequest> | undefined {
    const same = this.#byOrder.get(name);
    return same !== undefined && (!same.isRefusedByRules || same.rules === rules)
      ? same.request
      : this.#detaching.get(name);
  }

  async #ask(
    client: string,
    { hash, bytes, rules }: Repeatable,
    act: Act<OperationName>,
  ): Promise<ClientRequest> {
    const name = `${client} ${hash}`;
    const same = this.#repeated(name, rules);
    if (same !== undefined) return await same;
    const place = this.#open.take(client, bytes);
    const answer: Answer = { name, request: this.#begin(client, act), rules, isRefusedByRules: false };
    this.#byOrder.set(name, answer);
    try {
      const request = await answer.request;
      void this.#follow(request, answer, place);
      return request;
    } catch (error) {
      place[Symbol.dispose]();
      this.#byOrder.delete(name);
      throw error;
    }
  }

  async #begin(client: string, act: Act<OperationName>): Promise<RecentRequest> {
    const request = new RecentRequest(client, await act());
    this.#byId.set(request.id, request);
    return request;
  }

  /** Waits for the end of an open request. */
  async #follow(request: RecentRequest, answer: Answer, place: Disposable): Promise<void> {
    let end: End;
    try {
      end = { result: await request.outcome };
    } catch (error) {
      end = { error: describeError(asMpcError(error)) };
    }
    place[Symbol.dispose]();
    const isAnswer = 'result' in end ? end.result.signatures !== undefined : end.error.code === 'REJECTED';
    if (!isAnswer) this.#byOrder.delete(answer.name);
    answer.isRefusedByRules = request.isRefusedByRules;
    this.#remember(request, request.end(end), answer);
  }

  /** Forgets `request` and its `answer` after a while, or when its room is needed. */
  #remember({ client, id }: RecentRequest, bytes: number, answer: Answer): void {
    const own = this.#ended.get(client) ?? { forgetters: new Set(), bytes: 0 };
    const all = this.#remembered;
    const forget = (): void => {
      timer[Symbol.dispose]();
      this.#byId.delete(id);
      if (this.#byOrder.get(answer.name) === answer) this.#byOrder.delete(answer.name);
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
    this.#makeRoom(own);
  }

  /** Forgets the oldest answers: of a client that has more than half, and then of whoever has most. */
  #makeRoom(own: Ended): void {
    const { count, bytes } = this.#limits;
    const forgetOldest = ({ forgetters: [oldest] }: Ended): void => oldest!();
    const largest = (sizeOf: (ended: Ended) => number): Ended =>
      [...this.#ended.values()].reduce((most, each) => (sizeOf(each) > sizeOf(most) ? each : most));
    while (2 * own.forgetters.size > count || 2 * own.bytes > bytes) forgetOldest(own);
    while (this.#remembered.count > count) forgetOldest(largest((each) => each.forgetters.size));
    while (this.#remembered.bytes > bytes) forgetOldest(largest((each) => each.bytes));
  }
}

/** A message to sign, as orders have it. */
type Item = Readonly<Record<string, unknown>> & { readonly kind?: string | undefined };

/** Such a message, and which of its digests is meant. */
export interface Announced {
  readonly item: Item;
  readonly index: number;
}

/** The messages whose digests a client will ask to have signed. */
export class Announcements {
  readonly #clock: Clock;
  readonly #quota: Quota;
  /** By client, key and digest. */
  readonly #kept = new Map<string, { readonly announced: Announced; readonly forget: () => void }>();

  constructor(clock: Clock, limits: QuotaLimits = LIMITS) {
    this.#clock = clock;
    this.#quota = new Quota(limits);
  }

  /** `key` and `digest` are hex. Throws `UNREACHABLE` when the client has announced too much. */
  add(client: string, key: string, digest: string, announced: Announced): void {
    const name = `${client} ${key} ${digest}`;
    const place = this.#quota.take(client, JSON.stringify(announced.item).length);
    this.#kept.get(name)?.forget();
    const forget = (): void => {
      timer[Symbol.dispose]();
      place[Symbol.dispose]();
      this.#kept.delete(name);
    };
    const timer = this.#clock.after(REMEMBERED_MILLIS, forget);
    this.#kept.set(name, { announced, forget });
  }

  find(client: string, key: string, digest: string): Announced | undefined {
    return this.#kept.get(`${client} ${key} ${digest}`)?.announced;
  }
}
