/**
 * Runs the calls of a party object over the application's transport: their session ids, time limits and
 * signals, and the peers that are barred.
 */
import { whenAborted } from '../../core/abort-signal.js';
import { checkArgument, isArrayBuffer, isBytes } from '../../core/arguments.js';
import { asMpcError, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import type { Run } from '../protocol/session/run.js';
import { type SessionOptions, withSession } from '../protocol/session/session.js';
import { CallRouter, PREFIXES, type RoutedCall } from './call-router.js';
import { abortedBy, explained, notBytes, timedOut } from './errors.js';
import type { CheckedCall } from './options.js';
import { Outbox } from './outbox.js';
import type { Transport } from './types.js';

/**
 * The limit on running calls with the same peers. A limit for each peer would let one user take all places of
 * a peer that holds a share of every user's key.
 */
const MAX_RUNNING = 256;

export interface Call {
  readonly signal: AbortSignal;
  readonly random: Work['random'];
  /**
   * Names the participants, so that they are told if the call fails before its first session. This uses up
   * the call's id with them, so name nobody who does not hold the key. A session names its own parties.
   */
  join(parties: readonly PartyName[]): void;
  /** Runs the call's next session. */
  session<T>(
    options: Pick<SessionOptions, 'parties' | 'descriptor' | 'sharings' | 'rounds' | 'tagBytes'>,
    body: (run: Run) => Promise<T>,
  ): Promise<T>;
  /** Ends all signings with the culprits of a `PROTOCOL` error, and refuses later ones. */
  bar(error: MpcError): void;
}

interface Running extends RoutedCall {
  readonly controller: AbortController;
  readonly kind: CallKind;
  /** The names of the peers that the call has named first. It counts towards their `MAX_RUNNING`. */
  group?: string;
}

export type CallKind = 'signing' | 'dealing';

/** Returns the error for a call with a peer that is barred, or undefined if this call may go on. */
type Bar = (call: Pick<Running, 'peers' | 'kind'>) => MpcError | undefined;

export type Work = Pick<SessionOptions, 'random' | 'compute'>;

export class Calls {
  readonly #self: PartyName;
  readonly #work: Work;
  readonly #outbox: Outbox;
  readonly #router: CallRouter<Running>;
  readonly #unsubscribe: unknown;
  readonly #running = new Set<Running>();
  /** The number of running calls of each group that has any. */
  readonly #counts = new Map<string, number>();
  /** This table has no limit, because a cheater who is forgotten could try again. */
  readonly #barred = new Map<PartyName, Bar>();
  /** The peers whose last message was not bytes. A thief can send text, so that must not bar the owner. */
  readonly #unreadable = new Set<PartyName>();
  #isClosed = false;

  constructor(self: PartyName, transport: Transport, work: Work) {
    this.#self = self;
    this.#work = work;
    this.#outbox = new Outbox(transport);
    this.#router = new CallRouter(self, (to, bytes) => this.#outbox.send(to, bytes));
    this.#unsubscribe = transport.subscribe((from, message) => {
      if (this.#isClosed) return;
      const bytes = isArrayBuffer(message) ? new Uint8Array(message) : message;
      if (isBytes(bytes)) {
        this.#unreadable.delete(from);
        // The session keeps the bytes, and the transport may reuse its buffer.
        this.#router.receive(from, new Uint8Array(bytes));
      } else {
        this.#unreadable.add(from);
        for (const { controller } of this.#router.callsWith(from)) controller.abort(notBytes(from));
      }
    });
  }

  /** Runs `body` as the call `session`. If it fails, its peers are told, even those that come later. */
  async run<T>(
    kind: CallKind,
    { session, signal, timeout }: CheckedCall,
    body: (call: Call) => Promise<T>,
  ): Promise<T> {
    checkArgument(!this.#isClosed, 'this party is closed', 'create a new one');
    const controller = new AbortController();
    const running: Running = { id: session, peers: [], channels: [], controller, kind };
    this.#running.add(running);
    const timer = setTimeout(() => controller.abort(timedOut(`no result after ${timeout} ms`)), timeout);
    const stopListening = whenAborted(signal, () => controller.abort(abortedBy(signal?.reason)));
    let failure: MpcError | undefined;
    try {
      const result = await body(this.#callOf(running));
      await this.#flush(running);
      return result;
    } catch (error) {
      // A call that was aborted from the start has run only to find its peers.
      failure = asMpcError(running.group ? error : (controller.signal.reason ?? error));
      throw failure;
    } finally {
      clearTimeout(timer);
      stopListening();
      this.#end(running, failure);
    }
  }

  /** Tells those of `parties` that make the call `session` that it has failed here before it began. */
  refuse(session: string, parties: readonly PartyName[], failure: MpcError): void {
    if (this.#isClosed) return;
    const refused: Running = {
      id: session,
      peers: [],
      channels: [],
      controller: new AbortController(),
      kind: 'dealing',
    };
    const peers = parties.filter((party) => party !== this.#self);
    for (const peer of peers) this.#router.claim(refused, peer);
    this.#router.end(refused, failure);
    if (peers.length === 0) this.#router.failUnclaimed(session, failure);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const reason = new MpcError('INTERRUPTED', 'this party has been closed');
    for (const { controller } of this.#running) controller.abort(reason);
    if (typeof this.#unsubscribe === 'function') this.#unsubscribe();
  }

  #callOf(running: Running): Call {
    const { signal } = running.controller;
    return {
      signal,
      random: this.#work.random,
      join: (parties) => void this.#join(running, parties),
      bar: (error) => this.#barCulprits(error, running.peers),
      session: async (options, body) => {
        const peers = this.#join(running, options.parties);
        const unreadable = peers.find((peer) => this.#unreadable.has(peer));
        if (unreadable) throw notBytes(unreadable);
        const [refusal] = peers.flatMap((peer) => this.#barred.get(peer)?.(running) ?? []);
        if (refusal) throw refusal;
        const own = { operation: PREFIXES[running.channels.length]! + running.id, signal, ...this.#work };
        try {
          return await withSession(this.#router.next(running), { ...options, ...own }, body);
        } catch (error) {
          throw explained(asMpcError(error), peers);
        }
      },
    };
  }

  /** Returns the peers among `parties`. The id is claimed before any check, so they learn of a failure. */
  #join(running: Running, parties: readonly PartyName[]): readonly PartyName[] {
    const peers = parties.filter((party) => party !== this.#self);
    const used = peers.filter((peer) => !this.#router.claim(running, peer));
    const isFirst = !running.group && peers.length > 0;
    if (isFirst) running.group = peers.toSorted().join();
    const count = isFirst ? this.#count(running.group!, 1) : 0;
    checkArgument(
      used.length === 0,
      `the session id ${quoted(running.id)} has been used before`,
      `give each call with ${used[0]} a new id, also when you repeat one that has failed`,
    );
    if (isFirst) throwIfAborted(running.controller.signal);
    checkArgument(
      count <= MAX_RUNNING,
      `${MAX_RUNNING} calls are running already with these peers`,
      'wait until some have ended',
    );
    return peers;
  }

  #count(group: string, change: number): number {
    const count = (this.#counts.get(group) ?? 0) + change;
    if (count === 0) this.#counts.delete(group);
    else this.#counts.set(group, count);
    return count;
  }

  #barCulprits(error: MpcError, witnesses: readonly PartyName[]): void {
    const cause = error.code === 'UNDECIDED' ? asMpcError(error.cause) : error;
    if (cause.code === 'PROTOCOL')
      for (const peer of cause.culprits) this.#bar(peer, cheaterBar(peer, cause, witnesses));
  }

  #bar(peer: PartyName, bar: Bar): void {
    if (!this.#barred.has(peer)) this.#barred.set(peer, bar);
    for (const running of this.#router.callsWith(peer)) {
      const refusal = bar(running);
      if (refusal) running.controller.abort(refusal);
    }
  }

  #end(running: Running, failure: MpcError | undefined): void {
    this.#running.delete(running);
    this.#router.end(running, failure);
    if (running.group) this.#count(running.group, -1);
    else if (failure) this.#router.failUnclaimed(running.id, failure);
  }

  /** Waits until the transport has the call's last messages, because the caller may close it next. */
  #flush({ peers, controller }: Running): Promise<unknown> {
    return Promise.race([
      this.#outbox.flushed(peers),
      new Promise((resolve) => whenAborted(controller.signal, resolve)),
    ]);
  }
}

/**
 * Bars a peer only from signing, where it could learn secrets by trying again. If the cheater is a thief, the
 * owner must still be able to revoke it. Peers see the message, so it has details only if all are
 * `witnesses`, who were in the cheater's call.
 */
function cheaterBar(peer: PartyName, { message, culprits }: MpcError, witnesses: readonly PartyName[]): Bar {
  const hint = 'this party object signs no more with that peer; find the cause, then create another';
  return ({ peers, kind }) => {
    if (kind !== 'signing') return undefined;
    return peers.every((other) => witnesses.includes(other))
      ? new MpcError('PROTOCOL', message, { culprits, hint })
      : new MpcError('PROTOCOL', `${peer} broke the protocol`, {
          culprits: [peer],
          hint: `${hint} (${message})`,
        });
  };
}
