/**
 * Tells clients of the ends of their lasting requests. An end is posted until its receiver takes it, for as long as the daemon
 * keeps the end. The journal knows which ends are still to be posted, so a receiver may get one twice, and misses none.
 *
 * Each client has a lane of its own: a slow receiver holds up no other.
 */
import { z } from 'zod';
import { anyOf, type CombinedSignal, whenAborted } from '../../core/abort-signal.js';
import { pause } from '../../core/clock.js';
import { asMpcError } from '../../core/errors.js';
import type { PublicContext } from '../../daemon/context.js';
import type { Client, Clients } from '../../service/clients/clients.js';
import type { Webhook } from '../../service/clients/webhook.js';
import type { Table } from '../../storage/journal/journal.js';
import { Backlog } from './backlog.js';

/** Most attempts at a time for one client. Beyond the most for all clients, each client still gets one. */
const MAX_OF_CLIENT = 4;
const MAX_OF_ALL = 64;

/** After so many failures in a row, each attempt is followed by a rest: a receiver that is down costs little. */
const MAX_FAILURES = 16;
const REST_MILLIS = 1_000;

/** The log tells of one client's failures at most once in this time. */
const WARNING_MILLIS = 60_000;

/** The status with which a receiver says that it wants no further attempt. */
const GONE = 410;

/** The end of a request. */
export interface Ended {
  /** What the client is told, JSON. */
  readonly body: string;
  /** When the request has ended, milliseconds since 1970. */
  readonly at: number;
}

export interface WebhooksOptions {
  readonly context: Pick<PublicContext, 'journal' | 'synced' | 'clock' | 'signal'>;
  readonly clients: Pick<Clients, 'withId' | 'removalOf'>;
  /** The end of the request of that id, while it is kept. */
  readonly find: (id: string) => Ended | undefined;
  readonly warn: (client: string, reason: string) => void;
}

interface Lane {
  readonly client: Client;
  readonly webhook: Webhook;
  readonly backlog: Backlog;
  /** Aborted when the client is removed, or the daemon ends. */
  readonly ending: CombinedSignal;
  running: number;
  failures: number;
  warnedAt: number;
  timer: Disposable | undefined;
}

const keyOf = (owner: string, id: string): string => `${owner} ${id}`;

export class Webhooks {
  readonly #options: WebhooksOptions;
  readonly #owed: Table<null>;
  /** By access key id: another client may get the name of one that was removed. */
  readonly #lanes = new Map<string, Lane>();
  #running = 0;

  /** Goes on with what the last daemon has left. Works until the daemon ends. */
  constructor(options: WebhooksOptions) {
    this.#options = options;
    this.#owed = options.context.journal.table('webhooks', z.null());
    for (const key of this.#owed.keys()) {
      const [owner = '', id = ''] = key.split(' ');
      const lane = this.#laneOf(owner);
      if (lane === undefined) this.#owed.delete(key);
      else lane.backlog.add(id);
    }
    for (const lane of this.#lanes.values()) this.#advance(lane);
  }

  /** Has the end of a request posted, if its client `owner` has a webhook. Call it when the end was put into the journal. */
  tell(owner: string, id: string, until: number | undefined): void {
    const lane = this.#laneOf(owner);
    if (lane === undefined || this.#owed.has(keyOf(owner, id))) return;
    this.#owed.put(keyOf(owner, id), null, until);
    lane.backlog.add(id);
    this.#advance(lane);
  }

  /** How many ends are not delivered yet. */
  get pending(): number {
    return [...this.#lanes.values()].reduce((sum, { backlog }) => sum + backlog.size, this.#running);
  }

  #laneOf(owner: string): Lane | undefined {
    const { clients, context } = this.#options;
    const client = clients.withId(owner);
    if (!client?.webhook) return undefined;
    const known = this.#lanes.get(owner);
    if (known !== undefined) return known;
    const lane: Lane = {
      client,
      webhook: client.webhook,
      backlog: new Backlog(),
      ending: anyOf(context.signal, clients.removalOf(client)),
      running: 0,
      failures: 0,
      warnedAt: Number.NEGATIVE_INFINITY,
      timer: undefined,
    };
    this.#lanes.set(owner, lane);
    // What is owed to a removed client expires, or is dropped at the next start.
    whenAborted(lane.ending.signal, () => {
      lane.timer?.[Symbol.dispose]();
      lane.ending[Symbol.dispose]();
      this.#lanes.delete(owner);
    });
    return lane;
  }

  /** Begins the attempts that are due and have room, and waits for the next one. */
  #advance(lane: Lane): void {
    const { clock } = this.#options.context;
    lane.timer?.[Symbol.dispose]();
    if (lane.ending.signal.aborted) return;
    while (lane.running === 0 || (lane.running < MAX_OF_CLIENT && this.#running < MAX_OF_ALL)) {
      const id = lane.backlog.take(clock.millis());
      if (id === undefined) {
        const millis = Math.ceil(lane.backlog.due - clock.millis());
        if (Number.isFinite(millis)) lane.timer = clock.after(millis, () => this.#advance(lane));
        return;
      }
      void this.#run(lane, id);
    }
  }

  async #run(lane: Lane, id: string): Promise<void> {
    const { signal } = lane.ending;
    lane.running += 1;
    this.#running += 1;
    try {
      await this.#attempt(lane, id);
      if (lane.failures > MAX_FAILURES) await pause(this.#options.context.clock, REST_MILLIS, signal);
    } catch (error) {
      // The end cannot be read or stored. The next start tries again.
      if (!signal.aborted) this.#warn(lane, asMpcError(error).message);
    }
    lane.running -= 1;
    this.#running -= 1;
    this.#advance(lane);
  }

  async #attempt(lane: Lane, id: string): Promise<void> {
    const { context, find } = this.#options;
    const { clock } = context;
    const { signal } = lane.ending;
    // Daemons without webhooks load no client of HTTP.
    const { post } = await import('./post.js');
    // A crash must not take back an end that a receiver has heard of.
    await context.synced();
    signal.throwIfAborted();
    const ended = find(id);
    const outcome = ended && (await post(lane.webhook, { id, body: ended.body }, clock, signal));
    signal.throwIfAborted();
    const isTaken = typeof outcome === 'number' && outcome >= 200 && outcome < 300;
    if (ended === undefined || isTaken || outcome === GONE) {
      this.#owed.delete(keyOf(lane.client.accessKeyId, id));
      if (isTaken) lane.failures = 0;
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

  #warn(lane: Lane, reason: string): void {
    const now = this.#options.context.clock.millis();
    if (now - lane.warnedAt < WARNING_MILLIS) return;
    lane.warnedAt = now;
    this.#options.warn(lane.client.name, reason);
  }
}
