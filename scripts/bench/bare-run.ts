/**
 * A {@link Run} without a session, to show what sessions and encoding cost. Its parties hand each other their
 * messages as values. It has no hello and no echo, and validates no message, so it is only for measuring.
 */
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import {
  type AnyRound,
  type Compute,
  DIGEST_BYTES,
  type Job,
  type MessageOf,
  ofPeer,
  type PeerMap,
  peerMap,
  peerMapAsync,
  type Round,
  type Run,
  toEach,
} from '#src/mpc/protocol/session/run.js';

/** The place of one message. Either its sender or its receiver may come first. */
interface Slot {
  readonly message: Promise<unknown>;
  readonly put: (message: unknown) => void;
}

/** The state that the parties of a run have in common. */
class Exchange {
  readonly sid = randomBytes(DIGEST_BYTES);
  readonly #slots = new Map<string, Slot>();

  slot({ step, name }: AnyRound, from: PartyName, to: PartyName): Slot {
    const key = `${step}/${name} ${from} ${to}`;
    if (!this.#slots.has(key)) {
      let put!: Slot['put'];
      const message = new Promise((resolve) => {
        put = resolve;
      });
      this.#slots.set(key, { message, put });
    }
    return this.#slots.get(key)!;
  }
}

const NEVER = new AbortController().signal;

class BareRun implements Run {
  readonly self: PartyName;
  readonly parties: readonly PartyName[];
  readonly peers: readonly PartyName[];
  readonly sid: Uint8Array;
  readonly epochs: PeerMap<number>;
  readonly hellos = new Uint8Array(DIGEST_BYTES);
  readonly signal = NEVER;
  readonly random = randomBytes;
  readonly #exchange: Exchange;
  readonly #compute: Compute;

  constructor(self: PartyName, parties: readonly PartyName[], exchange: Exchange, compute: Compute) {
    this.self = self;
    this.parties = parties;
    this.peers = parties.filter((party) => party !== self);
    this.sid = exchange.sid;
    this.epochs = toEach(parties, 0);
    this.#exchange = exchange;
    this.#compute = compute;
  }

  broadcast<B>(round: Round<B, never>, message: B): Promise<PeerMap<B>> {
    return this.#swap(round, toEach(this.peers, message));
  }

  exchange<D>(
    round: Round<never, D>,
    messages: PeerMap<D>,
    from?: readonly PartyName[],
  ): Promise<PeerMap<D>> {
    return this.#swap(round, messages, from);
  }

  broadcastAndExchange<B, D>(
    round: Round<B, D>,
    broadcast: B,
    direct: PeerMap<D>,
  ): Promise<PeerMap<{ readonly broadcast: B; readonly direct: D }>> {
    return this.#swap(
      round,
      peerMap(this.peers, (peer) => ({ broadcast, direct: ofPeer(direct, peer) })),
    );
  }

  /** The work starts only when its result is asked for. In one thread, that takes the same CPU time. */
  onArrival<R extends AnyRound, T>(
    round: R,
    work: (peer: PartyName, message: MessageOf<R>) => T | Promise<T>,
  ): (peer: PartyName) => Promise<T> {
    const results = new Map<PartyName, Promise<T>>();
    return (peer) => {
      if (!results.has(peer)) {
        const { message } = this.#exchange.slot(round, peer, this.self);
        results.set(
          peer,
          message.then((value) => work(peer, value as MessageOf<R>)),
        );
      }
      return ofPeer(results, peer);
    };
  }

  /** Nobody can equivocate here, so any value will do that all parties share. */
  echo(): Uint8Array {
    return this.sid;
  }

  compare(): void {}

  /** No message leaves this thread. */
  encrypt(): void {}

  async confirm(round: Round<never, Uint8Array>, digest: Uint8Array): Promise<void> {
    await this.#swap(round, toEach(this.peers, digest));
  }

  async check(name: string, verify: (peer: PartyName) => boolean | Promise<boolean>): Promise<void> {
    for (const peer of this.peers) if (!(await verify(peer))) this.fail(`the check of ${name} fails`);
  }

  fail(reason: string): never {
    throw new Error(reason);
  }

  compute<I, O>(job: Job<I, O>, input: I): Promise<O> {
    return this.#compute(job, input);
  }

  onFailure(): void {}

  progress(): void {}

  #swap<M>(round: AnyRound, messages: PeerMap<M>, from = this.peers): Promise<PeerMap<M>> {
    for (const [peer, message] of messages) this.#exchange.slot(round, this.self, peer).put(message);
    return peerMapAsync(from, (peer) => this.#exchange.slot(round, peer, this.self).message as Promise<M>);
  }
}

/** Returns the connected runs of `parties`, in their order. */
export function bareRuns(parties: readonly PartyName[], compute: Compute): Run[] {
  const exchange = new Exchange();
  return parties.map((self) => new BareRun(self, parties, exchange, compute));
}
