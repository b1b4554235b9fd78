/**
 * A link is the logical connection to one peer. Unless the peer is lost, the link delivers every message
 * exactly once and in order, even if the underlying TLS connection has to be replaced. It numbers the
 * messages, and keeps each one until the peer has acknowledged it.
 *
 * The peer counts as *lost* if it has restarted, has shut down, or has been silent or unresponsive for too
 * long. The link then drops all unacknowledged messages, reports the loss, and starts the numbers at 1 again.
 *
 * Each side of a link has a random id, called its *incarnation*. A side chooses a new incarnation when its
 * process starts, and when it gives up on a silent or unresponsive peer.
 *
 * Data is sent in units called frames. On each new connection, the first frame of each side is its *hello*.
 * The hello contains the sender's incarnation, and the number of the last message that the sender has
 * received. If the incarnations are unchanged, both sides continue where they stopped. If the peer has a new
 * incarnation, it has forgotten the earlier messages, and so counts as lost.
 */
import { concatBytes, equalBytes, randomBytes, toHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { withHint } from '../../core/with-hint.js';
import { SilenceError } from '../../mpc/protocol/session/network.js';
import type { PresentedCertificate } from './certificate.js';
import type { Connection } from './connection.js';
import type { Frame } from './frame.js';
import { type Hello, INCARNATION_BYTES, type OtherVersionError } from './hello.js';
import type { TransportLimits } from './limits.js';
import { isLocked, type TlsKeyLock } from './locks.js';
import type { TransportLogger } from './log.js';
import { Outbox } from './outbox.js';
import {
  type ConnectionRefusal,
  decodeRefusal,
  encodeRefusal,
  refusalByPeer,
  refusalOfPeer,
} from './refusal.js';
import { RivalWatch } from './rival-watch.js';

/**
 * How many earlier incarnations of the peer are remembered. A hello with one of them is refused. Otherwise,
 * after the peer has been started again, its old process could take the link back from the new process.
 */
const MAX_RETIRED_INCARNATIONS = 16;

/**
 * How long an acknowledgement is delayed, so that it can be sent together with an outgoing message. On a
 * busy link one follows within this time, so the acknowledgement needs no write of its own.
 */
const ACK_MILLIS = 200;

/**
 * The first bytes of an incarnation stay the same as long as the process runs. They tell a peer that has
 * given up from one that has restarted, or from a second machine. Only messages to the user depend on that.
 */
const PROCESS_BYTES = 8;

const processOf = (incarnation: Uint8Array): Uint8Array => incarnation.subarray(0, PROCESS_BYTES);

export interface LinkEvents {
  message(body: Uint8Array): void;
  lost(error: MpcError): void;
  /** Called when the link goes up or down, or when a version mismatch is found. */
  changed(): void;
  /** Called every few seconds while two machines run under the peer's name. */
  twoMachines(): void;
}

interface ConnectionDetails {
  readonly since: Date;
  readonly certificate: PresentedCertificate;
}

export class Link {
  readonly peer: PartyName;
  /** The connection that this side has dialled, while its hello awaits the peer's answer. */
  awaitingHello: Connection | undefined;
  /**
   * Whether the peer's address has accepted the latest attempt to dial it, and has not closed that
   * connection. Undefined until the first attempt after a connection has ended.
   */
  isPortOpen: boolean | undefined;
  readonly #limits: TransportLimits;
  readonly #logger: TransportLogger;
  readonly #events: LinkEvents;
  readonly #outbox = new Outbox();
  readonly #rivals = new RivalWatch();
  #incarnation = randomBytes(INCARNATION_BYTES);
  /** The peer's incarnation. Undefined before the peer's first hello, and again after the peer is lost. */
  #peerIncarnation: Uint8Array | undefined;
  #retired: string[] = [];
  /** The fingerprint of the peer's key on the latest connection. */
  #peerKey: string | undefined;
  /** The number of the last message that was received from the incarnation in `#peerIncarnation`. */
  #received = 0;
  #connection: Connection | undefined;
  #connectionDetails: ConnectionDetails | undefined;
  /**
   * The error with which `send` rejects. It is set when the peer is lost, and cleared when the peer connects
   * again.
   */
  #lost: MpcError | undefined;
  #problem: string | undefined;
  /** The last problem that was logged since the link went down. */
  #logged: string | undefined;
  #disagreement: OtherVersionError | undefined;
  // The next three times are counted by `tick`, so that a stall of this process is not held against the peer.
  /** The time since the last byte from the peer. */
  #silentMillis = 0;
  /** The part of `#silentMillis` in which the peer was evidently only busy. */
  #excusedMillis = 0;
  /** The time since the peer acknowledged a message, or had none to acknowledge. */
  #unacknowledgedMillis = 0;
  #ping = { number: 0, sentAt: 0 };
  #roundTripMillis: number | undefined;
  #shortestMillis: number | undefined;
  /** The frames, other than messages, that the next call of `#flush` must send. */
  #due = { ack: false, ping: false, pong: undefined as number | undefined };
  #ackTimer: NodeJS.Timeout | undefined;
  #flushing = false;
  #settling: (() => void)[] = [];

  constructor(peer: PartyName, limits: TransportLimits, logger: TransportLogger, events: LinkEvents) {
    this.peer = peer;
    this.#limits = limits;
    this.#logger = logger;
    this.#events = events;
  }

  get up(): boolean {
    return this.#connection !== undefined;
  }

  async whenDown(): Promise<void> {
    while (this.#connection !== undefined) await this.#connection.closed;
  }

  /** Why the link is not up, if known. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** The round-trip time of the last ping that was answered. */
  get roundTripMillis(): number | undefined {
    return this.#roundTripMillis;
  }

  /** The shortest round-trip time on this connection. */
  get shortestMillis(): number | undefined {
    return this.#shortestMillis;
  }

  get present(): ConnectionDetails | undefined {
    return this.#connectionDetails;
  }

  /** Set while no connection is possible because the peer runs another version. */
  get disagreement(): OtherVersionError | undefined {
    return this.#disagreement;
  }

  /**
   * Stores and logs the reason why the link is not up. Use the level `warn` if only an operator can fix the
   * problem.
   */
  note(problem: string, level: 'info' | 'warn' = 'info'): void {
    if (this.up) return;
    this.#problem = problem;
    if (this.#logged === problem) return;
    this.#logged = problem;
    this.#logger[level]({ peer: this.peer, reason: problem }, 'no link');
  }

  /**
   * Stores why an unauthenticated connection was refused that claimed to come from the peer. The problem is
   * not logged, because anybody on the network could open such connections.
   */
  noteUnauthenticatedProblem(problem: string): void {
    if (!this.up) this.#problem = problem;
  }

  /** Stores a version mismatch, which only an operator can fix. The next successful connection clears it. */
  disagree(error: OtherVersionError): void {
    if (this.up) return;
    this.note(withHint(error), 'warn');
    this.#disagreement = error;
    this.#events.changed();
  }

  /** Queues a message. Rejects with `PEER_LEFT` while the peer is lost. */
  send(body: Uint8Array): Promise<void> {
    if (this.#lost !== undefined) return Promise.reject(this.#lost);
    if (this.#outbox.empty) this.#unacknowledgedMillis = 0;
    this.#outbox.add(body);
    this.#flushSoon();
    // If the queue is too large, give up on the peer. Do that in a later tick, so that the handlers for a
    // lost peer do not run inside `send`.
    if (this.#isOverfull) process.nextTick(() => this.#isOverfull && this.#giveUpUnresponsive());
    return Promise.resolve();
  }

  /** Returns the fields of this side's hello that describe the state of the link. */
  introduction(): Pick<Hello, 'incarnation' | 'resume'> {
    const resume = this.#peerIncarnation && { incarnation: this.#peerIncarnation, received: this.#received };
    return { incarnation: this.#incarnation, resume: resume ?? null };
  }

  /**
   * Notes the hello of a connection that the peer has dialled, even if it will be refused. Returns whether it
   * is known to come from a second machine.
   */
  noteHello({ incarnation }: Hello): boolean {
    return this.#rivals.greeted(toHex(processOf(incarnation)), this.#ping.number) && this.up;
  }

  /**
   * Handles the peer's hello. If the peer has a new incarnation, the link starts from the beginning.
   * Otherwise it continues after the last message that the peer has received. Returns the reason for refusing
   * the connection, or undefined if the connection can be used.
   */
  acceptHello(hello: Hello): ConnectionRefusal | undefined {
    if (this.#retired.includes(toHex(hello.incarnation))) return 'superseded';
    if (this.#peerIncarnation !== undefined && !equalBytes(this.#peerIncarnation, hello.incarnation)) {
      this.#retire(this.#peerIncarnation);
      const isSameProcess = equalBytes(processOf(this.#peerIncarnation), processOf(hello.incarnation));
      const what = isSameProcess ? 'lost sight of this party for too long' : 'was restarted';
      this.#lose(this.#leftError(what, 'start the operation again on all parties'));
    }
    this.#peerIncarnation = hello.incarnation;
    this.#rivals.accepted(toHex(processOf(hello.incarnation)));
    const resume = hello.resume;
    const received = resume && equalBytes(resume.incarnation, this.#incarnation) ? resume.received : 0;
    return this.#outbox.resume(received) ? undefined : 'inconsistent';
  }

  /**
   * Makes `connection` the link's connection, and closes any earlier one. The connection is closed when the
   * peer's `certificate` expires. Call this after both hellos have been exchanged.
   */
  attach(connection: Connection, certificate: PresentedCertificate): void {
    const previous = this.#connection;
    this.#connection = connection;
    this.#peerKey = certificate.publicKey;
    this.#connectionDetails = { since: new Date(), certificate };
    this.#roundTripMillis = undefined;
    this.#shortestMillis = undefined;
    this.#lost = undefined;
    this.#problem = undefined;
    this.#logged = undefined;
    this.#disagreement = undefined;
    this.#heard();
    this.#unacknowledgedMillis = 0;
    this.#due = { ack: false, ping: true, pong: undefined };
    previous?.destroy('replaced by a newer connection');
    void connection.closed.then((reason) => this.#detached(connection, reason));
    if (previous === undefined) {
      this.#logger.info({ peer: this.peer }, 'link up');
      this.#events.changed();
    }
    // Do this last, because frames that have already arrived are handled immediately, and may end the link.
    connection.use({
      frame: (frame) => this.#receive(connection, frame),
      heard: () => this.#heard(),
      drained: () => this.#flush(),
    });
    this.#flushSoon();
  }

  /**
   * Closes the current connection, so that a new one is established. Unacknowledged messages are sent again
   * on the new connection. Resolves when the old one is closed.
   */
  async reconnect(reason: string): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined) return;
    connection.end(reason);
    this.#detached(connection, reason);
    await connection.closed;
  }

  /**
   * Gives up on the peer at once if its key is locked. That ends the operations with it, and drops the
   * messages that wait for it.
   */
  enforce(locks: readonly TlsKeyLock[]): void {
    if (this.#peerKey === undefined || !isLocked(locks, this.peer, this.#peerKey)) return;
    if (this.#connection !== undefined) this.#refuse(this.#connection, 'locked');
    if (this.#peerIncarnation !== undefined)
      this.#giveUp(`the key of ${this.peer} is locked`, `go on without ${this.peer}, or replace it`);
  }

  /**
   * Must be called every `pingMillis`. Closes the connection if the peer has been silent for too long or its
   * certificate has expired. Gives up on a peer that stays away, or does not acknowledge messages. Otherwise
   * pings the peer.
   *
   * Each call counts as `pingMillis`, however late it comes. A late call means that this process was
   * suspended or blocked, and so could not receive anything.
   */
  tick(): void {
    if (this.#connection === undefined || this.#connectionDetails === undefined) {
      if (this.#peerIncarnation !== undefined) this.#tickWhileDown();
      return;
    }
    if (Date.now() >= this.#connectionDetails.certificate.expires.getTime()) {
      this.#refuse(this.#connection, 'expired');
      return;
    }
    this.#silentMillis += this.#limits.pingMillis;
    this.#unacknowledgedMillis += this.#limits.pingMillis;
    if (this.#silentMillis > this.#limits.silentMillis) {
      this.#connection.destroy(`silent for ${this.#limits.silentMillis / 1000} s`);
      return;
    }
    if (!this.#outbox.empty && this.#unacknowledgedMillis > this.#limits.unacknowledgedMillis) {
      this.#giveUpUnresponsive();
      return;
    }
    this.#due.ping = true;
    this.#flush();
  }

  #tickWhileDown(): void {
    const { pingMillis, goneMillis, busyMillis, waitsAtOpenPort } = this.#limits;
    this.#silentMillis += pingMillis;
    if (this.awaitingHello !== undefined || (waitsAtOpenPort && this.isPortOpen))
      this.#excusedMillis += pingMillis;
    const limit = Math.max(goneMillis, Math.min(goneMillis + this.#excusedMillis, busyMillis));
    if (this.#silentMillis > limit)
      this.#giveUp(`${this.peer} has not been heard from for ${limit / 1000} s (${this.#problem})`);
  }

  #heard(): void {
    this.#silentMillis = 0;
    this.#excusedMillis = 0;
  }

  /** Whether messages are unacknowledged, and the peer may be only too busy to read them. */
  get mayStillSettle(): boolean {
    if (this.#outbox.empty || this.#peerIncarnation === undefined) return false;
    return this.up || this.isPortOpen !== false;
  }

  /**
   * Resolves when all messages are acknowledged. Resolves immediately if the peer has never connected or is
   * lost.
   */
  settled(): Promise<void> {
    if (this.#outbox.empty || this.#peerIncarnation === undefined) return Promise.resolve();
    // The peer answers a ping at once, and sends its acknowledgement along.
    this.#due.ping = true;
    this.#flushSoon();
    return new Promise((resolve) => this.#settling.push(resolve));
  }

  /**
   * Notifies the peer that this party is shutting down, and ends the link. Resolves when the connection is
   * closed.
   */
  async leave(error: MpcError): Promise<void> {
    const connection = this.#release();
    this.#lost = error;
    this.#outbox.clear();
    connection?.end('this party has left', { kind: 'bye' });
    await connection?.closed;
  }

  #receive(connection: Connection, frame: Frame): void {
    switch (frame.kind) {
      case 'message':
        this.#receiveMessage(connection, frame.number, frame.body);
        break;
      case 'ack':
        this.#acknowledged(connection, this.#outbox.acknowledge(frame.number));
        break;
      case 'ping':
        this.#due.pong = frame.number;
        this.#flushSoon();
        break;
      case 'pong':
        if (frame.number === this.#ping.number) {
          this.#roundTripMillis = performance.now() - this.#ping.sentAt;
          this.#shortestMillis = Math.min(this.#roundTripMillis, this.#shortestMillis ?? Infinity);
        }
        if (this.#rivals.answered(frame.number)) this.#events.twoMachines();
        break;
      case 'refusal':
        this.#refused(connection, decodeRefusal(frame.body));
        break;
      case 'bye':
        this.#handleBye(connection);
        break;
      case 'hello': // This cannot happen, because the decoder accepts a hello only as the first frame.
        break;
    }
  }

  /**
   * Handles an acknowledgement of `count` more messages. `count` is undefined if the peer has acknowledged
   * messages that it cannot have received.
   */
  #acknowledged(connection: Connection, count: number | undefined): void {
    if (count === undefined) this.#refuse(connection, 'inconsistent');
    else if (count > 0) this.#unacknowledgedMillis = 0;
    this.#checkSettled();
  }

  #receiveMessage(connection: Connection, number: number, body: Uint8Array): void {
    // Only a misbehaving peer skips or repeats a number. Within a connection, TLS preserves the order. A new
    // connection continues after the last message that was received.
    if (number !== this.#received + 1) {
      this.#refuse(connection, 'inconsistent');
      return;
    }
    this.#due.ack = true;
    this.#ackTimer ??= setTimeout(() => {
      this.#ackTimer = undefined;
      this.#flush();
    }, ACK_MILLIS).unref();
    this.#received = number;
    this.#events.message(body);
  }

  #refuse(connection: Connection, refusal: ConnectionRefusal): void {
    const reason = refusalOfPeer(refusal);
    this.#logger.warn({ peer: this.peer, reason }, 'connection refused');
    connection.end(reason, { kind: 'refusal', body: encodeRefusal(refusal) });
    this.#detached(connection, reason);
  }

  #refused(connection: Connection, refusal: ConnectionRefusal | undefined): void {
    const reason = refusalByPeer(refusal);
    this.#logger.warn({ peer: this.peer, reason }, 'connection refused by the peer');
    connection.destroy(reason);
  }

  /**
   * Handles the frame `bye`, with which the peer says that it is shutting down. The same process may not
   * connect again, but a new process of the peer may.
   */
  #handleBye(connection: Connection): void {
    if (this.#peerIncarnation !== undefined) this.#retire(this.#peerIncarnation);
    connection.destroy('the peer has left');
    this.#logger.info({ peer: this.peer }, 'peer left');
    this.#lose(this.#leftError('has ended', `read what ${this.peer} printed last`));
    this.note('the peer has ended');
  }

  #release(): Connection | undefined {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#connectionDetails = undefined;
    this.#roundTripMillis = undefined;
    return connection;
  }

  #detached(connection: Connection, reason: string): void {
    if (connection !== this.#connection) return;
    this.#release();
    this.#problem = `connection lost: ${reason}`;
    this.#logger.warn({ peer: this.peer, reason }, 'link down');
    this.isPortOpen = undefined;
    this.#events.changed();
  }

  /**
   * Declares the peer lost. The peer may still be running, and may connect again. So this side changes its
   * incarnation, which tells the peer that the earlier messages were forgotten.
   */
  #giveUp(
    message: string,
    hint = `check that ${this.peer} is running and reachable, then start the operation again on all parties`,
  ): void {
    const fresh = randomBytes(INCARNATION_BYTES - PROCESS_BYTES);
    this.#incarnation = concatBytes(processOf(this.#incarnation), fresh);
    this.#lose(new SilenceError(this.peer, message, hint));
  }

  #leftError(what: string, hint: string): MpcError {
    return new MpcError('PEER_LEFT', `${this.peer} ${what}`, { hint, culprits: [this.peer] });
  }

  /** Whether the messages that are queued for the peer exceed the memory limit. */
  get #isOverfull(): boolean {
    return this.#outbox.bytes > this.#limits.queuedBytes;
  }

  /**
   * Declares the peer lost because it does not acknowledge messages. Unacknowledged messages stay in memory.
   * Without this step, a peer could use up this party's memory by asking for answers and acknowledging none.
   * The peer could also block every operation that waits for it.
   */
  #giveUpUnresponsive(): void {
    if (this.#connection !== undefined) this.#refuse(this.#connection, 'unacknowledged');
    this.#giveUp(`${this.peer} does not acknowledge what it is sent`);
  }

  #retire(incarnation: Uint8Array): void {
    this.#retired = [...this.#retired, toHex(incarnation)].slice(-MAX_RETIRED_INCARNATIONS);
  }

  /** Forgets the peer's incarnation, drops all unacknowledged messages, and reports the loss. */
  #lose(error: MpcError): void {
    const wasUp = this.up;
    this.#release()?.destroy(error.message);
    this.#peerIncarnation = undefined;
    this.#received = 0;
    this.#lost = error;
    this.#outbox.clear();
    this.#checkSettled();
    if (wasUp) this.#events.changed();
    this.#events.lost(error);
  }

  #checkSettled(): void {
    if (!this.#outbox.empty) return;
    const settling = this.#settling;
    this.#settling = [];
    for (const resolve of settling) resolve();
  }

  /**
   * Calls `#flush` in a microtask, so that messages which are sent together go into one write.
   * `process.nextTick` would be too late: the caller's async code could first compute its whole next protocol
   * round, while the peer waits for these messages.
   */
  #flushSoon(): void {
    if (this.#flushing || this.#connection === undefined) return;
    this.#flushing = true;
    queueMicrotask(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  /**
   * Writes pending frames until the socket's buffer is full. The remaining messages stay queued in `#outbox`.
   */
  #flush(): void {
    const connection = this.#connection;
    if (connection === undefined || !connection.writable) return;
    connection.together(() => {
      this.#writeDue(connection);
      while (connection.writable) {
        const message = this.#outbox.take();
        if (message === undefined) return;
        connection.write({ kind: 'message', ...message });
      }
    });
  }

  #writeDue(connection: Connection): void {
    const { ack, ping, pong } = this.#due;
    this.#due = { ack: false, ping: false, pong: undefined };
    if (ack) connection.write({ kind: 'ack', number: this.#received });
    if (pong !== undefined) connection.write({ kind: 'pong', number: pong });
    if (!ping) return;
    this.#ping = { number: this.#ping.number + 1, sentAt: performance.now() };
    connection.write({ kind: 'ping', number: this.#ping.number });
  }
}
