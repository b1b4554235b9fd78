/**
 * Replay protection for HTTP requests that a client authenticates with an AWS signature. "Signature" in this
 * file always means that AWS signature. It is valid for several minutes. Without TLS, an attacker on the
 * network could send the HTTP request again during that time, and have its command executed twice.
 *
 * Used signatures are kept in memory. There is one group for each client and timestamp, and timestamps are
 * whole seconds. The journal, which is the daemon's store on disk, records only that a group exists. So a
 * client causes one disk write per timestamp, not one per request.
 *
 * A group can be in the journal but not in memory, either after a restart or because the memory limit was
 * reached. The daemon then cannot tell which signatures were used, and rejects all signatures of that client
 * with that timestamp. An honest client recovers by signing its request again with a later timestamp.
 */
import { z } from 'zod';
import type { PublicContext } from '../../daemon/context.js';
import type { ClientRequest } from '../../service/clients/requests.js';
import type { ClientSession } from '../../service/clients/session.js';
import type { JournalTable } from '../../storage/journal/journal.js';
import { AuthenticationError, MAX_SKEW_MILLIS, type RequestSignature } from './authenticate.js';

/** The maximum number of signatures kept in memory, for all clients together. */
const MAX_REMEMBERED = 100_000;

/**
 * How long the journal keeps a group, counted from the group's timestamp. This is twice as long as a
 * signature is valid, in case the daemon's clock is set back.
 */
const JOURNAL_RETENTION_MILLIS = 2 * MAX_SKEW_MILLIS;

/** The used signatures of one client that have the same timestamp, in whole seconds. */
interface SignaturesOfSecond {
  /**
   * The keys are the used AWS signatures. `use` stores undefined as the value. `once` stores a promise while
   * it creates a request to sign a message. It then replaces the promise with the id of that request, or with
   * undefined if the creation has failed.
   */
  readonly uses: Map<string, Promise<void> | string | undefined>;
  /** Resolves when the journal entry for this second is on disk. */
  readonly stored: Promise<void>;
  readonly forget: () => void;
}

interface ClientSignatures {
  /** The groups of signatures by timestamp, in the order in which they were first seen. */
  readonly seconds: Map<number, SignaturesOfSecond>;
  count: number;
}

interface IdentifiedRequest {
  readonly id: string;
}

/**
 * The replay guard for one HTTP request. If the request has a bearer token, the guard checks nothing. Anyone
 * who can replay such a request knows the client's secret anyway.
 */
export interface RequestReplayGuard {
  /** See {@link ReplayGuard.use}. */
  readonly use: () => void;
  /** See {@link ReplayGuard.once}. */
  readonly once: (ask: () => Promise<ClientRequest>) => Promise<ClientRequest>;
}

type ReplayGuardContext = Pick<PublicContext, 'clock' | 'journal' | 'synced'>;

export class ReplayGuard {
  readonly #context: ReplayGuardContext;
  readonly #maxSignatures: number;
  /**
   * When this daemon started, according to the monotonic clock. The wall clock is not used, because it may
   * have been wrong at the start.
   */
  readonly #startedAt: number;
  readonly #seconds: JournalTable<null>;
  readonly #clients = new Map<string, ClientSignatures>();
  #count = 0;

  constructor(context: ReplayGuardContext, most = MAX_REMEMBERED) {
    this.#context = context;
    this.#maxSignatures = most;
    this.#seconds = context.journal.table('signed seconds', z.null());
    this.#startedAt = context.clock.millis();
  }

  of(session: ClientSession, signed: RequestSignature | undefined): RequestReplayGuard {
    if (signed === undefined) return { use: () => {}, once: (ask) => ask() };
    const client = session.client.accessKeyId;
    return {
      use: () => this.use(client, signed),
      once: (ask) => this.once(client, signed, ask, (id) => session.request(id)),
    };
  }

  /**
   * Records a signature as used. Throws {@link AuthenticationError} if the HTTP request with this signature
   * may have been executed before.
   */
  use(client: string, signed: RequestSignature): void {
    const { clock } = this.#context;
    const since = clock.now().getTime() - (clock.millis() - this.#startedAt);
    // Reject signatures from before this daemon started. The previous daemon may have been a version without
    // a journal, and so left no record of them. Round the start time down, as timestamps are whole seconds.
    //
    // `once` omits this check, so a client whose clock is behind can have messages signed right after a
    // restart. For an upgrade from such a version, docs/operate/upgrading.md prescribes a pause instead.
    if (signed.time.getTime() < Math.floor(since / 1000) * 1000) throw replayError();
    const [second, name] = [this.#groupOf(client, signed), nameOf(signed)];
    if (second.uses.has(name)) throw replayError();
    this.#add(client, second, name, undefined);
  }

  /**
   * Makes sure that an HTTP request creates only one signing request, and returns that signing request. When
   * the AWS signature is first used, `ask` creates it. When the signature is used again, `find` looks it up.
   *
   * Reuse is not an error, because an honest client's identical calls can have the same timestamp, and thus
   * the same AWS signature. But if `find` finds nothing, the promise rejects with
   * {@link AuthenticationError}.
   */
  async once<R extends IdentifiedRequest>(
    client: string,
    signed: RequestSignature,
    ask: () => Promise<R>,
    find: (id: string) => R | undefined,
  ): Promise<R> {
    const [second, name] = [this.#groupOf(client, signed), nameOf(signed)];
    const earlier = second.uses.get(name);
    if (earlier instanceof Promise) {
      await earlier;
      return await this.once(client, signed, ask, find);
    }
    const request = earlier === undefined ? await this.#ask(client, second, name, ask) : find(earlier);
    if (request === undefined) throw replayError();
    await second.stored;
    return request;
  }

  /**
   * Creates the signing request and records its id under the signature. If `ask` fails, no party has been
   * asked and no id is recorded. A repetition of the HTTP request then calls `ask` again.
   */
  #ask<R extends IdentifiedRequest>(
    client: string,
    second: SignaturesOfSecond,
    name: string,
    ask: () => Promise<R>,
  ): Promise<R> {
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

  /**
   * Finds or creates the group for the signature's timestamp. Throws {@link AuthenticationError} if that
   * group existed earlier and was forgotten.
   */
  #groupOf(client: string, signed: RequestSignature): SignaturesOfSecond {
    const time = signed.time.getTime();
    const own = this.#clients.get(client) ?? { seconds: new Map<number, SignaturesOfSecond>(), count: 0 };
    const known = own.seconds.get(time);
    if (known !== undefined) return known;
    const key = `${client} ${time}`;
    if (this.#seconds.has(key)) throw replayError();
    this.#seconds.put(key, null, time + JOURNAL_RETENTION_MILLIS);
    const { clock, synced } = this.#context;
    const second: SignaturesOfSecond = {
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
    // Add one millisecond, because a signature is still valid exactly `MAX_SKEW_MILLIS` after its timestamp.
    const timer = clock.after(time + MAX_SKEW_MILLIS + 1 - clock.now().getTime(), second.forget);
    own.seconds.set(time, second);
    this.#clients.set(client, own);
    return second;
  }

  /**
   * Records the use of a signature. While too many signatures are in memory, forgets the oldest group of the
   * client that has the most signatures.
   */
  #add(client: string, { uses }: SignaturesOfSecond, name: string, id: Promise<void> | undefined): void {
    const isNew = !uses.has(name);
    uses.set(name, id);
    if (!isNew) return;
    this.#clients.get(client)!.count += 1;
    this.#count += 1;
    while (this.#count > this.#maxSignatures) {
      const largest = [...this.#clients.values()].reduce((most, each) =>
        each.count > most.count ? each : most,
      );
      const [oldest] = largest.seconds.values();
      oldest!.forget();
    }
  }
}

/**
 * Returns the map key for a signature. The key is a newly built string. `signature` itself is a substring of
 * the HTTP header, and V8 would keep the whole header in memory for as long as the substring is stored.
 */
const nameOf = ({ signature }: RequestSignature): string => Buffer.from(signature, 'hex').toString('base64');

const replayError = (): AuthenticationError =>
  new AuthenticationError(
    'InvalidSignatureException',
    'the request may have been carried out before',
    'sign the request again, and check that the clocks of both machines agree',
  );
