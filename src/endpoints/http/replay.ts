/**
 * Signed requests that change or sign something are carried out once. A signature of a request is valid for some minutes, and
 * without TLS somebody on the way could send the request again.
 *
 * The signatures are kept in memory, by client and by the second in which they were made. The journal knows only these seconds,
 * so a client costs one write a second. A second that is in the journal and not in memory was forgotten, at a restart or for lack
 * of room, and all of its signatures are refused. An honest client then signs its request anew, with a later time.
 */
import { z } from 'zod';
import type { PublicContext } from '../../daemon/context.js';
import type { ClientRequest } from '../../service/clients/requests.js';
import type { ClientSession } from '../../service/clients/session.js';
import type { Table } from '../../storage/journal/journal.js';
import { AuthenticationError, MAX_SKEW_MILLIS, type Signed } from './authenticate.js';

/** Most signatures that are remembered, of all clients together. */
const MAX_REMEMBERED = 100_000;

/** How long after its time a signature is known: while it is valid, and as long again for a clock that is set back. */
const KNOWN_MILLIS = 2 * MAX_SKEW_MILLIS;

/** The signatures that one client has made in one second. */
interface Second {
  /** By signature: the id of the request that it has asked for, if it has. The promise stands there until that is known. */
  readonly uses: Map<string, Promise<void> | string | undefined>;
  /** Resolves when the journal on the disk has the second. */
  readonly stored: Promise<void>;
  readonly forget: () => void;
}

/** What is remembered of one client. */
interface Remembered {
  /** By their times, in the order in which they were first seen. */
  readonly seconds: Map<number, Second>;
  count: number;
}

interface Asked {
  readonly id: string;
}

/** The guard, for one request of a client. A request with a bearer token needs none: its sender knows the secret. */
export interface Guard {
  /** As {@link ReplayGuard.use}. */
  readonly use: () => void;
  /** As {@link ReplayGuard.once}. */
  readonly once: (ask: () => Promise<ClientRequest>) => Promise<ClientRequest>;
}

type Context = Pick<PublicContext, 'clock' | 'journal' | 'synced'>;

export class ReplayGuard {
  readonly #context: Context;
  readonly #most: number;
  /** When this daemon began, by the monotonic clock: the time of day may have been wrong then. */
  readonly #began: number;
  readonly #seconds: Table<null>;
  readonly #clients = new Map<string, Remembered>();
  #count = 0;

  constructor(context: Context, most = MAX_REMEMBERED) {
    this.#context = context;
    this.#most = most;
    this.#seconds = context.journal.table('signed seconds', z.null());
    this.#began = context.clock.millis();
  }

  of(session: ClientSession, signed: Signed | undefined): Guard {
    if (signed === undefined) return { use: () => {}, once: (ask) => ask() };
    const client = session.client.accessKeyId;
    return {
      use: () => this.use(client, signed),
      once: (ask) => this.once(client, signed, ask, (id) => session.request(id)),
    };
  }

  /** Throws {@link AuthenticationError} for a command that may have been carried out before. */
  use(client: string, signed: Signed): void {
    const { clock } = this.#context;
    const since = clock.now().getTime() - (clock.millis() - this.#began);
    // The last daemon may have been of a version without a journal. A signature tells its time in whole seconds.
    if (signed.time.getTime() < Math.floor(since / 1000) * 1000) throw carriedOut();
    const [second, name] = [this.#secondOf(client, signed), nameOf(signed)];
    if (second.uses.has(name)) throw carriedOut();
    this.#add(client, second, name, undefined);
  }

  /**
   * The request that `signed` asks for. `ask` makes it, and `find` finds it for a repetition: some clients give equal calls within
   * one second the same signature. Rejects with {@link AuthenticationError} when the first request is not known any more.
   */
  async once<R extends Asked>(
    client: string,
    signed: Signed,
    ask: () => Promise<R>,
    find: (id: string) => R | undefined,
  ): Promise<R> {
    const [second, name] = [this.#secondOf(client, signed), nameOf(signed)];
    const earlier = second.uses.get(name);
    if (earlier instanceof Promise) {
      await earlier;
      return await this.once(client, signed, ask, find);
    }
    const request = earlier === undefined ? await this.#ask(client, second, name, ask) : find(earlier);
    if (request === undefined) throw carriedOut();
    await second.stored;
    return request;
  }

  /** An order that is refused before any party is asked gets no id. So it is judged again when it is repeated. */
  #ask<R extends Asked>(client: string, second: Second, name: string, ask: () => Promise<R>): Promise<R> {
    const asked = ask();
    const note = (request?: R): void => void second.uses.set(name, request?.id);
    this.#add(
      client,
      second,
      name,
      asked.then(note, () => note()),
    );
    return asked;
  }

  /** Throws {@link AuthenticationError} for a second that was forgotten. */
  #secondOf(client: string, signed: Signed): Second {
    const time = signed.time.getTime();
    const own = this.#clients.get(client) ?? { seconds: new Map<number, Second>(), count: 0 };
    const known = own.seconds.get(time);
    if (known !== undefined) return known;
    const key = `${client} ${time}`;
    if (this.#seconds.has(key)) throw carriedOut();
    this.#seconds.put(key, null, time + KNOWN_MILLIS);
    const { clock, synced } = this.#context;
    const second: Second = {
      uses: new Map(),
      stored: synced(),
      forget: () => {
        timer[Symbol.dispose]();
        own.seconds.delete(time);
        own.count -= second.uses.size;
        this.#count -= second.uses.size;
        if (own.seconds.size === 0) this.#clients.delete(client);
      },
    };
    // A signature is still valid at the very end of its time.
    const timer = clock.after(time + MAX_SKEW_MILLIS + 1 - clock.now().getTime(), second.forget);
    own.seconds.set(time, second);
    this.#clients.set(client, own);
    return second;
  }

  /** Notes a use. Without room, the client with the most signatures loses its oldest second. */
  #add(client: string, { uses }: Second, name: string, id: Promise<void> | undefined): void {
    const isNew = !uses.has(name);
    uses.set(name, id);
    if (!isNew) return;
    this.#clients.get(client)!.count += 1;
    this.#count += 1;
    while (this.#count > this.#most) {
      const largest = [...this.#clients.values()].reduce((most, each) =>
        each.count > most.count ? each : most,
      );
      const [oldest] = largest.seconds.values();
      oldest!.forget();
    }
  }
}

/** A new text: a part of the header would keep the whole header in memory. */
const nameOf = ({ signature }: Signed): string => Buffer.from(signature, 'hex').toString('base64');

const carriedOut = (): AuthenticationError =>
  new AuthenticationError(
    'InvalidSignatureException',
    'the request may have been carried out before',
    'sign the request again, and check that the clocks of both machines agree',
  );
