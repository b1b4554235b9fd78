/**
 * Delivers the results of durable requests and payments to the clients' webhooks. Delivery is retried until
 * the receiver accepts the result or responds with status 410, or until the result expires. Each client has
 * its own queue (a lane), so that a slow receiver does not delay other clients.
 *
 * The journal, the daemon's store on disk, records which results are undelivered. So delivery continues after
 * a restart, although the receiver may then get a result twice.
 *
 * This folder implements that delivery. The chat's notifications use its queue and its posts as well.
 */
import { z } from 'zod';
import { anyOf, type CombinedSignal, whenAborted } from '../../../core/abort-signal.js';
import { asMpcError } from '../../../core/errors.js';
import type { PublicContext } from '../../../signer/daemon/context.js';
import type { CurrentProxy } from '../../../signer/network/http-proxy.js';
import type { Client, Clients } from '../../../signer/service/clients/clients.js';
import type { JournalTable } from '../../../signer/storage/journal/journal.js';
import { type Attempt, attemptOf, DeliveryQueue, failureOf } from './delivery-queue.js';

/**
 * Limits on concurrent delivery attempts: for one client, and for all clients together. Each client may run
 * one attempt even when the total limit is reached.
 */
const MAX_ATTEMPTS_PER_CLIENT = 4;
const MAX_TOTAL_ATTEMPTS = 64;

/** `status` names at most this many clients. */
const MAX_LISTED_PROBLEMS = 20;

/** The minimum time between two log warnings about the same client. */
const WARNING_MILLIS = 60_000;

/** The HTTP status with which a receiver asks for no further attempts. */
const GONE = 410;

/** The body of an undelivered result in the journal. That of a request is null, because `find` has it. */
export const undeliveredSchema = z.string().nullable();

export interface WebhooksOptions {
  readonly context: Pick<PublicContext, 'journal' | 'synced' | 'clock' | 'signal'>;
  readonly clients: Pick<Clients, 'withId' | 'removalOf'>;
  /** Returns the body for the request `id`, or undefined if the result has expired. */
  readonly find: (id: string) => string | undefined;
  readonly warn: (client: string, reason: string) => void;
  readonly proxy?: CurrentProxy | undefined;
}

interface WebhookLane {
  readonly client: Client;
  readonly queue: DeliveryQueue;
  /** Aborted when the client is removed or the daemon stops. */
  readonly ending: CombinedSignal;
  /** Why the last attempt that failed did so. */
  failure: string | undefined;
  warnedAt: number;
}

const keyOf = (owner: string, id: string): string => `${owner} ${id}`;

export class Webhooks {
  readonly #options: WebhooksOptions;
  readonly #undelivered: JournalTable<string | null>;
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
      // The receiver may have refused these results all along, so they must not delay new ones.
      else lane.queue.add(id, true);
    }
    for (const lane of this.#lanes.values()) lane.queue.advance();
  }

  /**
   * Queues the result of the request `id` for delivery, if its client has a webhook. `owner` is the client's
   * `accessKeyId`, and `until` is when the result expires. Call this after the result has been put into the
   * journal, or else give its `body`.
   */
  enqueue(owner: string, id: string, until: number | undefined, body: string | null = null): void {
    const lane = this.#laneOf(owner);
    if (lane === undefined || this.#undelivered.has(keyOf(owner, id))) return;
    if (lane.queue.size === 0) lane.failure = undefined;
    this.#undelivered.put(keyOf(owner, id), body, until);
    lane.queue.add(id);
    lane.queue.advance();
  }

  get pending(): number {
    return [...this.#lanes.values()].reduce((sum, { queue }) => sum + queue.size, 0);
  }

  /** A message for each client whose webhook has failed, and has not caught up since. */
  get problems(): string[] {
    return [...this.#lanes.values()]
      .filter(({ queue, failure }) => failure !== undefined && queue.size > 0)
      .slice(0, MAX_LISTED_PROBLEMS)
      .map(({ client, queue: { size }, failure }) => {
        const results = size === 1 ? '1 result is' : `${size} results are`;
        return `${results} not delivered to the client ${client.name} yet: ${failure}`;
      });
  }

  #laneOf(owner: string): WebhookLane | undefined {
    const { clients, context } = this.#options;
    const client = clients.withId(owner);
    if (!client?.webhook) return undefined;
    const known = this.#lanes.get(owner);
    if (known !== undefined) return known;
    const ending = anyOf(context.signal, clients.removalOf(client));
    const queue = new DeliveryQueue({
      clock: context.clock,
      signal: ending.signal,
      send: (id) => this.#send(lane, id),
      hasRoom: (running) => running < MAX_ATTEMPTS_PER_CLIENT && this.#running < MAX_TOTAL_ATTEMPTS,
    });
    const lane: WebhookLane = {
      client,
      queue,
      ending,
      failure: undefined,
      warnedAt: Number.NEGATIVE_INFINITY,
    };
    this.#lanes.set(owner, lane);
    // The journal entries of a removed client are not deleted here. They expire, or are dropped at the next
    // start.
    whenAborted(lane.ending.signal, () => {
      lane.ending[Symbol.dispose]();
      this.#lanes.delete(owner);
    });
    return lane;
  }

  async #send(lane: WebhookLane, id: string): Promise<Attempt> {
    this.#running += 1;
    try {
      return await this.#attempt(lane, id);
    } catch (error) {
      // The journal could not be read or written. The delivery is retried at the next start.
      if (!lane.ending.signal.aborted) this.#warn(lane, asMpcError(error).message);
      return { outcome: 'dropped' };
    } finally {
      this.#running -= 1;
    }
  }

  async #attempt(lane: WebhookLane, id: string): Promise<Attempt> {
    const { context, find } = this.#options;
    const { clock } = context;
    const { signal } = lane.ending;
    // Import dynamically, so that a daemon without webhooks does not load an HTTP client.
    const { post } = await import('./post.js');
    // Wait until the result is on disk. Otherwise a crash could lose a result that the webhook has already
    // reported.
    await context.synced();
    signal.throwIfAborted();
    const key = keyOf(lane.client.accessKeyId, id);
    const giveUp = (reason: string): Attempt => {
      this.#undelivered.delete(key);
      this.#warn(lane, `the end of ${id} is given up: ${reason}`);
      return { outcome: 'dropped' };
    };
    const body = this.#undelivered.getIfIntact(key) ?? find(id);
    if (body === undefined) return giveUp('it has expired');
    const result = await post(lane.client.webhook!, { id, body }, clock, signal, this.#options.proxy?.());
    signal.throwIfAborted();
    if (typeof result !== 'string' && result.status === GONE) return giveUp(failureOf(result));
    // A refused result is sent again, because the receiver may only lack the right secret or an update.
    const attempt = attemptOf(result, (status) => status >= 400 && status < 500);
    if (attempt.outcome === 'accepted') this.#undelivered.delete(key);
    else {
      lane.failure = failureOf(result);
      this.#warn(lane, `${lane.failure}: the daemon tries again`);
    }
    return attempt;
  }

  #warn(lane: WebhookLane, reason: string): void {
    const now = this.#options.context.clock.millis();
    if (now - lane.warnedAt < WARNING_MILLIS) return;
    lane.warnedAt = now;
    this.#options.warn(lane.client.name, reason);
  }
}
