/**
 * Simplified sessions, which replace the real ones in most runs. Messages are plain objects, and nothing is
 * encoded, hashed or echoed, because that work takes most of the time of a real session. When a party leaves,
 * fails or lies, a session ends as a real one does (src/mpc/protocol/session/channel.ts).
 */
import { whenAborted } from '#src/core/abort-signal.js';
import { equalBytes } from '#src/core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '#src/core/errors.js';
import {
  abortFrame,
  abortReceived,
  brokeProtocol,
  isLeaving,
  peerLeft,
} from '#src/mpc/protocol/session/blame.js';
import { type AbortFrame, type HelloFrame, PROTOCOL_VERSION } from '#src/mpc/protocol/session/frames.js';
import { checkAgreement, chooseSharing, highestEpochs } from '#src/mpc/protocol/session/hello.js';
import { PendingReceives } from '#src/mpc/protocol/session/pending-receives.js';
import { placeOf } from '#src/mpc/protocol/session/round-messages.js';
import {
  type AnyRound,
  type HeldSharing,
  type MessageOf,
  ofPeer,
  type PeerMap,
  peerMap,
  peerMapAsync,
  type Round,
  type Run,
  toEach,
} from '#src/mpc/protocol/session/run.js';
import type { SessionOptions } from '#src/mpc/protocol/session/session.js';

/** A message that a party sends in a session. */
export interface Message {
  readonly operation: string;
  /** The name of the round, or `hello` or `abort`. */
  readonly place: string;
  readonly content: unknown;
  /**
   * Whether a dishonest sender has changed the message. The receiver then fails, because a real session would
   * detect the change.
   */
  readonly isChanged?: boolean;
}

type Send = (to: PartyName, message: Message) => Promise<void>;

/** The sessions of one daemon. */
export class Sessions {
  readonly #self: PartyName;
  readonly #send: Send;
  readonly #open = new Map<string, Session>();
  readonly #ended = new Set<string>();
  /** Messages of sessions that are not open yet. */
  #early: { readonly from: PartyName; readonly message: Message }[] = [];

  constructor(self: PartyName, send: Send) {
    this.#self = self;
    this.#send = send;
  }

  /** The counterpart of `withSession` in src/mpc/protocol/session/session.ts. */
  readonly run = async <T>(options: SessionOptions, body: (run: Run) => Promise<T>): Promise<T> => {
    const { operation } = options;
    const session = new Session(this.#self, options, this.#send);
    this.#open.set(operation, session);
    const stopListening = whenAborted(options.signal, (reason) => session.end(reason));
    try {
      const opening = session.open();
      const early = this.#early.filter(({ message }) => message.operation === operation);
      this.#early = this.#early.filter((each) => !early.includes(each));
      for (const { from, message } of early) session.receive(from, message);
      await opening;
      return await body(session);
    } catch (cause) {
      throw session.giveUp(asMpcError(cause));
    } finally {
      stopListening();
      this.#open.delete(operation);
      this.#ended.add(operation);
    }
  };

  receive(from: PartyName, message: Message): void {
    const { operation, place } = message;
    const session = this.#open.get(operation);
    if (session?.hears(from)) session.receive(from, message);
    else if (session === undefined && !this.#ended.has(operation)) this.#early.push({ from, message });
    else if (place === 'hello') {
      const closed = new MpcError('PEER_LEFT', `this operation has begun or ended here without ${from}`);
      const abort = { operation, place: 'abort', content: abortFrame(operation, closed) };
      this.#send(from, abort).catch(() => {});
    }
  }

  lost(peer: PartyName, error: MpcError): void {
    this.#early = this.#early.filter(({ from, message }) => from !== peer || message.place === 'abort');
    for (const session of this.#open.values()) session.lost(peer, error);
  }
}

function copyOf(value: unknown): unknown {
  if (value instanceof Uint8Array) return value.slice();
  if (Array.isArray(value)) return value.map(copyOf);
  if (value === null || typeof value !== 'object' || Object.getPrototypeOf(value) !== Object.prototype)
    return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copyOf(part)]));
}

export class Session implements Run {
  readonly self: PartyName;
  readonly parties: readonly PartyName[];
  readonly peers: readonly PartyName[];
  sid = new Uint8Array(32);
  /** Only the library's handshake reads it. */
  readonly hellos = new Uint8Array(32);
  sharing: HeldSharing | undefined;
  epochs: PeerMap<number> = new Map();
  readonly random: Run['random'];
  readonly progress = () => {};
  readonly compute: Run['compute'];
  readonly #operation: string;
  readonly #hello: HelloFrame;
  readonly #send: Send;
  readonly #waits = new PendingReceives();
  /** The received messages, keyed by round name and then by sender. */
  readonly #received = new Map<string, Map<PartyName, unknown>>();
  readonly #losses = new Map<PartyName, MpcError>();
  readonly #controller = new AbortController();
  #failure: MpcError | undefined;
  #isOpen = false;
  #describe = (failure: MpcError): MpcError => failure;

  constructor(self: PartyName, options: SessionOptions, send: Send) {
    const { operation, descriptor, sharings = [], random, compute } = options;
    this.self = self;
    this.parties = options.parties.toSorted();
    this.peers = this.parties.filter((party) => party !== self);
    this.random = random;
    this.compute = (job, input) => compute(job, input);
    this.#operation = operation;
    this.#send = send;
    this.#hello = {
      ...{ kind: 'hello', operation, version: PROTOCOL_VERSION, nonce: random(32) },
      descriptor: { ...descriptor, parties: this.parties.join() },
      sharings: sharings.map(({ epoch, shid }) => ({ epoch, shid })),
    };
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  encrypt(): never {
    throw new Error('only the library encrypts its sessions, and it is not simulated here');
  }

  // --- Opening and ending

  async open(): Promise<void> {
    const hellos = new Map(await this.#exchange('hello', toEach(this.peers, this.#hello), this.peers));
    for (const [peer, hello] of hellos) checkAgreement(this.#hello, peer, hello);
    hellos.set(this.self, this.#hello);
    const inOrder = peerMap(this.parties, (party) => ofPeer(hellos, party));
    this.sharing = chooseSharing(inOrder);
    this.epochs = highestEpochs(inOrder);
    this.sid = [...inOrder.values()].reduce(
      (sum, { nonce }) => sum.map((byte, at) => byte ^ nonce[at]!),
      this.sid,
    );
    this.#isOpen = true;
  }

  end(error: MpcError): MpcError {
    if (this.#failure !== undefined) return this.#failure;
    this.#failure = error;
    this.#controller.abort(error);
    this.#waits.reject(error);
    return error;
  }

  /**
   * Ends the session, and sends an abort message to all peers. Returns the error for the session's caller.
   */
  giveUp(error: MpcError): MpcError {
    const failure = this.end(error);
    for (const peer of this.peers) this.#post(peer, 'abort', abortFrame(this.#operation, failure));
    return this.#describe(failure);
  }

  onFailure(describe: (failure: MpcError) => MpcError): void {
    this.#describe = describe;
  }

  // --- Receiving

  hears(from: PartyName): boolean {
    return this.peers.includes(from) && !this.#losses.has(from);
  }

  receive(from: PartyName, { place, content, isChanged = false }: Message): void {
    if (isChanged) this.end(brokeProtocol([from], `a changed message of ${place}`));
    else if (place === 'abort') this.end(this.#abortError(from, content as AbortFrame));
    const received = this.#received.get(place) ?? new Map<PartyName, unknown>();
    this.#received.set(place, received);
    if (!received.has(from)) received.set(from, content);
    this.#waits.poll();
  }

  lost(peer: PartyName, error: MpcError): void {
    if (!this.hears(peer)) return;
    this.#losses.set(peer, error);
    const place = this.#waits.pending.get(peer);
    if (place !== undefined || !this.#isOpen) this.end(peerLeft(peer, place ?? 'the hello', error));
  }

  #abortError(from: PartyName, abort: AbortFrame): MpcError {
    const { pending } = this.#waits;
    const lost = isLeaving(abort) ? abort.culprits.find((name) => this.#losses.has(name)) : undefined;
    if (lost !== undefined) return peerLeft(lost, pending.get(lost) ?? 'a round', this.#losses.get(lost)!);
    return abortReceived(from, abort, this.parties, [...pending.keys()]);
  }

  // --- Rounds

  #post(to: PartyName, place: string, content: unknown): void {
    // Send a copy, because both sender and receiver wipe secrets after use.
    const message = { operation: this.#operation, place, content: copyOf(content) };
    this.#send(to, message).catch((error: unknown) => this.lost(to, asMpcError(error)));
  }

  async #exchange<T>(place: string, messages: PeerMap<T>, from: readonly PartyName[]): Promise<PeerMap<T>> {
    if (this.#failure !== undefined) throw this.#failure;
    for (const [peer, message] of messages) this.#post(peer, place, message);
    const all = this.#waits.until(
      place,
      from,
      (peer) => this.#received.get(place)?.get(peer) as T | undefined,
    );
    this.#waits.poll();
    for (const [peer, loss] of this.#losses)
      if (this.#waits.pending.has(peer)) this.end(peerLeft(peer, place, loss));
    return await all;
  }

  broadcast<B>(round: Round<B, never>, message: B): Promise<PeerMap<B>> {
    return this.#exchange(placeOf(round), toEach(this.peers, message), this.peers);
  }

  exchange<D>(round: Round<never, D>, messages: PeerMap<D>, from = this.peers): Promise<PeerMap<D>> {
    return this.#exchange(placeOf(round), messages, from);
  }

  broadcastAndExchange<B, D>(round: Round<B, D>, broadcast: B, direct: PeerMap<D>) {
    const messages = peerMap(this.peers, (peer) => ({ broadcast, direct: ofPeer(direct, peer) }));
    return this.#exchange(placeOf(round), messages, this.peers);
  }

  onArrival<R extends AnyRound, T>(
    round: R,
    work: (peer: PartyName, message: MessageOf<R>) => T | Promise<T>,
  ): (peer: PartyName) => Promise<T> {
    return async (peer) => work(peer, this.#received.get(placeOf(round))!.get(peer) as MessageOf<R>);
  }

  /**
   * Returns the session id in place of a real echo. The value must differ between sessions, because the echo
   * identifies the nonces of Schnorr signatures.
   */
  echo = (): Uint8Array => this.sid;

  compare(what: string, own: Uint8Array, theirs: (peer: PartyName) => Uint8Array): void {
    if (this.peers.some((peer) => !equalBytes(theirs(peer), own))) this.fail(`views of ${what} differ`);
  }

  async confirm(round: Round<never, Uint8Array>, digest: Uint8Array): Promise<void> {
    const digests = await this.exchange(round, toEach(this.peers, digest));
    this.compare(placeOf(round), digest, (peer) => ofPeer(digests, peer));
  }

  async check(name: string, verify: (peer: PartyName) => boolean | Promise<boolean>): Promise<void> {
    const holds = await peerMapAsync(this.peers, async (peer) => verify(peer));
    const culprits = this.peers.filter((peer) => !ofPeer(holds, peer));
    if (culprits.length > 0) throw brokeProtocol(culprits, `the check of ${name} fails`);
  }

  fail(reason: string): never {
    throw new MpcError('EQUIVOCATION', reason);
  }
}
