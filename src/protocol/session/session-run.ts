/** Implements {@link Run} on top of the session's channel. */

import type { z } from 'zod';
import { equalBytes } from '../../core/bytes.js';
import { decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { printable } from '../../core/untrusted.js';
import { brokeProtocol, viewsDiffer } from './blame.js';
import type { Channel } from './channel.js';
import type { RoundFrame } from './frames.js';
import { echoRound, placeOf } from './round-messages.js';
import {
  type AnyRound,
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

export interface RunOptions {
  readonly channel: Channel;
  readonly sid: Uint8Array;
  readonly sharing: HeldSharing | undefined;
  readonly epochs: PeerMap<number>;
  readonly random: Run['random'];
  readonly compute: Compute;
  readonly progress: Progress;
}

export class SessionRun implements Run {
  readonly self: PartyName;
  readonly parties: readonly PartyName[];
  readonly peers: readonly PartyName[];
  readonly sid: Uint8Array;
  readonly sharing: HeldSharing | undefined;
  readonly epochs: PeerMap<number>;
  readonly signal: AbortSignal;
  readonly random: Run['random'];
  readonly progress: Progress;
  readonly #channel: Channel;
  readonly #compute: Compute;
  /** This party's echo of every completed broadcast round. */
  readonly #echoes = new Map<string, Uint8Array>();
  /** Rounds whose echo `rides` and has not been compared yet. */
  readonly #unchecked = new Set<string>();
  /** The callbacks of {@link onArrival} for each round, in the order of registration. */
  readonly #onArrival = new Map<string, ((peer: PartyName, message: unknown) => void)[]>();
  /** The results of all callbacks that have started. */
  readonly #begun: Promise<unknown>[] = [];
  #exchanging = false;
  #describe = (failure: MpcError): MpcError => failure;

  constructor({ channel, sid, sharing, epochs, random, compute, progress }: RunOptions) {
    this.self = channel.self;
    this.parties = channel.parties;
    this.peers = channel.peers;
    this.sid = sid;
    this.sharing = sharing;
    this.epochs = epochs;
    this.signal = channel.signal;
    this.random = random;
    this.progress = progress;
    this.#channel = channel;
    this.#compute = compute;
  }

  broadcast<B>(round: Round<B, never>, message: B): Promise<PeerMap<B>> {
    return kept(async () => {
      const broadcast = encodePart(round, round.broadcast, message);
      const sent = toEach(this.peers, { broadcast, direct: null });
      const received = await this.#exchange(round, sent, this.peers, (peer, parts) => ({
        bytes: present(parts.broadcast),
        value: this.#arrived(round, peer, decodePart(peer, round, round.broadcast, parts.broadcast)),
      }));
      await this.#echo(round, broadcast, received);
      return peerMap(this.peers, (peer) => ofPeer(received, peer).value);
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
      return this.#exchange(round, sent, from, (peer, parts) =>
        this.#arrived(round, peer, decodePart(peer, round, round.direct, parts.direct)),
      );
    });
  }

  broadcastAndExchange<B, D>(
    round: Round<B, D>,
    message: B,
    direct: PeerMap<D>,
  ): Promise<PeerMap<{ readonly broadcast: B; readonly direct: D }>> {
    return kept(async () => {
      const broadcast = encodePart(round, round.broadcast, message);
      const sent = peerMap(this.peers, (peer) => ({
        broadcast,
        direct: encodePart(round, round.direct, ofPeer(direct, peer)),
      }));
      const received = await this.#exchange(round, sent, this.peers, (peer, parts) => ({
        bytes: present(parts.broadcast),
        value: this.#arrived(round, peer, {
          broadcast: decodePart(peer, round, round.broadcast, parts.broadcast),
          direct: decodePart(peer, round, round.direct, parts.direct),
        }),
      }));
      await this.#echo(round, broadcast, received);
      return peerMap(this.peers, (peer) => ofPeer(received, peer).value);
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

  echo(round: AnyRound): Uint8Array {
    const echo = this.#echoes.get(placeOf(round));
    invariant(echo, `the broadcast of ${placeOf(round)} has not finished`);
    return echo;
  }

  checkEcho(round: AnyRound, echoOf: (peer: PartyName) => Uint8Array): void {
    this.compare(placeOf(round), this.echo(round), echoOf);
    this.#unchecked.delete(placeOf(round));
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

  /** Resolves when the session may end. Throws `BUG` when the protocol never compared an echo that rides. */
  async finished(): Promise<void> {
    const [round] = this.#unchecked;
    invariant(round === undefined, `the echo of ${round} was never compared`);
    await this.#channel.agreed();
  }

  /**
   * Resolves when all callbacks of {@link onArrival} have finished. A failed session waits for them, because
   * jobs that run to the end may still have consequences, such as invalidating a pairwise setup.
   */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#begun);
  }

  /** Sends the parts in `sent` and reads those of `from`, after all hello echoes have been compared. */
  async #exchange<T>(
    round: AnyRound,
    sent: PeerMap<Parts>,
    from: readonly PartyName[],
    read: (peer: PartyName, frame: RoundFrame) => T,
  ): Promise<PeerMap<T>> {
    const unknown = [...sent.keys(), ...from].filter((party) => !this.peers.includes(party));
    invariant(unknown.length === 0, `not participants of this session: ${unknown.join(', ')}`);
    // Rounds must not overlap. Otherwise this party could get two rounds ahead of a peer, which would then
    // blame this party.
    invariant(!this.#exchanging, `${placeOf(round)} starts before the last round has ended`);
    this.#exchanging = true;
    try {
      this.#channel.enter(round);
      for (const [peer, parts] of sent) this.#send(round, peer, parts);
      return await this.#channel.messages(round, from, read);
    } finally {
      this.#exchanging = false;
    }
  }

  /** Starts the {@link onArrival} callbacks for a message, and returns the message. */
  #arrived<M>(round: AnyRound, peer: PartyName, message: M): M {
    for (const begin of this.#onArrival.get(placeOf(round)) ?? []) begin(peer, message);
    return message;
  }

  #send(round: AnyRound, to: PartyName, parts: Parts): void {
    const { step, name } = round;
    const { operation } = this.#channel;
    const size = (parts.broadcast?.length ?? 0) + (parts.direct?.length ?? 0);
    invariant(size <= round.maxBytes, `a message of ${placeOf(round)} is longer than its limit`);
    this.#channel.send([to], { kind: 'round', operation, sid: this.sid, step, round: name, ...parts });
  }

  /** Hashes all broadcast parts. If the round's echo is `own`, compares the hash with every peer's. */
  async #echo(
    round: AnyRound,
    own: Uint8Array,
    received: PeerMap<{ readonly bytes: Uint8Array }>,
  ): Promise<void> {
    const parts = this.parties.map((party) => (party === this.self ? own : ofPeer(received, party).bytes));
    const echo = hash('echo', [this.sid, round.step, round.name, parts]);
    this.#echoes.set(placeOf(round), echo);
    if (round.echo === 'rides') this.#unchecked.add(placeOf(round));
    if (round.echo !== 'own') return;
    const echoes = await this.exchange(echoRound(round), toEach(this.peers, echo));
    this.compare(placeOf(round), echo, (peer) => ofPeer(echoes, peer));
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
