/**
 * Replay protection for HTTP requests that carry an AWS signature. "Signature" in this file means that AWS
 * signature. It is valid for several minutes. Without TLS, an attacker could resend the HTTP request during
 * that time, and have it executed twice.
 *
 * Used signatures are kept in memory, in one group for each client and second (`SignaturesOfSecond`). The
 * journal, the daemon's store on disk, records only that the group exists. So a client causes one disk write
 * per group, not one per request.
 *
 * A group is lost from memory at a restart, or when the memory limit is reached. The daemon then rejects all
 * signatures that belong to that group, because it cannot tell which were used. An honest client signs its
 * request again with a later timestamp.
 */
import { z } from 'zod';
import type { PublicContext } from '../../../signer/daemon/context.js';
import type { ClientRequest } from '../../../signer/service/clients/requests.js';
import type { ClientSession } from '../../../signer/service/clients/session.js';
import type { JournalTable } from '../../../signer/storage/journal/journal.js';
import { AuthenticationError, MAX_SKEW_MILLIS, type RequestSignature } from './authenticate.js';

/** The maximum number of signatures kept in memory, for all clients together. */
const MAX_REMEMBERED = 100_000;

/**
 * How long the journal keeps a group, counted from the group's timestamp. It is twice the lifetime of a
 * signature, as a margin in case the daemon's clock is set back.
 */
const JOURNAL_RETENTION_MILLIS = 2 * MAX_SKEW_MILLIS;

/** A group: the used signatures of one client whose timestamps are in the same second. */
interface SignaturesOfSecond {
  /**
   * Maps each used AWS signature to the id of the signing request that it has created. The value is a promise
   * while `once` is creating that request. It is undefined if the creation has failed, or if `use` has
   * recorded the signature.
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
  readonly use: () => void;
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
    // Reject signatures from before this daemon started. This method does not wait for the journal, so a
    // crash may have lost their record. Round the start time down, as timestamps are whole seconds.
    //
    // `once` waits for the journal before it answers, and omits this check. So it works right after a
    // restart, even if the client's clock is behind.
    if (signed.time.getTime() < Math.floor(since / 1000) * 1000) throw replayError();
    const second = this.#groupOf(client, signed);
    const name = nameOf(signed);
    if (second.uses.has(name)) throw replayError();
    this.#add(client, second, name, undefined);
  }

  /**
   * Makes sure that an HTTP request creates only one signing request, and returns that signing request. At
   * the first use of an AWS signature, `ask` creates the signing request. At a later use, `find` looks it up.
   * Throws {@link AuthenticationError} if `find` finds nothing.
   *
   * A repeated AWS signature is not an error in itself. An honest client produces one if it sends the same
   * HTTP request twice in one second.
   */
  async once<R extends IdentifiedRequest>(
    client: string,
    signed: RequestSignature,
    ask: () => Promise<R>,
    find: (id: string) => R | undefined,
  ): Promise<R> {
    const second = this.#groupOf(client, signed);
    const name = nameOf(signed);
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
   * Creates the signing request, and records its id under the AWS signature. If `ask` fails, it has contacted
   * no party. So no id is recorded, and a repeated HTTP request calls `ask` again.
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
