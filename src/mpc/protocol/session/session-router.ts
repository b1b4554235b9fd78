/**
 * Routes frames from the network to the open operations of this party. Frames for an operation that is not
 * open yet are kept, within limits for each peer; frames for an ended operation are dropped. Control messages
 * belong to no operation and go to a handler. All peers belong to one cluster, and share the names of
 * operations. The library, whose peers do not, has its own router.
 */
import { equalBytes } from '../../../core/bytes.js';
import { asMpcError, invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { printable, quoted } from '../../../core/untrusted.js';
import { abortFrame, brokeProtocol, undecodableFrame } from './blame.js';
import { Channel, type ChannelOptions, type Notice } from './channel.js';
import {
  type ControlFrame,
  decodeFrame,
  EARLY_FRAMES,
  encodeFrame,
  type Frame,
  isHello,
  type OperationFrame,
} from './frames.js';
import type { Network } from './network.js';

/** Limits for each peer on frames kept for operations that are not open yet. */
const EARLY_OPERATIONS = 64;
const EARLY_BYTES = 8 * 1024 * 1024;

/**
 * Limit for each peer on the control messages that are being handled, in bytes. Each message counts as its
 * own size plus `HANDLING_BYTES`, so there are at most 1,023 messages. Their number must be limited because
 * each may wait for something, and Node.js scans all listeners that wait for the same signal. The requests
 * that a daemon keeps for one peer need a third of this limit.
 */
const HANDLED_BYTES = 64 * 1024 * 1024;
const HANDLING_BYTES = 64 * 1024;

/** Maximum number of ended operations that are remembered. */
const ENDED_OPERATIONS = 1024;

/** Maximum number of refused operations that are remembered for each peer. */
const REFUSED_OPERATIONS = 64;

/** The data that this party needs to answer a hello for an operation that it does not run with the sender. */
type Answering = Pick<Channel, 'operation' | 'hello' | 'answered'>;

export interface SessionRouterOptions {
  /** Called to log that a peer's frame was dropped, and that no honest peer sends such a frame. */
  readonly notice?: Notice;
  /** Called when a peer has aborted an operation that is not open here. Opening it shows the reason. */
  readonly abortedEarly?: (operation: string) => void;
  /**
   * Receives the control messages of peers. Errors that it throws are logged. Its result must resolve when
   * nothing holds the message any more. While a peer has too many messages that are not yet handled, its
   * further messages are dropped.
   */
  readonly control?: (from: PartyName, subject: string, body: Uint8Array) => unknown;
  /** Called when a peer is lost, after the open operations have been notified. */
  readonly lost?: (peer: PartyName, error: MpcError) => void;
  /**
   * Called for a peer's hello in an operation that has been neither opened nor ended here. If it returns an
   * error, this party aborts the operation with it at once; otherwise the hello is kept until the operation
   * is opened.
   */
  readonly refuse?: (operation: string, from: PartyName) => MpcError | undefined;
}

export class SessionRouter {
  readonly network: Network;
  readonly #options: SessionRouterOptions;
  readonly #unsubscribe: () => void;
  readonly #open = new Map<string, Channel>();
  /** The latest ended operations, oldest first. */
  readonly #ended = new Map<string, Answering>();
  readonly #early = new Map<PartyName, Map<string, Uint8Array[]>>();
  /** For each peer the operations that this party refused to open, oldest first. */
  readonly #refused = new Map<PartyName, Set<string>>();
  /** The bytes of each peer's control messages that are being handled. */
  readonly #handled = new Map<PartyName, number>();

  constructor(network: Network, options: SessionRouterOptions = {}) {
    this.network = network;
    this.#options = options;
    this.#unsubscribe = network.subscribe({
      message: (from, bytes) => this.#receive(from, bytes),
      lost: (peer, error) => this.#lost(peer, error),
    });
  }

  /** Opens an operation. Its name must be new in this process. */
  open(options: ChannelOptions): Channel {
    const { operation } = options.hello;
    invariant(!this.#open.has(operation) && !this.#ended.has(operation), `${operation} is opened twice`);
    const channel = new Channel(this.network, (from, what) => this.#notice(from, what), options);
    this.#open.set(operation, channel);
    return channel;
  }

  /** Gives a new operation the frames that have arrived for it. */
  deliverEarly(channel: Channel): void {
    for (const [from, operations] of this.#early) {
      const waiting = operations.get(channel.operation) ?? [];
      operations.delete(channel.operation);
      for (const bytes of waiting) this.#deliver(channel, from, decodeKept(bytes), bytes);
    }
  }

  /**
   * Ends an operation, of which only its name and hello are kept. Everything that still waits in it fails.
   */
  end(channel: Channel): void {
    const { operation, hello } = channel;
    channel.end();
    this.#open.delete(operation);
    this.#ended.set(operation, { operation, hello, answered: new Set() });
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > ENDED_OPERATIONS && oldest !== undefined) this.#ended.delete(oldest);
  }

  /**
   * Sends a control message with a body of at most `MAX_CONTROL` bytes. Resolves when the network has
   * accepted the message. The network keeps it until the peer is connected. Nothing confirms that the peer
   * has handled it. Rejects with `PEER_LEFT` when the peer is lost.
   */
  async sendControlMessage(to: PartyName, subject: string, body: Uint8Array): Promise<void> {
    await this.network.send(to, encodeFrame({ kind: 'control', subject, body }));
  }

  /** Notifies the peers of every open operation of the parties that this party waits for. */
  announceWaiting(): void {
    for (const channel of this.#open.values()) channel.announceWaiting();
  }

  /** A text that names the open operations, and the round that this party is in for each of them. */
  get position(): string {
    return Array.from(this.#open.values(), ({ operation, place }) => `${operation}\n${place}`).join('\n');
  }

  /** Whether a peer claims that it computes for an open operation. */
  get isPeerAtWork(): boolean {
    return [...this.#open.values()].some((channel) => channel.isPeerAtWork);
  }

  /** Stops receiving. Open operations fail with `INTERRUPTED`. */
  close(): void {
    const reason = new MpcError('INTERRUPTED', 'this party is closing');
    this.#unsubscribe();
    for (const channel of this.#open.values()) channel.fail(reason);
  }

  #receive(from: PartyName, bytes: Uint8Array): void {
    const frame = this.#decode(from, bytes);
    if (!frame) return;
    if (frame.kind === 'control') {
      void this.#takeControl(from, frame);
      return;
    }
    const channel = this.#open.get(frame.operation);
    const ended = this.#ended.get(frame.operation);
    if (channel) this.#deliver(channel, from, frame, bytes);
    else if (ended) {
      if (isHello(frame)) this.#answer(from, ended);
    } else if (!this.#refuses(from, frame)) this.#keep(from, frame, bytes);
  }

  async #takeControl(from: PartyName, { subject, body }: ControlFrame): Promise<void> {
    const { control } = this.#options;
    const shown = (): string => `a control message (${printable(subject)})`;
    if (!control) return this.#notice(from, `${shown()}, which this party does not handle`);
    const bytes = body.length + HANDLING_BYTES;
    const handled = this.#handled.get(from) ?? 0;
    if (handled + bytes > HANDLED_BYTES)
      return this.#notice(from, `${shown()}, since too many others are not handled yet`);
    this.#handled.set(from, handled + bytes);
    try {
      await control(from, subject, body);
    } catch (error) {
      this.#noteFailure(from, error);
    }
    this.#handled.set(from, this.#handled.get(from)! - bytes);
  }

  /** Calls a handler. If it throws, other operations are not affected. */
  #call<T>(from: PartyName, handler: () => T): T | undefined {
    try {
      return handler();
    } catch (error) {
      this.#noteFailure(from, error);
      return undefined;
    }
  }

  /** Logs that a handler has thrown, which is a bug. */
  #noteFailure(from: PartyName, error: unknown): void {
    this.#notice(from, `an event whose handler failed (${printable(asMpcError(error).message, 100)})`);
  }

  /**
   * Decodes a frame. If the bytes are not a valid frame, every open operation with that peer fails, and names
   * the peer as the culprit.
   */
  #decode(from: PartyName, bytes: Uint8Array): Frame | undefined {
    try {
      return decodeFrame(bytes);
    } catch (error) {
      const what = undecodableFrame(error);
      this.#notice(from, what);
      for (const channel of this.#open.values())
        if (channel.hears(from)) channel.fail(brokeProtocol([from], what));
      return undefined;
    }
  }

  #deliver(channel: Channel, from: PartyName, frame: OperationFrame, bytes: Uint8Array): void {
    if (channel.hears(from)) channel.receive(from, frame, bytes);
    else if (isHello(frame)) this.#answer(from, channel);
    else this.#notice(from, `a message for ${quoted(frame.operation)}, in which it takes no part`);
  }

  /**
   * Keeps a frame until its operation is opened. Drops the frames of the oldest operations when there are too
   * many.
   */
  #keep(from: PartyName, frame: OperationFrame, bytes: Uint8Array): void {
    if (frame.kind === 'waiting') return;
    const operations = this.#early.get(from) ?? new Map<string, Uint8Array[]>();
    this.#early.set(from, operations);
    // A hello after an abort in the same operation means that the peer has restarted.
    if (isHello(frame) && this.#hasAbort(operations.get(frame.operation))) operations.delete(frame.operation);
    const kept = operations.get(frame.operation) ?? [];
    if (kept.length >= EARLY_FRAMES || kept.some((other) => equalBytes(other, bytes))) return;
    // Copy the bytes, because the network's array may be a small part of a large buffer.
    operations.set(frame.operation, [...kept, Uint8Array.from(bytes)]);
    while (operations.size > EARLY_OPERATIONS || sizeOf(operations) > EARLY_BYTES) {
      const [oldest = ''] = operations.keys();
      // Dropping an aborted operation is not logged, because honest peers cause this too: a peer opens a
      // session early for a request, and aborts it when this party refuses the request.
      const isOver = this.#hasAbort(operations.get(oldest));
      operations.delete(oldest);
      if (isOver) continue;
      this.#notice(
        from,
        `early messages for ${quoted(oldest)}: too many wait for operations that are not open`,
      );
    }
    if (frame.kind === 'abort') this.#options.abortedEarly?.(frame.operation);
  }

  /**
   * Whether this party refuses the operation of `frame`. The peer is notified once, and all its later frames
   * for the operation are dropped.
   */
  #refuses(from: PartyName, frame: OperationFrame): boolean {
    const { operation } = frame;
    const refused = this.#refused.get(from) ?? new Set();
    if (refused.has(operation)) return true;
    const { refuse } = this.#options;
    const error = refuse && isHello(frame) ? this.#call(from, () => refuse(operation, from)) : undefined;
    if (!error) return false;
    this.#refused.set(from, refused.add(operation));
    const [oldest = ''] = refused;
    if (refused.size > REFUSED_OPERATIONS) refused.delete(oldest);
    this.#early.get(from)?.delete(operation);
    this.#post(from, encodeFrame(abortFrame(operation, error)));
    return true;
  }

  /**
   * Answers the hello of a party that does not take part or comes too late, so that it does not have to wait
   * for its time-out. Sends this party's hello, which shows any disagreement, and an abort; once for each
   * party.
   */
  #answer(from: PartyName, { operation, hello, answered }: Answering): void {
    if (answered.has(from)) return;
    answered.add(from);
    const closed = new MpcError('PEER_LEFT', `this operation has begun or ended here without ${from}`);
    for (const bytes of [hello, encodeFrame(abortFrame(operation, closed))]) this.#post(from, bytes);
  }

  #hasAbort(frames: readonly Uint8Array[] = []): boolean {
    return frames.some((bytes) => decodeKept(bytes).kind === 'abort');
  }

  /** Sends without waiting. Failures are ignored: `lost` reports a lost peer. */
  #post(to: PartyName, bytes: Uint8Array): void {
    this.network.send(to, bytes).catch(() => {});
  }

  #notice(from: PartyName, what: string): void {
    this.#options.notice?.(from, what);
  }

  #lost(peer: PartyName, error: MpcError): void {
    // Of the kept frames only an abort still matters, because it explains why the peer has left.
    const operations = this.#early.get(peer) ?? new Map<string, Uint8Array[]>();
    for (const [operation, frames] of operations) if (!this.#hasAbort(frames)) operations.delete(operation);
    // When the peer returns it is a new process, which does not know what was refused.
    this.#refused.delete(peer);
    for (const channel of this.#open.values()) if (channel.hears(peer)) channel.lost(peer, error);
    const { lost } = this.#options;
    if (lost) this.#call(peer, () => lost(peer, error));
  }
}

function decodeKept(bytes: Uint8Array): OperationFrame {
  const frame = decodeFrame(bytes);
  invariant(frame.kind !== 'control', 'a control message was kept for an operation');
  return frame;
}

const sizeOf = (operations: ReadonlyMap<string, readonly Uint8Array[]>): number =>
  [...operations.values()].flat().reduce((sum, bytes) => sum + bytes.length, 0);
