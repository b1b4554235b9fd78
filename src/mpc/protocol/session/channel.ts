/**
 * Exchanges the frames of one operation with its other participants: hellos, messages of the rounds, notes
 * about whom a party waits for, aborts. The first failure ends the operation (docs/security/protocol.md §1).
 */
import { equalBytes } from '../../../core/bytes.js';
import { asMpcError, invariant, MpcError, type PartyName } from '../../../core/errors.js';
import {
  abortFrame,
  abortReceived,
  brokeProtocol,
  isLeaving,
  notHeardFrom,
  peerLeft,
  viewsDiffer,
} from './blame.js';
import {
  type AbortFrame,
  encodeFrame,
  type HelloFrame,
  MAX_PARTIES,
  type OperationFrame,
  PROTOCOL_VERSION,
  type RoundFrame,
  type SentFrame,
  type WaitingFrame,
} from './frames.js';
import {
  checkAgreement,
  chooseSharing,
  helloDigest,
  highestEpochs,
  OtherProtocolError,
  sessionId,
} from './hello.js';
import type { Network } from './network.js';
import { PendingReceives } from './pending-receives.js';
import { RoundMessages } from './round-messages.js';
import { type AnyRound, type HeldSharing, ofPeer, type PeerMap, peerMap } from './run.js';

/** Called when a frame is dropped that no honest peer sends. */
export type Notice = (from: PartyName, what: string) => void;

export interface ChannelOptions {
  /** Participants in the order of their names, this party included. */
  readonly parties: readonly PartyName[];
  readonly hello: HelloFrame;
  readonly rounds: readonly AnyRound[];
  readonly tagBytes?: number | undefined;
}

type Sender = Omit<Network, 'subscribe'>;

interface Received<F> {
  readonly frame: F;
  readonly bytes: Uint8Array;
}

/** The values that are derived from all hellos together. */
export interface Agreement {
  readonly sid: Uint8Array;
  readonly sharing: HeldSharing | undefined;
  /** The highest epoch that each participant lists. */
  readonly epochs: PeerMap<number>;
  /** This party's hello echo. Every peer must send the same. */
  readonly echo: Uint8Array;
}

/** The state of one peer, except for its hello. */
interface Peer {
  helloEcho?: Uint8Array;
  /** Whether the peer's hello echo equals this party's. */
  agrees?: boolean;
  /** The peer's message of the first round, if it arrived before all hellos. */
  early?: Received<RoundFrame>;
  /** The peer's latest note about the parties that it waits for. */
  waiting?: WaitingFrame;
  /** The reason why the peer will send nothing more, if it is lost. */
  loss?: MpcError;
}

/** All channels share this error, because making one with its stack takes as long as a round. */
const ENDED = new MpcError('BUG', 'a session was used after its end');

export class Channel {
  readonly operation: string;
  readonly self: PartyName;
  readonly parties: readonly PartyName[];
  readonly peers: readonly PartyName[];
  /** This party's encoded hello. */
  readonly hello: Uint8Array;
  /**
   * The parties whose hello was already answered with an abort, because they do not take part, or no longer
   * do.
   */
  readonly answered = new Set<PartyName>();
  readonly #network: Sender;
  readonly #notice: Notice;
  readonly #ownHello: HelloFrame;
  readonly #slots: RoundMessages;
  readonly #waits = new PendingReceives();
  readonly #states: PeerMap<Peer>;
  /** The hellos received so far, and this party's own. */
  readonly #hellos = new Map<PartyName, Received<HelloFrame>>();
  /** The first abort of each peer. */
  readonly #aborts = new Map<PartyName, AbortFrame>();
  readonly #controller = new AbortController();
  #agreement: Agreement | undefined;
  #failure: MpcError | undefined;

  constructor(network: Sender, notice: Notice, options: ChannelOptions) {
    checkParties(network, options.parties);
    this.operation = options.hello.operation;
    this.self = network.self;
    this.parties = options.parties;
    this.peers = options.parties.filter((party) => party !== network.self);
    this.#network = network;
    this.#notice = notice;
    this.#ownHello = options.hello;
    this.#slots = new RoundMessages(options.rounds, options.tagBytes);
    this.#states = peerMap(this.peers, () => ({}));
    this.hello = encodeFrame(options.hello);
    this.#hellos.set(this.self, { frame: options.hello, bytes: this.hello });
  }

  /** Aborted, with the failure as its reason, when the channel fails. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** The name of the round that this party is in. */
  get place(): string {
    return this.#slots.currentPlace;
  }

  /** Whether the latest note of some peer says that it computes. That is only the peer's claim. */
  get isPeerAtWork(): boolean {
    return [...this.#states.values()].some(({ waiting, loss }) => !loss && waiting?.peers.length === 0);
  }

  // --- Sending

  /**
   * Sends `frame` to `peers`. The loss of a peer is an error only if this party still needs a message from
   * it.
   */
  send(peers: readonly PartyName[], frame: SentFrame): void {
    this.throwIfFailed();
    this.#post(peers, encodeFrame(frame));
  }

  /** Notifies every peer of the parties that this party waits for. */
  announceWaiting(): void {
    const pending = this.#waits.pending;
    const [place = this.#slots.currentPlace] = pending.values();
    const peers = [...pending.keys()];
    this.#post(this.peers, encodeFrame({ kind: 'waiting', operation: this.operation, place, peers }));
  }

  /** Notifies every peer that this party has ended the operation because of `error`. */
  sendAbort(error: MpcError): void {
    this.#post(this.peers, encodeFrame(abortFrame(this.operation, error)));
  }

  #post(peers: readonly PartyName[], bytes: Uint8Array): void {
    for (const peer of peers)
      this.#network.send(peer, bytes).catch((cause: unknown) => {
        const error = asMpcError(cause);
        if (error.code === 'PEER_LEFT') this.lost(peer, error);
        else this.fail(error);
      });
  }

  // --- Waiting

  /** Sends this party's hello, and resolves when all hellos have arrived and agree. */
  async open(): Promise<Agreement> {
    this.throwIfFailed();
    this.#post(this.peers, this.hello);
    await this.#until('the hello', this.peers, (peer) => this.#hellos.get(peer));
    const agreement = this.#agreement;
    invariant(agreement, 'all hellos have arrived but were not evaluated');
    this.throwIfFailed();
    return agreement;
  }

  /** Resolves when the hello echoes of all peers equal this party's. No round completes before that. */
  async agreed(): Promise<void> {
    if (this.peers.every((peer) => this.#state(peer).agrees)) return;
    await this.#until('the hello echo', this.peers, (peer) => this.#state(peer).agrees);
  }

  /** Makes `round` the current one. Its messages may be sent from now on. */
  enter(round: AnyRound): void {
    this.throwIfFailed();
    this.#slots.enter(round);
  }

  /**
   * Waits for the messages of `from` in the current round. Calls `read` for each as it arrives, once the
   * hello echo of its sender is known to agree, and returns the results.
   */
  async messages<T>(
    from: readonly PartyName[],
    read: (peer: PartyName, frame: RoundFrame) => T,
  ): Promise<PeerMap<T>> {
    const values = await this.#until(this.place, from, (peer) => {
      const frame = this.#slots.message(peer);
      return frame && read(peer, frame);
    });
    await this.agreed();
    return values;
  }

  #until<T>(
    place: string,
    peers: readonly PartyName[],
    ready: (peer: PartyName) => T | undefined,
  ): Promise<PeerMap<T>> {
    if (this.#failure) return Promise.reject(this.#failure);
    const values = this.#waits.until(place, peers, ready);
    this.#attend(() => {});
    return values;
  }

  // --- Receiving

  /** Whether `from` takes part. A peer that has restarted does not. */
  hears(from: PartyName): boolean {
    const state = this.#states.get(from);
    return state !== undefined && state.loss === undefined;
  }

  /** Processes a frame of `from`, for which {@link hears} must be true. */
  receive(from: PartyName, frame: OperationFrame, bytes: Uint8Array): void {
    this.#attend(() => this.#accept(from, frame, bytes));
  }

  /** Records that `peer` will send nothing more. */
  lost(peer: PartyName, loss: MpcError): void {
    this.#attend(() => {
      this.#state(peer).loss ??= loss;
    });
  }

  /**
   * Runs `event`, then updates everything that may depend on it. If any of that throws, the channel fails.
   */
  #attend(event: () => void): void {
    if (this.#failure) return;
    try {
      event();
      this.#judgeAborts();
      this.#waits.poll();
      this.#judgeLosses();
    } catch (error) {
      this.fail(asMpcError(error));
    }
  }

  #accept(from: PartyName, frame: OperationFrame, bytes: Uint8Array): void {
    const peer = this.#state(from);
    if (frame.kind === 'waiting') {
      peer.waiting = frame;
      return;
    }
    delete peer.waiting;
    if (frame.kind === 'foreign hello' || (frame.kind === 'hello' && frame.version !== PROTOCOL_VERSION))
      throw new OtherProtocolError(from, frame.version);
    if (frame.kind === 'hello') this.#acceptHello(from, frame, bytes);
    else if (frame.kind === 'hello echo') this.#acceptHelloEcho(from, frame.digest);
    else if (frame.kind === 'round') this.#acceptMessage(from, frame, bytes);
    else if (!this.#aborts.has(from)) this.#aborts.set(from, frame);
  }

  #acceptHello(from: PartyName, frame: HelloFrame, bytes: Uint8Array): void {
    const earlier = this.#hellos.get(from);
    if (earlier && equalBytes(earlier.bytes, bytes)) return;
    if (earlier) throw brokeProtocol([from], 'two different hellos');
    this.#hellos.set(from, { frame, bytes });
    checkAgreement(this.#ownHello, from, frame);
    if (this.#hellos.size === this.parties.length) this.#agree();
  }

  /** Evaluates the hellos when all have arrived, and processes the frames that arrived before that. */
  #agree(): void {
    const hellos = peerMap(this.parties, (party) => ofPeer(this.#hellos, party));
    const frames = peerMap(this.parties, (party) => ofPeer(hellos, party).frame);
    const sharing = chooseSharing(frames);
    const sid = sessionId(frames, this.#ownHello, sharing);
    const bytes = Array.from(hellos.values(), (hello) => hello.bytes);
    this.#agreement = { sid, sharing, epochs: highestEpochs(frames), echo: helloDigest(sid, bytes) };
    for (const peer of this.peers) this.#compareHelloEcho(peer);
  }

  #acceptHelloEcho(from: PartyName, digest: Uint8Array): void {
    const peer = this.#state(from);
    if (!this.#hellos.has(from)) throw brokeProtocol([from], 'a hello echo before its hello');
    if (peer.helloEcho && equalBytes(peer.helloEcho, digest)) return;
    if (peer.helloEcho) throw brokeProtocol([from], 'two different hello echoes');
    peer.helloEcho = digest;
    this.#compareHelloEcho(from);
  }

  #compareHelloEcho(from: PartyName): void {
    const peer = this.#state(from);
    if (!this.#agreement || !peer.helloEcho) return;
    if (!equalBytes(peer.helloEcho, this.#agreement.echo)) throw viewsDiffer(this.self, [from], 'the hellos');
    peer.agrees = true;
    if (peer.early) this.#put(from, peer.early.frame, peer.early.bytes);
    delete peer.early;
  }

  #acceptMessage(from: PartyName, frame: RoundFrame, bytes: Uint8Array): void {
    const peer = this.#state(from);
    if (frame.echo && this.#slots.isOfFirstRound(frame)) this.#acceptHelloEcho(from, frame.echo);
    if (!peer.helloEcho) throw brokeProtocol([from], 'a message before its hello echo');
    if (peer.agrees) this.#put(from, frame, bytes);
    else if (!peer.early) peer.early = { frame, bytes };
    else if (!equalBytes(peer.early.bytes, bytes))
      throw brokeProtocol([from], "more than one message before it had this party's hello echo");
  }

  #put(from: PartyName, frame: RoundFrame, bytes: Uint8Array): void {
    invariant(this.#agreement, 'a message is processed before the session has an identifier');
    if (equalBytes(frame.sid, this.#agreement.sid)) this.#slots.put(from, frame, bytes);
    else this.#notice(from, `a message for ${this.operation}, which has no session of that identifier`);
  }

  // --- Failing

  /** Ends the operation with `error`, unless it has failed before. Returns the first failure. */
  fail(error: MpcError): MpcError {
    if (this.#failure) return this.#failure;
    this.#failure = error;
    this.#controller.abort(error);
    this.#waits.reject(error);
    return error;
  }

  /** Fails everything that still waits in an operation that is over. */
  end(): void {
    this.fail(ENDED);
  }

  throwIfFailed(): void {
    if (this.#failure) throw this.#failure;
  }

  /**
   * Fails because the caller cancelled the operation. A time-out error names the peers that did not answer.
   */
  giveUp(reason: MpcError): void {
    const [aborted] = this.#aborts;
    if (reason.code !== 'TIMEOUT') this.fail(reason);
    else this.fail(aborted ? this.#abortError(...aborted) : this.#timeOut(reason));
  }

  #timeOut(reason: MpcError): MpcError {
    const notes = new Map<PartyName, WaitingFrame>();
    for (const [peer, { waiting }] of this.#states) if (waiting) notes.set(peer, waiting);
    return notHeardFrom(reason, this.#waits.pending, this.#slots.currentPlace, notes, this.parties);
  }

  /**
   * An abort ends the operation, with one exception. After an abort for a disagreement, this party waits for
   * further hellos, because they may show it the same disagreement. The exception does not apply to a sender
   * that aborts without a hello of its own. That sender has compared no hellos: it refuses the operation, and
   * that is final.
   */
  #judgeAborts(): void {
    for (const [sender, abort] of this.#aborts) {
      const maySee = this.#hellos.has(sender) && this.#hellosMayCome();
      if (abort.code !== 'DISAGREEMENT' || !maySee) throw this.#abortError(sender, abort);
    }
  }

  #hellosMayCome(): boolean {
    const done = (peer: PartyName) => this.#hellos.has(peer) || this.#aborts.has(peer);
    return this.peers.some((peer) => !done(peer) && !this.#state(peer).loss);
  }

  #abortError(sender: PartyName, abort: AbortFrame): MpcError {
    const pending = this.#waits.pending;
    for (const name of isLeaving(abort) ? abort.culprits : []) {
      const loss = this.#states.get(name)?.loss;
      if (loss) return peerLeft(name, pending.get(name) ?? this.#slots.currentPlace, loss);
    }
    return abortReceived(sender, abort, this.parties, [...pending.keys()]);
  }

  /**
   * The loss of a peer is an error only if this party still needs something from it: the peer may have
   * finished. No peer finishes before this party has all hellos. One that has aborted is expected to leave.
   */
  #judgeLosses(): void {
    const pending = this.#waits.pending;
    for (const [peer, { loss }] of this.#states) {
      const place = pending.get(peer) ?? (this.#agreement ? undefined : 'the hello echo');
      if (loss && place !== undefined && !this.#aborts.has(peer)) throw peerLeft(peer, place, loss);
    }
  }

  #state(peer: PartyName): Peer {
    return ofPeer(this.#states, peer);
  }
}

function checkParties(network: Sender, parties: readonly PartyName[]): void {
  invariant(parties.length >= 2 && parties.length <= MAX_PARTIES, 'too few or too many participants');
  invariant(parties.includes(network.self), `${network.self} is not among the participants`);
  const isKnown = parties.every((party) => network.parties.includes(party));
  invariant(
    isKnown && new Set(parties).size === parties.length,
    'the participants are not parties of the cluster',
  );
}
