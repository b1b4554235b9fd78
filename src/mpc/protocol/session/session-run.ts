/** Implements {@link Run} on top of the session's channel. */

import type { z } from 'zod';
import { equalBytes } from '../../../core/bytes.js';
import { decodeAs, encodeAs, UndecodableError } from '../../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import { printable } from '../../../core/untrusted.js';
import { brokeProtocol, notGenuine, viewsDiffer } from './blame.js';
import type { Agreement, Channel } from './channel.js';
import type { RoundFrame } from './frames.js';
import { echoRound, placeOf } from './round-messages.js';
import {
  type AnyRound,
  type Cipher,
  type Compute,
  type HeldSharing,
  type Job,
  type MessageOf,
  ofPeer,
  type PeerMap,
  type Progress,
  peerMap,
  peerMapAsync,
  type Round,
  type Run,
  toEach,
} from './run.js';

/** The encoded parts of one message. */
interface Parts {
  readonly broadcast: Uint8Array | null;
  readonly direct: Uint8Array | null;
}

/** The echo of a broadcast, which rides on the messages of the next round. */
interface Riding {
  readonly place: string;
  readonly echo: Uint8Array;
}

export interface RunOptions {
  readonly channel: Channel;
  readonly agreement: Agreement;
  readonly random: Run['random'];
  readonly compute: Compute;
  readonly progress: Progress;
}

export class SessionRun implements Run {
  readonly self: PartyName;
  readonly parties: readonly PartyName[];
  readonly peers: readonly PartyName[];
  readonly sid: Uint8Array;
  readonly hellos: Uint8Array;
  readonly sharing: HeldSharing | undefined;
  readonly epochs: PeerMap<number>;
  readonly signal: AbortSignal;
  readonly random: Run['random'];
  readonly progress: Progress;
  readonly #channel: Channel;
  readonly #compute: Compute;
  /** This party's echo of every completed broadcast round. */
  readonly #echoes = new Map<string, Uint8Array>();
  /** The callbacks of {@link onArrival} for each round, in the order of registration. */
  readonly #onArrival = new Map<string, ((peer: PartyName, message: unknown) => void)[]>();
  /** The results of all callbacks that have started. */
  readonly #begun: Promise<unknown>[] = [];
  /** This party's hello echo, until it has been sent. */
  #helloEcho: Uint8Array | null;
  #riding: Riding | undefined;
  #cipher: Cipher | undefined;
  #exchanging = false;
  #describe = (failure: MpcError): MpcError => failure;

  constructor({ channel, agreement, random, compute, progress }: RunOptions) {
    this.self = channel.self;
    this.parties = channel.parties;
    this.peers = channel.peers;
    this.sid = agreement.sid;
    this.hellos = agreement.echo;
    this.sharing = agreement.sharing;
    this.epochs = agreement.epochs;
    this.#helloEcho = agreement.echo;
    this.signal = channel.signal;
    this.random = random;
    this.progress = progress;
    this.#channel = channel;
    this.#compute = compute;
  }

  broadcast<B>(round: Round<B, never>, message: B): Promise<PeerMap<B>> {
    return kept(() => {
      const broadcast = encodePart(round, round.broadcast, message);
      return this.#round(round, toEach(this.peers, { broadcast, direct: null }), this.peers, (peer, parts) =>
        decodePart(peer, round, round.broadcast, parts.broadcast),
      );
    });
  }

  exchange<D>(
    round: Round<never, D>,
    messages: PeerMap<D>,
    from: readonly PartyName[] = this.peers,
  ): Promise<PeerMap<D>> {
    return kept(() => {
      const sent = peerMap(messages.keys(), (peer) => ({
        broadcast: null,
        direct: encodePart(round, round.direct, ofPeer(messages, peer)),
      }));
      return this.#round(round, sent, from, (peer, parts) =>
        decodePart(peer, round, round.direct, parts.direct),
      );
    });
  }

  broadcastAndExchange<B, D>(
    round: Round<B, D>,
    message: B,
    direct: PeerMap<D>,
  ): Promise<PeerMap<{ readonly broadcast: B; readonly direct: D }>> {
    return kept(() => {
      const broadcast = encodePart(round, round.broadcast, message);
      const sent = peerMap(this.peers, (peer) => ({
        broadcast,
        direct: encodePart(round, round.direct, ofPeer(direct, peer)),
      }));
      return this.#round(round, sent, this.peers, (peer, parts) => ({
        broadcast: decodePart(peer, round, round.broadcast, parts.broadcast),
        direct: decodePart(peer, round, round.direct, parts.direct),
      }));
    });
  }

  onArrival<R extends AnyRound, T>(
    round: R,
    work: (peer: PartyName, message: MessageOf<R>) => T | Promise<T>,
  ): (peer: PartyName) => Promise<T> {
    const results = new Map<PartyName, Promise<T>>();
    const begin = (peer: PartyName, message: unknown) => {
      const result = kept(async () => work(peer, message as MessageOf<R>));
      results.set(peer, result);
      this.#begun.push(result);
    };
    const place = placeOf(round);
    this.#onArrival.set(place, [...(this.#onArrival.get(place) ?? []), begin]);
    return (peer) => ofPeer(results, peer);
  }

  encrypt(cipher: Cipher): void {
    this.#cipher = cipher;
  }

  echo(round: AnyRound): Uint8Array {
    const echo = this.#echoes.get(placeOf(round));
    invariant(echo, `the broadcast of ${placeOf(round)} has not finished`);
    return echo;
  }

  compare(what: string, own: Uint8Array, theirs: (peer: PartyName) => Uint8Array): void {
    const others = this.peers.filter((peer) => !equalBytes(theirs(peer), own));
    if (others.length > 0) throw viewsDiffer(this.self, others, what);
  }

  confirm(round: Round<never, Uint8Array>, digest: Uint8Array): Promise<void> {
    return kept(async () => {
      const digests = await this.exchange(round, toEach(this.peers, digest));
      this.compare(placeOf(round), digest, (peer) => ofPeer(digests, peer));
    });
  }

  check(name: string, verify: (peer: PartyName) => boolean | Promise<boolean>): Promise<void> {
    return kept(async () => {
      this.#channel.throwIfFailed();
      const holds = await peerMapAsync(this.peers, async (peer) => verify(peer));
      const culprits = this.peers.filter((peer) => !ofPeer(holds, peer));
      if (culprits.length > 0) throw brokeProtocol(culprits, `the check of ${name} fails`);
    });
  }

  fail(reason: string): never {
    const quorum = this.parties.join(', ');
    throw new MpcError('EQUIVOCATION', `${reason}: someone among ${quorum} cheated, nobody can be named`);
  }

  onFailure(describe: (failure: MpcError) => MpcError): void {
    this.#describe = describe;
  }

  /** Returns the error that the session's caller gets instead of `failure`. */
  describe(failure: MpcError): MpcError {
    return this.#describe(failure);
  }

  compute<I, O>(
    job: Job<I, O>,
    input: I,
    { toTheEnd = false }: { readonly toTheEnd?: boolean } = {},
  ): Promise<O> {
    return kept(() => {
      this.#channel.throwIfFailed();
      return this.#compute(job, input, toTheEnd ? {} : { signal: this.signal });
    });
  }

  /** Resolves when the session may end. Throws `BUG` when an echo had no round to ride on. */
  async finished(): Promise<void> {
    invariant(!this.#riding, `the echo of ${this.#riding?.place} was never compared`);
    this.#sendHelloEcho(this.peers);
    await this.#channel.agreed();
  }

  /**
   * Resolves when all callbacks of {@link onArrival} have finished. A failed session waits for them, because
   * jobs that run to the end may still have consequences, such as invalidating a pairwise setup.
   */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#begun);
  }

  /** Sends the parts in `sent`, and returns the decoded messages of `from`, after the echoes that are due. */
  async #round<T>(
    round: AnyRound,
    sent: PeerMap<Parts>,
    from: readonly PartyName[],
    decode: (peer: PartyName, parts: Parts) => T,
  ): Promise<PeerMap<T>> {
    const unknown = [...sent.keys(), ...from].filter((party) => !this.peers.includes(party));
    invariant(unknown.length === 0, `not participants of this session: ${unknown.join(', ')}`);
    // Rounds must not overlap. Otherwise this party could get two rounds ahead of a peer, which would then
    // blame this party.
    invariant(!this.#exchanging, `${placeOf(round)} starts before the last round has ended`);
    const riding = this.#riding;
    const isAmongAll = sent.size === this.peers.length && from.length === this.peers.length;
    invariant(!riding || isAmongAll, `an echo cannot ride on ${placeOf(round)}, which leaves out a peer`);
    this.#exchanging = true;
    let received: PeerMap<{ readonly frame: RoundFrame; readonly message: T }>;
    try {
      this.#send(round, sent);
      received = await this.#channel.messages(from, (peer, sealed) => {
        const frame = this.#opened(peer, round, sealed);
        const message = decode(peer, frame);
        // With another view, the message of an honest peer could fail its checks.
        if (!riding || equalBytes(present(frame.echo), riding.echo)) this.#arrived(round, peer, message);
        return { frame, message };
      });
    } finally {
      this.#exchanging = false;
    }
    const frameOf = (peer: PartyName): RoundFrame => ofPeer(received, peer).frame;
    if (riding) this.compare(riding.place, riding.echo, (peer) => present(frameOf(peer).echo));
    this.#riding = undefined;
    if (round.echo !== 'none') await this.#echo(round, sent, frameOf);
    return peerMap(from, (peer) => ofPeer(received, peer).message);
  }

  /** Starts the {@link onArrival} callbacks for a message. */
  #arrived(round: AnyRound, peer: PartyName, message: unknown): void {
    for (const begin of this.#onArrival.get(placeOf(round)) ?? []) begin(peer, message);
  }

  /** Enters `round`, and sends its messages with the echo that rides on them. */
  #send(round: AnyRound, sent: PeerMap<Parts>): void {
    const { step, name } = round;
    const { sid } = this;
    const { operation } = this.#channel;
    const echo = this.#helloEcho ?? this.#riding?.echo ?? null;
    this.#channel.enter(round);
    for (const [peer, { broadcast, direct }] of sent) {
      const size = (broadcast?.length ?? 0) + (direct?.length ?? 0);
      invariant(size <= round.maxBytes, `a message of ${placeOf(round)} is longer than its limit`);
      const frame = { kind: 'round', operation, sid, step, round: name, echo, broadcast, direct } as const;
      this.#channel.send([peer], this.#sealed(peer, round, frame));
    }
    this.#sendHelloEcho(this.peers.filter((peer) => !sent.has(peer)));
  }

  #sealed(peer: PartyName, round: AnyRound, frame: RoundFrame): RoundFrame {
    const cipher = this.#cipher;
    return cipher ? mapParts(round, frame, (...part) => cipher.seal(peer, ...part)) : frame;
  }

  /** Names nobody if that fails, because whoever carries a message can change it. */
  #opened(peer: PartyName, round: AnyRound, frame: RoundFrame): RoundFrame {
    const cipher = this.#cipher;
    if (!cipher) return frame;
    const reason = `a message of ${placeOf(round)} from ${peer} does not decrypt`;
    return mapParts(round, frame, (...part) => cipher.open(peer, ...part) ?? notGenuine(reason));
  }

  /** Sends the hello echo in a frame of its own to `peers`, unless the first round is past. */
  #sendHelloEcho(peers: readonly PartyName[]): void {
    const digest = this.#helloEcho;
    this.#helloEcho = null;
    if (digest && peers.length > 0)
      this.#channel.send(peers, { kind: 'hello echo', operation: this.#channel.operation, digest });
  }

  /** Hashes all broadcast parts. If the round's echo is `own`, compares the hash with every peer's. */
  async #echo(round: AnyRound, sent: PeerMap<Parts>, received: (peer: PartyName) => Parts): Promise<void> {
    const [own] = sent.values();
    const parts = this.parties.map((party) =>
      present((party === this.self ? own! : received(party)).broadcast),
    );
    const place = placeOf(round);
    const echo = hash('echo', [this.sid, round.step, round.name, parts]);
    this.#echoes.set(place, echo);
    if (round.echo === 'rides') {
      this.#riding = { place, echo };
      return;
    }
    const echoes = await this.exchange(echoRound(round), toEach(this.peers, echo));
    this.compare(place, echo, (peer) => ofPeer(echoes, peer));
  }
}

/**
 * Runs `work` such that its failure never becomes an unhandled rejection. Callers that do not await the
 * promise learn of the failure at their next use of the session.
 */
function kept<T>(work: () => Promise<T>): Promise<T> {
  const promise = (async () => work())();
  promise.catch(() => {});
  return promise;
}

/** Transforms the parts of a message, each with its own label, and with the echo that rides on them. */
function mapParts(
  round: AnyRound,
  frame: RoundFrame,
  transform: (label: string, associated: Uint8Array, part: Uint8Array) => Uint8Array,
): RoundFrame {
  const mapped = (name: keyof Parts): Uint8Array | null =>
    frame[name] && transform(`${placeOf(round)} ${name}`, frame.echo ?? new Uint8Array(), frame[name]);
  return { ...frame, broadcast: mapped('broadcast'), direct: mapped('direct') };
}

const present = (part: Uint8Array | null): Uint8Array => {
  invariant(part, 'a message was accepted without its part');
  return part;
};

function encodePart<T>(round: AnyRound, schema: z.ZodType<T> | undefined, value: T): Uint8Array {
  invariant(schema, `${placeOf(round)} has no such part`);
  return encodeAs(schema, value);
}

function decodePart<T>(
  peer: PartyName,
  round: AnyRound,
  schema: z.ZodType<T> | undefined,
  part: Uint8Array | null,
): T {
  invariant(schema, `${placeOf(round)} has no such part`);
  try {
    return decodeAs(schema, present(part), round.maxBytes);
  } catch (error) {
    if (!(error instanceof UndecodableError)) throw error;
    throw brokeProtocol(
      [peer],
      `an undecodable message of ${placeOf(round)} (${printable(error.message, 100)})`,
    );
  }
}
