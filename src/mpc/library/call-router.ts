/**
 * Routes frames to the calls of a party object (docs/security/protocol.md §1, many users). Its peers may be
 * strangers to each other, unlike those of a daemon. So every table is looked up by the sender first, and a
 * frame cannot reach a call in which its sender takes no part.
 */
import { equalBytes } from '../../core/bytes.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import { abortFrame, brokeProtocol, undecodableFrame } from '../protocol/session/blame.js';
import { Channel } from '../protocol/session/channel.js';
import {
  type AbortFrame,
  decodeFrame,
  EARLY_FRAMES,
  encodeFrame,
  type Frame,
  isHello,
  type OperationFrame,
} from '../protocol/session/frames.js';
import type { Network } from '../protocol/session/network.js';
import type { Router } from '../protocol/session/session.js';
import { PeerTable } from './peer-table.js';

/** A call has at most two sessions, whose names are one of these prefixes and the call's id. */
export const PREFIXES: readonly string[] = ['1 ', '2 '];

/**
 * The numbers of ended calls that are remembered. Reusing an older id does no harm, because the parties'
 * fresh nonces identify a session.
 */
const ENDED_CALLS = { each: 10_000, all: 100_000 };

/** The limits on the bytes that wait for sessions that are not open yet. */
const EARLY_BYTES = { each: 2 * 2 ** 20, all: 128 * 2 ** 20 };
/** A session counts as at least this many bytes, so that a peer has room for both sessions of 256 calls. */
const EARLY_SESSION_BYTES = 4096;

export interface RoutedCall {
  readonly id: string;
  /** The peers with which this call holds its id. */
  readonly peers: PartyName[];
  /** The sessions that have been opened. Those that have ended are undefined. */
  readonly channels: (Channel | undefined)[];
}

/** The answer to a late hello. An error would keep its session alive, through its stack and its cause. */
type Refusal = Pick<AbortFrame, 'code' | 'culprits' | 'reason'>;

const OVER: Refusal = { code: 'PEER_LEFT', culprits: [], reason: 'this call has begun or ended here' };

interface Early {
  readonly kind: OperationFrame['kind'];
  readonly bytes: Uint8Array;
}

export class CallRouter<C extends RoutedCall> {
  readonly #self: PartyName;
  readonly #send: Network['send'];
  /** The running calls of each peer that has any, by their ids. */
  readonly #running = new Map<PartyName, Map<string, C>>();
  readonly #ended = new PeerTable<Refusal>(ENDED_CALLS);
  /** The calls that have failed before they knew their peers, all under one name. */
  readonly #unclaimed = new PeerTable<Refusal>(ENDED_CALLS);
  readonly #early = new PeerTable<readonly Early[]>(EARLY_BYTES);
  /** The first two peers that a call has named, or that have sent something. */
  readonly #met = new Set<PartyName>();

  constructor(self: PartyName, send: Network['send']) {
    this.#self = self;
    this.#send = send;
  }

  callsWith(peer: PartyName): Iterable<C> {
    return this.#running.get(peer)?.values() ?? [];
  }

  /** Gives `call` its id with `peer`. Returns false if another call has had it. */
  claim(call: C, peer: PartyName): boolean {
    this.#meet(peer);
    const calls = this.#running.get(peer) ?? new Map<string, C>();
    if (calls.has(call.id) || this.#ended.get(peer, call.id)) return calls.get(call.id) === call;
    this.#running.set(peer, calls.set(call.id, call));
    call.peers.push(peer);
    return true;
  }

  /** Returns the router for the next session of `call`, which must have claimed all its peers. */
  next({ channels }: C): Router {
    const index = channels.length;
    return {
      open: (options) => {
        const network = { self: this.#self, parties: options.parties, send: this.#send };
        channels[index] = new Channel(network, () => {}, options);
        return channels[index];
      },
      deliverEarly: ({ peers, operation }) => {
        for (const peer of peers) this.#replay(peer, operation);
      },
      end: (channel) => {
        channel.end();
        channels[index] = undefined;
      },
    };
  }

  /** Ends a call. Its peers are told of a `failure`, even those that come later. */
  end({ id, peers }: C, failure?: MpcError): void {
    const refusal = failure ? abortFrame(id, failure) : OVER;
    for (const peer of peers) {
      const calls = this.#running.get(peer)!;
      calls.delete(id);
      if (calls.size === 0) this.#running.delete(peer);
      this.#ended.set(peer, id, refusal);
      for (const prefix of PREFIXES) this.#replay(peer, prefix + id);
    }
  }

  /**
   * Notes a call that has failed before it knew its peers. It may have been meant for any user, so its
   * failure is told only while this party object has met a single peer.
   */
  failUnclaimed(id: string, failure: MpcError): void {
    this.#unclaimed.set('', id, abortFrame(id, failure));
    for (const peer of this.#met) this.#replay(peer, PREFIXES[0] + id);
  }

  receive(from: PartyName, bytes: Uint8Array): void {
    this.#meet(from);
    const frame = this.#decode(from, bytes);
    if (!frame || frame.kind === 'control') return;
    const { operation } = frame;
    const index = PREFIXES.findIndex((prefix) => operation.startsWith(prefix));
    if (index < 0) return;
    const id = operation.slice(PREFIXES[index]!.length);
    const channels = this.#running.get(from)?.get(id)?.channels;
    const refusal = channels ? index < channels.length && OVER : this.#refusal(from, id);
    if (channels?.[index]?.hears(from)) channels[index].receive(from, frame, bytes);
    else if (!refusal) this.#keep(from, frame, bytes);
    else if (isHello(frame)) this.#refuse(from, operation, refusal);
  }

  #refuse(to: PartyName, operation: string, { code, culprits, reason }: Refusal): void {
    this.#send(to, encodeFrame({ kind: 'abort', operation, code, culprits, reason })).catch(() => {});
  }

  #meet(peer: PartyName): void {
    if (this.#met.size < 2) this.#met.add(peer);
  }

  #refusal(peer: PartyName, id: string): Refusal | undefined {
    const ended = this.#ended.get(peer, id);
    if (ended || this.#met.size > 1) return ended;
    const unclaimed = this.#unclaimed.take('', id);
    if (unclaimed) this.#ended.set(peer, id, unclaimed);
    return unclaimed;
  }

  /** If the bytes are no frame, every open session with their sender fails. */
  #decode(from: PartyName, bytes: Uint8Array): Frame | undefined {
    try {
      return decodeFrame(bytes);
    } catch (error) {
      for (const { channels } of this.callsWith(from))
        for (const channel of channels)
          if (channel?.hears(from)) channel.fail(brokeProtocol([from], undecodableFrame(error)));
      return undefined;
    }
  }

  #keep(from: PartyName, frame: OperationFrame, bytes: Uint8Array): void {
    const { kind, operation } = frame;
    if (kind === 'waiting') return;
    let kept = this.#early.get(from, operation) ?? [];
    // A hello after an abort means that the peer has restarted.
    if (isHello(frame) && kept.some((other) => other.kind === 'abort')) kept = [];
    if (kept.length >= EARLY_FRAMES || kept.some((other) => equalBytes(other.bytes, bytes))) return;
    const size = kept.reduce((sum, other) => sum + other.bytes.length, bytes.length);
    this.#early.set(from, operation, [...kept, { kind, bytes }], Math.max(size, EARLY_SESSION_BYTES));
  }

  /** Routes the frames that are kept for a session again. */
  #replay(peer: PartyName, operation: string): void {
    for (const { bytes } of this.#early.take(peer, operation) ?? []) this.receive(peer, bytes);
  }
}
