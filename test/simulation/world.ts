/**
 * Simulated time and network, driven by a single seed. Time advances only when no code can run any more, and
 * then jumps to the next scheduled event. Each seed therefore produces the same run, however fast the
 * computer is.
 */
import type { Random } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { type Network, type NetworkHandler, SilenceError } from '#src/mpc/protocol/session/network.js';
import { isLocked, type TlsKeyLock } from '#src/signer/network/locks.js';
import { accepts, type Bundle } from './certificates.js';
import type { Message, Sessions } from './sessions.js';

/** A seeded pseudo-random number generator (sfc32). */
export class Dice {
  #a: number;
  #b = 0x9e3779b9;
  #c = 0x243f6a88;
  #count = 1;

  constructor(seed: number) {
    this.#a = seed | 0;
    for (let i = 0; i < 12; i += 1) this.#next();
  }

  #next(): number {
    const sum = (this.#a + this.#b + this.#count++) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = ((this.#c << 21) | (this.#c >>> 11)) + sum;
    return sum >>> 0;
  }

  /** Returns an integer x with 0 ≤ x < `bound`. */
  below(bound: number): number {
    return this.#next() % bound;
  }

  /** Returns true with a probability of one in `times`. */
  oneIn(times: number): boolean {
    return this.below(times) === 0;
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!;
  }

  readonly bytes: Random = (length) => Uint8Array.from({ length }, () => this.#next());
}

interface Event {
  readonly at: number;
  readonly act: () => void;
}

export class World {
  /** The simulated time in milliseconds since the start. */
  time = 0;
  readonly dice: Dice;
  /**
   * The scheduled events in reverse order, so the next event is last. Events with the same time run in the
   * order in which they were scheduled.
   */
  readonly #events: Event[] = [];
  /** A readable log of the run. It is kept only if the `told` option is set. */
  readonly history: string[] | undefined;

  readonly #waitsForYields: boolean;

  /** With `waitsForYields`, no time passes while a daemon yields to the event loop. */
  constructor(seed: number, { told = false, waitsForYields = false } = {}) {
    this.dice = new Dice(seed);
    this.#waitsForYields = waitsForYields;
    if (told) this.history = [];
  }

  log(who: string, what: string | (() => string)): void {
    if (this.history === undefined) return;
    const text = typeof what === 'string' ? what : what();
    this.history.push(`${(this.time / 1000).toFixed(3).padStart(9)} ${who.padEnd(8)} ${text}`);
  }

  /** Schedules `act` after `millis` simulated milliseconds. Disposing of the result cancels it. */
  after(millis: number, act: () => void): Disposable {
    const event = { at: this.time + Math.max(0, millis), act };
    let place = this.#events.length;
    while (place > 0 && this.#events[place - 1]!.at <= event.at) place -= 1;
    this.#events.splice(place, 0, event);
    return {
      [Symbol.dispose]: () => {
        const at = this.#events.indexOf(event);
        if (at >= 0) this.#events.splice(at, 1);
      },
    };
  }

  /** The number of scheduled events. */
  get pending(): number {
    return this.#events.length;
  }

  /** Resolves after `millis` simulated milliseconds. */
  sleep(millis: number): Promise<void> {
    return new Promise((resolve) => this.after(millis, resolve));
  }

  /** Runs events until the time `end`, until no event is left, or until `isOver` returns true. */
  async run(end = Number.POSITIVE_INFINITY, isOver?: () => boolean): Promise<void> {
    for (;;) {
      // Yield to the event loop, so that all promises that can settle do so before the next event.
      do await new Promise(setImmediate);
      while (this.#waitsForYields && process.getActiveResourcesInfo().includes('Immediate'));
      if (isOver?.()) return;
      const next = this.#events.at(-1);
      if (next === undefined || next.at > end) break;
      this.#events.pop();
      this.time = next.at;
      next.act();
    }
    if (end !== Number.POSITIVE_INFINITY) this.time = end;
  }
}

/**
 * A party treats a peer as gone after this long without a connection. This mirrors `goneMillis` in
 * src/signer/network/limits.ts.
 */
const GONE_MILLIS = 15_000;

/** An encoded frame, or a message of a simplified session. */
export type Sent = Uint8Array | Message;

/**
 * One side of a peer connection. Like src/signer/network/link.ts, it delivers messages in order and exactly once, or
 * else reports the peer as lost.
 */
interface Side {
  readonly self: PartyName;
  readonly peer: PartyName;
  /** A token that is replaced whenever this side restarts, or treats its peer as gone. */
  incarnation: object;
  /** The peer's `incarnation`. It is set from the first connection until the peer is lost. */
  known?: object | undefined;
  lost?: MpcError | undefined;
  /** Messages that have not arrived yet. */
  queue: Sent[];
  /** The time at which the last queued message arrives. */
  lastAt: number;
  gone?: Disposable | undefined;
}

/** The callbacks through which a machine receives network events. */
export interface Listener {
  /** The TLS keys that the operator has locked. */
  locks?: readonly TlsKeyLock[];
  readonly handlers: Set<NetworkHandler>;
  link(peer: PartyName, up: boolean): void;
  readonly sessions: Pick<Sessions, 'receive' | 'lost'>;
  /**
   * The certificates in use. A machine without a bundle accepts every peer, and is accepted by every peer.
   */
  bundle?: Bundle | undefined;
}

/** Hooks that change the messages that a party sends and receives. */
export interface Distortion {
  says(sent: Sent, to: PartyName): readonly Sent[];
  hears(bytes: Uint8Array, from: PartyName): Uint8Array;
}

export class Wires {
  readonly #world: World;
  readonly #sides = new Map<string, Side>();
  /** The listeners of the running machines. */
  readonly #listeners = new Map<PartyName, Listener>();
  /** The pairs of parties that cannot reach each other, each with the time at which that ends. */
  readonly #cut = new Map<string, number>();
  /** The pairs of parties that are connected. The value is a token that is unique to each connection. */
  readonly #connections = new Map<string, object>();
  readonly #parties: readonly PartyName[];
  readonly liars = new Map<PartyName, Distortion>();
  /** The delay of every message, in milliseconds. By default, each message gets a random delay. */
  delay: number | undefined;
  /** The value that daemons get as their shortest measured round trip. */
  roundTrip = 0;
  /** Called before each message that a daemon sends. */
  sending: ((from: PartyName) => void) | undefined;
  /** Called when the connection between two parties comes up or goes down. */
  linked: ((one: PartyName, other: PartyName, isUp: boolean) => void) | undefined;
  /** Called when a message leaves, with the time that it will take to arrive. */
  travelling: ((from: PartyName, to: PartyName, millis: number) => void) | undefined;

  constructor(world: World, parties: readonly PartyName[]) {
    this.#world = world;
    this.#parties = parties;
  }

  /** Connects a machine that has just started, and returns its network interface. */
  join(self: PartyName, listener: Listener): Network {
    this.#listeners.set(self, listener);
    for (const peer of this.#parties) {
      if (peer === self) continue;
      this.#sides.set(`${self} ${peer}`, { self, peer, incarnation: {}, queue: [], lastAt: 0 });
      this.#dial(self, peer);
    }
    return {
      self,
      parties: this.#parties,
      send: (to, bytes) => this.send(self, to, bytes, listener),
      subscribe: (handler) => {
        listener.handlers.add(handler);
        return () => listener.handlers.delete(handler);
      },
    };
  }

  /**
   * Disconnects the machine of `self` after it has stopped. Its peers notice that their connections close.
   */
  leave(self: PartyName): void {
    this.#listeners.delete(self);
    for (const peer of this.#parties) {
      if (peer !== self) this.#disconnect(self, peer);
      this.#sides.get(`${self} ${peer}`)?.gone?.[Symbol.dispose]();
    }
  }

  isUp(self: PartyName, peer: PartyName): boolean {
    return this.#connections.has(pairOf(self, peer));
  }

  /** Prevents two parties from reaching each other for `millis` milliseconds. */
  cut(one: PartyName, other: PartyName, millis: number): void {
    const pair = pairOf(one, other);
    this.#cut.set(pair, Math.max(this.#cut.get(pair) ?? 0, this.#world.time + millis));
    this.#disconnect(one, other);
    this.#dial(one, other);
  }

  /**
   * Checks the connections of `self` again after its daemon has reloaded its certificate bundle. Some peers
   * may now be refused, and others accepted.
   */
  reconsider(self: PartyName): void {
    for (const peer of this.#parties) {
      if (peer === self) continue;
      if (!this.#areAdmitted(self, peer)) this.#disconnect(self, peer);
      else if (!this.isUp(self, peer)) this.#dial(self, peer);
    }
  }

  /** Applies new locks of `self`. As in the real transport, it gives up on a locked peer at once. */
  enforce(self: PartyName): void {
    this.reconsider(self);
    for (const peer of this.#parties) {
      const [side, key] = [this.#side(self, peer), this.bundleOf(peer)?.own.publicKey];
      if (side?.known === undefined || key === undefined || !isLocked(this.#locksOf(self), peer, key))
        continue;
      side.gone?.[Symbol.dispose]();
      side.incarnation = {};
      side.known = undefined;
      this.#lose(side, 'is locked', true);
    }
  }

  /** Returns the bundle that the running daemon of `party` uses. */
  bundleOf(party: PartyName): Listener['bundle'] {
    return this.#listeners.get(party)?.bundle;
  }

  #areAdmitted(one: PartyName, other: PartyName): boolean {
    const [ours, theirs] = [one, other].map((party) => this.bundleOf(party));
    if (ours === undefined || theirs === undefined) return true;
    return accepts(ours, this.#locksOf(one), theirs) && accepts(theirs, this.#locksOf(other), ours);
  }

  #locksOf(party: PartyName): readonly TlsKeyLock[] {
    return this.#listeners.get(party)?.locks ?? [];
  }

  #side(self: PartyName, peer: PartyName): Side {
    return this.#sides.get(`${self} ${peer}`)!;
  }

  #dial(one: PartyName, other: PartyName): void {
    const pair = pairOf(one, other);
    const blocked = Math.max(0, (this.#cut.get(pair) ?? 0) - this.#world.time);
    this.#world.after(blocked + 5 + this.#world.dice.below(200), () => this.#connect(one, other));
  }

  #connect(one: PartyName, other: PartyName): void {
    const pair = pairOf(one, other);
    const listeners = [this.#listeners.get(one), this.#listeners.get(other)];
    if (listeners.includes(undefined) || this.#connections.has(pair) || !this.#areAdmitted(one, other))
      return;
    if ((this.#cut.get(pair) ?? 0) > this.#world.time) {
      this.#dial(one, other);
      return;
    }
    const sides = [this.#side(one, other), this.#side(other, one)] as const;
    const incarnations = sides.map(({ incarnation }) => incarnation);
    for (const [i, side] of sides.entries()) {
      const theirs = incarnations[1 - i];
      if (side.known !== undefined && side.known !== theirs) this.#lose(side, 'was restarted');
      side.known = theirs;
      side.lost = undefined;
      side.gone?.[Symbol.dispose]();
    }
    this.#connections.set(pair, {});
    // A machine may have crashed while it recorded the loss of its peer.
    if (!this.#listeners.has(one) || !this.#listeners.has(other)) {
      this.#disconnect(one, other);
      return;
    }
    this.#world.log('network', `${one} and ${other} are connected`);
    this.linked?.(one, other, true);
    for (const side of sides) {
      this.#listeners.get(side.self)?.link(side.peer, true);
      side.lastAt = 0;
      for (const sent of side.queue) this.#deliver(side, sent);
    }
  }

  #disconnect(one: PartyName, other: PartyName): void {
    if (!this.#connections.delete(pairOf(one, other))) return;
    this.#world.log('network', `${one} and ${other} are cut off from each other`);
    this.linked?.(one, other, false);
    for (const [self, peer] of [
      [one, other],
      [other, one],
    ] as const) {
      const side = this.#side(self, peer);
      this.#listeners.get(self)?.link(peer, false);
      if (!this.#listeners.has(self)) continue;
      side.gone = this.#world.after(GONE_MILLIS + this.#world.dice.below(3000), () => {
        side.incarnation = {};
        this.#lose(side, 'has not been heard from', true);
        side.known = undefined;
      });
    }
  }

  #lose(side: Side, why: string, isSilent = false): void {
    const { self, peer } = side;
    const error = isSilent
      ? new SilenceError(peer, `${peer} ${why}`)
      : new MpcError('PEER_LEFT', `${peer} ${why}`, { culprits: [peer] });
    side.lost = error;
    side.queue = [];
    this.#world.log(self, `loses ${peer}, which ${why}`);
    const listener = this.#listeners.get(self);
    listener?.sessions.lost(peer, error);
    for (const handler of listener?.handlers ?? []) handler.lost(peer, error);
  }

  async send(self: PartyName, to: PartyName, sent: Sent, listener: Listener): Promise<void> {
    // A daemon that has been stopped or killed sends nothing.
    if (this.#listeners.get(self) !== listener) return;
    const side = this.#side(self, to);
    if (side.lost !== undefined) throw side.lost;
    this.sending?.(self);
    for (const each of this.liars.get(self)?.says(sent, to) ?? [sent]) this.sendUndistorted(self, to, each);
  }

  /**
   * Sends a message without passing it through the sender's {@link Distortion}. Tests also use this to inject
   * messages that no daemon has sent.
   */
  sendUndistorted(self: PartyName, to: PartyName, sent: Sent): void {
    const side = this.#side(self, to);
    side.queue.push(sent);
    if (this.isUp(self, to)) this.#deliver(side, sent);
  }

  /**
   * Schedules the message to arrive after all earlier ones. It is delivered only if the same connection is
   * still open at that time.
   */
  #deliver(side: Side, sent: Sent): void {
    const { self, peer } = side;
    const pair = pairOf(self, peer);
    const connection = this.#connections.get(pair);
    const { dice, time } = this.#world;
    const delay = this.delay ?? (dice.oneIn(50) ? dice.below(2000) : 1 + dice.below(30));
    side.lastAt = Math.max(side.lastAt, time + delay);
    this.travelling?.(self, peer, side.lastAt - time);
    this.#world.after(side.lastAt - time, () => {
      if (this.#connections.get(pair) !== connection || side.queue[0] !== sent) return;
      side.queue.shift();
      const listener = this.#listeners.get(peer);
      if (!(sent instanceof Uint8Array)) {
        listener?.sessions.receive(self, sent);
        return;
      }
      const heard = this.liars.get(peer)?.hears(sent, self) ?? sent;
      for (const handler of listener?.handlers ?? []) handler.message(self, heard);
    });
  }
}

const pairOf = (one: PartyName, other: PartyName): string =>
  one < other ? `${one} ${other}` : `${other} ${one}`;
