/**
 * The link to one peer delivers every message exactly once and in order, however many connections it needs.
 *
 * Each side has a random value for each peer, its incarnation. It is new when the process starts, and each time the
 * process gives the peer up. While both sides know each other's incarnation, the numbers of messages continue over all
 * connections, and each hello says what was received. A hello with another incarnation means that the peer has lost its
 * state or has dropped ours. Then all that is unfinished is void, the loss is reported, and numbers start at 1 again.
 */
import { equalBytes, randomBytes, toHex } from '../core/bytes.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { withHint } from '../core/with-hint.js';
import type { ShownCertificate } from './certificate.js';
import type { Connection } from './connection.js';
import type { Frame } from './frame.js';
import { type Hello, INCARNATION_BYTES } from './hello.js';
import type { TransportLimits } from './limits.js';
import type { TransportLogger } from './log.js';
import { Outbox } from './outbox.js';
import { decodeRefusal, encodeRefusal, type Refusal, refusalByPeer, refusalOfPeer } from './refusal.js';

/** How many earlier incarnations of the peer are remembered, so that a replaced process cannot come back. */
const RETIRED = 16;

/** An acknowledgement waits so long for a message that it can leave with. Most messages are answered sooner. */
const ACK_MILLIS = 20;

export interface LinkEvents {
  message(body: Uint8Array): void;
  lost(error: MpcError): void;
  /** The link went up or down, or a disagreement was found. */
  changed(): void;
}

/** The present connection of a link. */
interface Present {
  readonly since: Date;
  readonly certificate: ShownCertificate;
}

export class Link {
  readonly peer: PartyName;
  readonly #limits: TransportLimits;
  readonly #logger: TransportLogger;
  readonly #events: LinkEvents;
  readonly #outbox = new Outbox();
  #incarnation = randomBytes(INCARNATION_BYTES);
  /** The peer's incarnation, from its first hello until it is lost. */
  #known: Uint8Array | undefined;
  #retired: string[] = [];
  /** Number of the last message received from the known incarnation. */
  #received = 0;
  #connection: Connection | undefined;
  #present: Present | undefined;
  /** Set from the loss of the peer until its next connection. `send` throws it. */
  #lost: MpcError | undefined;
  #problem: string | undefined;
  #disagreement: MpcError | undefined;
  #heardAt = 0;
  /** When the peer last acknowledged a message, or owed no acknowledgement. */
  #acknowledgedAt = 0;
  #goneTimer: NodeJS.Timeout | undefined;
  #ping = { number: 0, sentAt: 0 };
  #roundTripMillis: number | undefined;
  #shortestMillis: number | undefined;
  /** What the next flush sends besides messages. */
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

  get present(): Present | undefined {
    return this.#present;
  }

  /** Set while no link is possible because the peer runs another version. */
  get disagreement(): MpcError | undefined {
    return this.#disagreement;
  }

  /** Notes why the link is not up. Warns if only a user can change that. */
  note(problem: string, level: 'info' | 'warn' = 'info'): void {
    if (this.up || this.#problem === problem) return;
    this.#problem = problem;
    this.#logger[level]({ peer: this.peer, reason: problem }, 'no link');
  }

  /** Notes a problem of a connection that may not be the peer's. Not logged, since anybody can cause it. */
  noteHearsay(problem: string): void {
    if (!this.up) this.#problem = problem;
  }

  /** Notes a disagreement that only a user can end. The next good connection clears it. */
  disagree(error: MpcError): void {
    if (this.up) return;
    this.note(withHint(error), 'warn');
    this.#disagreement = error;
    this.#events.changed();
  }

  /** Queues a message. Rejects with `PEER_LEFT` while the peer is lost. */
  send(body: Uint8Array): Promise<void> {
    if (this.#lost !== undefined) return Promise.reject(this.#lost);
    if (this.#outbox.empty) this.#acknowledgedAt = performance.now();
    this.#outbox.add(body);
    this.#flushSoon();
    // Later, because the loss of a peer must not surprise a caller that is sending.
    if (this.#isOverfull) process.nextTick(() => this.#isOverfull && this.#giveUpUnresponsive());
    return Promise.resolve();
  }

  /** What this side's hello says of the link. */
  introduction(): Pick<Hello, 'incarnation' | 'resume'> {
    const resume = this.#known && { incarnation: this.#known, received: this.#received };
    return { incarnation: this.#incarnation, resume: resume ?? null };
  }

  /**
   * Handles the peer's hello: continues where both sides stopped, or starts again with a new incarnation. Returns why the
   * connection cannot be used, if so.
   */
  meet(hello: Hello): Refusal | undefined {
    if (this.#retired.includes(toHex(hello.incarnation))) return 'superseded';
    if (this.#known !== undefined && !equalBytes(this.#known, hello.incarnation)) {
      this.#retire(this.#known);
      this.#lose(
        `${this.peer} was restarted, or lost sight of this party for too long`,
        'start the operation again on all parties',
      );
    }
    this.#known = hello.incarnation;
    const resume = hello.resume;
    const received = resume && equalBytes(resume.incarnation, this.#incarnation) ? resume.received : 0;
    return this.#outbox.resume(received) ? undefined : 'inconsistent';
  }

  /**
   * Uses `connection` from now on instead of any earlier one, at most until the peer's `certificate` expires. Both hellos
   * have been exchanged.
   */
  attach(connection: Connection, certificate: ShownCertificate): void {
    const previous = this.#connection;
    this.#connection = connection;
    this.#present = { since: new Date(), certificate };
    this.#roundTripMillis = undefined;
    this.#shortestMillis = undefined;
    this.#lost = undefined;
    this.#problem = undefined;
    this.#disagreement = undefined;
    this.#heardAt = performance.now();
    this.#acknowledgedAt = performance.now();
    this.#due = { ack: false, ping: true, pong: undefined };
    clearTimeout(this.#goneTimer);
    previous?.destroy('replaced by a newer connection');
    void connection.closed.then((reason) => this.#detached(connection, reason));
    if (previous === undefined) {
      this.#logger.info({ peer: this.peer }, 'link up');
      this.#events.changed();
    }
    // Last, because frames that have arrived already are handled at once. They may end the link.
    connection.use({
      frame: (frame) => this.#receive(connection, frame),
      heard: () => {
        this.#heardAt = performance.now();
      },
      drained: () => this.#flush(),
    });
    this.#flushSoon();
  }

  /**
   * Closes the present connection, so that another one is made. That one sends again what was not acknowledged. Resolves
   * when this one is closed.
   */
  async remake(reason: string): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined) return;
    connection.end(reason);
    this.#detached(connection, reason);
    await connection.closed;
  }

  /**
   * Called at regular intervals. Pings the peer, or closes the connection when it was silent for too long or the peer's
   * certificate has expired. If this process was `heldUp`, it could not hear the peer, and the silence counts from now.
   */
  tick(heldUp: boolean): void {
    if (this.#connection === undefined || this.#present === undefined) return;
    if (Date.now() >= this.#present.certificate.expires.getTime()) {
      this.#refuse(this.#connection, 'expired');
      return;
    }
    const now = performance.now();
    if (heldUp) {
      this.#heardAt = now;
      this.#acknowledgedAt = now;
    }
    if (now - this.#heardAt > this.#limits.silentMillis) {
      this.#connection.destroy(`silent for ${this.#limits.silentMillis / 1000} s`);
      return;
    }
    if (!this.#outbox.empty && now - this.#acknowledgedAt > this.#limits.unacknowledgedMillis) {
      this.#giveUpUnresponsive();
      return;
    }
    this.#due.ping = true;
    this.#flush();
  }

  /** Resolves when all messages are acknowledged, or the peer is not known. */
  settled(): Promise<void> {
    if (this.#outbox.empty || this.#known === undefined) return Promise.resolve();
    return new Promise((resolve) => this.#settling.push(resolve));
  }

  /** Tells the peer that this party leaves, and ends the link. Resolves when its connection is closed. */
  async leave(error: MpcError): Promise<void> {
    clearTimeout(this.#goneTimer);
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
        break;
      case 'refusal':
        this.#refused(connection, decodeRefusal(frame.body));
        break;
      case 'bye':
        this.#left(connection);
        break;
      case 'hello': // The decoder lets none through after the first frame.
        break;
    }
  }

  /** The peer has acknowledged `count` more messages, or some that it cannot have received. */
  #acknowledged(connection: Connection, count: number | undefined): void {
    if (count === undefined) this.#refuse(connection, 'inconsistent');
    else if (count > 0) this.#acknowledgedAt = performance.now();
    this.#checkSettled();
  }

  #receiveMessage(connection: Connection, number: number, body: Uint8Array): void {
    // Only a faulty peer does that: TLS keeps the order, and each connection continues after the last message received.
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

  #refuse(connection: Connection, refusal: Refusal): void {
    const reason = refusalOfPeer(refusal);
    this.#logger.warn({ peer: this.peer, reason }, 'connection refused');
    connection.end(reason, { kind: 'refusal', body: encodeRefusal(refusal) });
    this.#detached(connection, reason);
  }

  #refused(connection: Connection, refusal: Refusal | undefined): void {
    const reason = refusalByPeer(refusal);
    this.#logger.warn({ peer: this.peer, reason }, 'connection refused by the peer');
    connection.destroy(reason);
  }

  /** The peer has left. Its process cannot come back, but a later one can. */
  #left(connection: Connection): void {
    if (this.#known !== undefined) this.#retire(this.#known);
    connection.destroy('the peer has left');
    this.#logger.info({ peer: this.peer }, 'peer left');
    this.#lose(`${this.peer} has ended`, `read what ${this.peer} printed last`);
    this.note('the peer has ended');
  }

  /** Forgets the present connection, and returns it. */
  #release(): Connection | undefined {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#present = undefined;
    this.#roundTripMillis = undefined;
    return connection;
  }

  #detached(connection: Connection, reason: string): void {
    if (connection !== this.#connection) return;
    this.#release();
    this.#problem = `connection lost: ${reason}`;
    this.#logger.warn({ peer: this.peer, reason }, 'link down');
    const { goneMillis } = this.#limits;
    const left = goneMillis - (performance.now() - this.#heardAt);
    const silence = `${this.peer} has not been heard from for ${goneMillis / 1000} s`;
    const gone = () => this.#giveUp(`${silence} (${this.#problem})`);
    this.#goneTimer = setTimeout(gone, Math.max(0, left)).unref();
    this.#events.changed();
  }

  /** Gives up a peer that may still run and come back. So this side changes its incarnation. */
  #giveUp(message: string): void {
    this.#incarnation = randomBytes(INCARNATION_BYTES);
    this.#lose(
      message,
      `check that ${this.peer} is running and reachable, then start the operation again on all parties`,
    );
  }

  /** More waits for the peer than it may cost this party. */
  get #isOverfull(): boolean {
    return this.#outbox.bytes > this.#limits.queuedBytes;
  }

  /**
   * Gives up a peer that does not acknowledge what it is sent. It could otherwise ask for answers until this party has no
   * memory left, and hold up every operation that waits for it.
   */
  #giveUpUnresponsive(): void {
    if (this.#connection !== undefined) this.#refuse(this.#connection, 'unacknowledged');
    this.#giveUp(`${this.peer} does not acknowledge what it is sent`);
  }

  #retire(incarnation: Uint8Array): void {
    this.#retired = [...this.#retired, toHex(incarnation)].slice(-RETIRED);
  }

  /** Forgets the peer's incarnation and all unfinished messages, and reports the loss. */
  #lose(message: string, hint: string): void {
    const error = new MpcError('PEER_LEFT', message, { hint, culprits: [this.peer] });
    const wasUp = this.up;
    this.#release()?.destroy(message);
    clearTimeout(this.#goneTimer);
    this.#known = undefined;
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
   * Flushes in a microtask, so that messages sent together leave in one write. `process.nextTick` would be too late: the sender
   * would compute its next round first, while the peer waits.
   */
  #flushSoon(): void {
    if (this.#flushing || this.#connection === undefined) return;
    this.#flushing = true;
    queueMicrotask(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  /** Writes what is due until the socket is full. The rest stays in the outbox. */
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
