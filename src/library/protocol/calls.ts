/**
 * Runs the calls of a party object over the application's transport: their session ids, time limits and
 * signals, and the peers that are barred.
 */
import { whenAborted } from '../../core/abort-signal.js';
import { asMpcError, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import type { Network } from '../../protocol/session/network.js';
import type { Run } from '../../protocol/session/run.js';
import { type SessionOptions, withSession } from '../../protocol/session/session.js';
import { SessionRouter } from '../../protocol/session/session-router.js';
import { checkArgument, isArrayBuffer, isBytes } from '../arguments.js';
import { abortedBy, explained, messageOf, notBytes, timedOut } from './errors.js';
import type { CheckedCall } from './options.js';
import type { Transport } from './types.js';

/**
 * Installed apps cannot upgrade together with their server, so this number does not follow the daemons'
 * protocol version, and the messages of released calls must not change.
 */
const LIBRARY_PROTOCOL_VERSION = 6;

const MAX_RUNNING = 256;

/**
 * The number of ended calls whose ids are remembered. Reusing an older id does no harm, because the parties'
 * fresh nonces identify a session.
 */
const REMEMBERED_CALLS = 10_000;

/** A call has at most two sessions, whose names are one of these prefixes and the call's id. */
const PREFIXES = ['1 ', '2 '] as const;

export interface Call {
  readonly signal: AbortSignal;
  /** Runs the call's next session. */
  session<T>(
    options: Pick<SessionOptions, 'parties' | 'descriptor' | 'sharings' | 'rounds'>,
    body: (run: Run) => Promise<T>,
  ): Promise<T>;
  /** Ends all calls with the culprits of a `PROTOCOL` error, and refuses later ones. */
  bar(error: MpcError): void;
}

type Failure = Pick<MpcError, 'code' | 'message' | 'culprits'>;

interface Running {
  readonly controller: AbortController;
  parties: readonly PartyName[];
}

export type Work = Pick<SessionOptions, 'random' | 'compute'>;

export class Calls {
  readonly #transport: Transport;
  readonly #work: Work;
  readonly #router: SessionRouter;
  readonly #running = new Map<string, Running>();
  /** The latest ended calls, oldest first, with the errors of those that have failed. */
  readonly #ended = new Map<string, Failure | undefined>();
  readonly #barred = new Map<PartyName, MpcError>();
  /** The last message to each peer that the transport has not taken yet. */
  readonly #sending = new Map<PartyName, Promise<unknown>>();
  #isClosed = false;

  constructor(self: PartyName, transport: Transport, work: Work) {
    this.#work = work;
    this.#transport = transport;
    const running = this.#running;
    const network: Network = {
      self,
      get parties() {
        return [...running.values()].flatMap(({ parties }) => parties);
      },
      send: (to, bytes) => this.#send(to, bytes),
      subscribe: (handler) => {
        const stop = transport.subscribe((from, message) => {
          if (this.#isClosed) return;
          const bytes = isArrayBuffer(message) ? new Uint8Array(message) : message;
          // The session keeps the bytes, and the transport may reuse its buffer.
          if (isBytes(bytes)) handler.message(from, new Uint8Array(bytes));
          else this.#bar(from, notBytes(from));
        });
        return () => typeof stop === 'function' && stop();
      },
    };
    this.#router = new SessionRouter(network, {
      version: LIBRARY_PROTOCOL_VERSION,
      earlyOperations: PREFIXES.length * MAX_RUNNING,
      refuse: (operation) => {
        const failure = this.#ended.get(operation.slice(PREFIXES[0].length));
        return failure && new MpcError(failure.code, failure.message, failure);
      },
    });
  }

  /** Runs `body` as the call `session`. If it fails, its peers are told, even those that come later. */
  async run<T>({ session, signal, timeout }: CheckedCall, body: (call: Call) => Promise<T>): Promise<T> {
    checkArgument(!this.#isClosed, 'this party is closed', 'create a new one');
    checkArgument(
      !this.#running.has(session) && !this.#ended.has(session),
      `the session id ${quoted(session)} has been used before`,
      'give each call a new id, also when you repeat one that has failed',
    );
    const controller = new AbortController();
    const running: Running = { controller, parties: [] };
    this.#running.set(session, running);
    const timer = setTimeout(() => controller.abort(timedOut(`no result after ${timeout} ms`)), timeout);
    const stopListening = whenAborted(signal, () => controller.abort(abortedBy(signal?.reason)));
    let failure: MpcError | undefined;
    try {
      throwIfAborted(controller.signal);
      checkArgument(
        this.#running.size <= MAX_RUNNING,
        `${MAX_RUNNING} calls are running already`,
        'wait until some have ended',
      );
      const result = await body(this.#callOf(session, running));
      await this.#flush(running);
      return result;
    } catch (error) {
      failure = asMpcError(error);
      throw failure;
    } finally {
      clearTimeout(timer);
      stopListening();
      this.#end(session, failure);
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const reason = new MpcError('INTERRUPTED', 'this party has been closed');
    for (const { controller } of this.#running.values()) controller.abort(reason);
    this.#router.close();
  }

  #callOf(session: string, running: Running): Call {
    const { signal } = running.controller;
    const operations = PREFIXES.map((prefix) => prefix + session);
    return {
      signal,
      bar: (error) => this.#barCulprits(error),
      session: async (options, body) => {
        running.parties = options.parties;
        for (const party of options.parties) if (this.#barred.has(party)) throw this.#barred.get(party);
        const own = { operation: operations.shift()!, signal, ...this.#work };
        try {
          return await withSession(this.#router, { ...options, ...own }, body);
        } catch (error) {
          const peers = options.parties.filter((party) => party !== this.#router.network.self);
          throw explained(asMpcError(error), peers);
        }
      },
    };
  }

  #barCulprits(error: MpcError): void {
    const { code, message, culprits } = error.code === 'UNDECIDED' ? asMpcError(error.cause) : error;
    const hint =
      'this party object makes no further call with that peer; find the cause, then create another';
    if (code === 'PROTOCOL')
      for (const peer of culprits) this.#bar(peer, new MpcError(code, message, { culprits, hint }));
  }

  #bar(peer: PartyName, error: MpcError): void {
    if (!this.#barred.has(peer)) this.#barred.set(peer, error);
    for (const { controller, parties } of this.#running.values())
      if (parties.includes(peer)) controller.abort(error);
  }

  #end(session: string, failure: MpcError | undefined): void {
    this.#running.delete(session);
    // The error itself would keep the memory of its session alive, through its stack and its cause.
    this.#ended.set(
      session,
      failure && { code: failure.code, message: failure.message, culprits: failure.culprits },
    );
    const [oldest = session] = this.#ended.keys();
    if (this.#ended.size > REMEMBERED_CALLS) this.#ended.delete(oldest);
    if (failure) for (const prefix of PREFIXES) this.#router.refuseEarly(prefix + session);
  }

  /**
   * Hands over one message at a time, so that an asynchronous transport keeps their order. A failure also
   * fails the messages that wait behind it: the peer would take a gap for cheating.
   */
  #send(to: PartyName, bytes: Uint8Array): Promise<void> {
    const sent = Promise.resolve(this.#sending.get(to)).then(async () => {
      try {
        // The session keeps the bytes, and the transport may transfer its buffer to another thread.
        await this.#transport.send(to, bytes.slice());
      } catch (cause) {
        // Other peers see the message, so the transport's own words go into the hint.
        const hint = `repair the transport, which says: ${messageOf(cause)}`;
        throw new MpcError('PEER_LEFT', `sending to ${to} has failed`, { cause, hint });
      }
    });
    this.#sending.set(to, sent);
    return sent.finally(() => this.#sending.get(to) === sent && this.#sending.delete(to));
  }

  /** Waits until the transport has the call's last messages, because the caller may close it next. */
  #flush({ parties, controller }: Running): Promise<unknown> {
    return Promise.race([
      Promise.allSettled(parties.map((party) => this.#sending.get(party))),
      new Promise((resolve) => whenAborted(controller.signal, resolve)),
    ]);
  }
}
