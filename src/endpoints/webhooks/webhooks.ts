/**
 * Delivers the results of durable requests and payments to the clients' webhooks. Delivery is retried until
 * the receiver accepts the result or responds with status 410, or until the result expires. Each client has
 * its own queue (a lane), so that a slow receiver does not delay other clients.
 *
 * The journal, the daemon's store on disk, records which results are undelivered. So delivery continues after
 * a restart, although the receiver may then get a result twice.
 *
 * This folder implements that delivery. `start-webhooks.ts` connects it to the daemon's requests,
 * `backlog.ts` schedules retries, and `post.ts` sends one signed message.
 */
import { z } from 'zod';
import { anyOf, type CombinedSignal, whenAborted } from '../../core/abort-signal.js';
import { pause } from '../../core/clock.js';
import { asMpcError } from '../../core/errors.js';
import type { PublicContext } from '../../daemon/context.js';
import type { CurrentProxy } from '../../network/http-proxy.js';
import type { Client, Clients } from '../../service/clients/clients.js';
import type { JournalTable } from '../../storage/journal/journal.js';
import { RetrySchedule } from './backlog.js';

/**
 * Limits on concurrent delivery attempts: for one client, and for all clients together. Each client may run
 * one attempt even when the total limit is reached.
 */
const MAX_ATTEMPTS_PER_CLIENT = 4;
const MAX_TOTAL_ATTEMPTS = 64;

/**
 * After more than this many consecutive failures, each attempt is followed by a pause of `REST_MILLIS`. The
 * daemon then spends few resources on a receiver that is down.
 */
const MAX_FAILURES = 16;
const REST_MILLIS = 1_000;

/** The minimum time between two log warnings about the same client. */
const WARNING_MILLIS = 60_000;

/** The HTTP status with which a receiver asks for no further attempts. */
const GONE = 410;

/** The final result of a request or a payment. */
export interface WebhookResult {
  /** The JSON body that is posted to the client. */
  readonly body: string;
  /** When it ended, in milliseconds since 1970. */
  readonly at: number;
}

/** An undelivered result in the journal. That of a request is null, because `find` has it. */
export const undeliveredSchema = z.strictObject({ body: z.string(), at: z.number() }).nullable();

export interface WebhooksOptions {
  readonly context: Pick<PublicContext, 'journal' | 'synced' | 'clock' | 'signal'>;
  readonly clients: Pick<Clients, 'withId' | 'removalOf'>;
  /** Returns the result of the request `id`, or undefined if the result has expired. */
  readonly find: (id: string) => WebhookResult | undefined;
  readonly warn: (client: string, reason: string) => void;
  readonly proxy?: CurrentProxy | undefined;
}

interface WebhookLane {
  readonly client: Client;
  readonly backlog: RetrySchedule;
  /** Aborted when the client is removed or the daemon stops. */
  readonly ending: CombinedSignal;
  running: number;
  failures: number;
  warnedAt: number;
  timer: Disposable | undefined;
}

const keyOf = (owner: string, id: string): string => `${owner} ${id}`;

export class Webhooks {
  readonly #options: WebhooksOptions;
  readonly #undelivered: JournalTable<WebhookResult | null>;
  /**
   * The lanes, indexed by the client's `accessKeyId`. The client's name would not do, because a new client
   * can reuse the name of a removed one.
   */
  readonly #lanes = new Map<string, WebhookLane>();
  #running = 0;

  /**
   * Resumes the deliveries that the journal lists as outstanding. Delivery continues until the daemon stops.
   */
  constructor(options: WebhooksOptions) {
    this.#options = options;
    this.#undelivered = options.context.journal.table('webhooks', undeliveredSchema);
    for (const key of this.#undelivered.keys()) {
      const [owner = '', id = ''] = key.split(' ');
      const lane = this.#laneOf(owner);
      if (lane === undefined) this.#undelivered.delete(key);
      else lane.backlog.add(id);
    }
    for (const lane of this.#lanes.values()) this.#advance(lane);
  }

  /**
   * Queues the result of the request `id` for delivery, if its client has a webhook. `owner` is the client's
   * `accessKeyId`, and `until` is when the result expires. Call this after the result has been put into the
   * journal, or else give the `result` itself.
   */
  enqueue(owner: string, id: string, until: number | undefined, result: WebhookResult | null = null): void {
    const lane = this.#laneOf(owner);
    if (lane === undefined || this.#undelivered.has(keyOf(owner, id))) return;
    this.#undelivered.put(keyOf(owner, id), result, until);
    lane.backlog.add(id);
    this.#advance(lane);
  }

  /** The number of results that have not been delivered yet. */
  get pending(): number {
    return [...this.#lanes.values()].reduce((sum, { backlog }) => sum + backlog.size, this.#running);
  }

  #laneOf(owner: string): WebhookLane | undefined {
    const { clients, context } = this.#options;
    const client = clients.withId(owner);
    if (!client?.webhook) return undefined;
    const known = this.#lanes.get(owner);
    if (known !== undefined) return known;
    const lane: WebhookLane = {
      client,
      backlog: new RetrySchedule(),
      ending: anyOf(context.signal, clients.removalOf(client)),
      running: 0,
      failures: 0,
      warnedAt: Number.NEGATIVE_INFINITY,
      timer: undefined,
    };
    this.#lanes.set(owner, lane);
    // The journal entries of a removed client are not deleted here. They expire, or are dropped at the next
    // start.
    whenAborted(lane.ending.signal, () => {
      lane.timer?.[Symbol.dispose]();
      lane.ending[Symbol.dispose]();
      this.#lanes.delete(owner);
    });
    return lane;
  }

  /** Starts the attempts that are due, within the concurrency limits, and sets a timer for the next one. */
  #advance(lane: WebhookLane): void {
    const { clock } = this.#options.context;
    lane.timer?.[Symbol.dispose]();
    if (lane.ending.signal.aborted) return;
    while (
      lane.running === 0 ||
      (lane.running < MAX_ATTEMPTS_PER_CLIENT && this.#running < MAX_TOTAL_ATTEMPTS)
    ) {
      const id = lane.backlog.take(clock.millis());
      if (id === undefined) {
        const millis = Math.ceil(lane.backlog.due - clock.millis());
        if (Number.isFinite(millis)) lane.timer = clock.after(millis, () => this.#advance(lane));
        return;
      }
      void this.#run(lane, id);
    }
  }

  async #run(lane: WebhookLane, id: string): Promise<void> {
    const { signal } = lane.ending;
    lane.running += 1;
    this.#running += 1;
    try {
      await this.#attempt(lane, id);
      if (lane.failures > MAX_FAILURES) await pause(this.#options.context.clock, REST_MILLIS, signal);
    } catch (error) {
      // The journal could not be read or written. The delivery is retried at the next start.
      if (!signal.aborted) this.#warn(lane, asMpcError(error).message);
    }
    lane.running -= 1;
    this.#running -= 1;
    this.#advance(lane);
  }

  async #attempt(lane: WebhookLane, id: string): Promise<void> {
    const { context, find } = this.#options;
    const { clock } = context;
    const { signal } = lane.ending;
    // Import dynamically, so that a daemon without webhooks does not load an HTTP client.
    const { post } = await import('./post.js');
    // Wait until the result is on disk. Otherwise a crash could lose a result that the webhook has already
    // reported.
    await context.synced();
    signal.throwIfAborted();
    const ended = this.#undelivered.getIfIntact(keyOf(lane.client.accessKeyId, id)) ?? find(id);
    const outcome =
      ended &&
      (await post(lane.client.webhook!, { id, body: ended.body }, clock, signal, this.#options.proxy?.()));
    signal.throwIfAborted();
    const isAccepted = typeof outcome === 'number' && outcome >= 200 && outcome < 300;
    if (ended === undefined || isAccepted || outcome === GONE) {
      this.#undelivered.delete(keyOf(lane.client.accessKeyId, id));
      if (isAccepted) lane.failures = 0;
      else this.#warn(lane, `the end of ${id} is given up: ${ended ? `status ${GONE}` : 'it has expired'}`);
      return;
    }
    lane.failures += 1;
    lane.backlog.repeat(id, clock.now().getTime() - ended.at, clock.millis());
    this.#warn(
      lane,
      `${typeof outcome === 'number' ? `status ${outcome}` : outcome}: the daemon tries again`,
    );
  }

  #warn(lane: WebhookLane, reason: string): void {
    const now = this.#options.context.clock.millis();
    if (now - lane.warnedAt < WARNING_MILLIS) return;
    lane.warnedAt = now;
    this.#options.warn(lane.client.name, reason);
  }
}
