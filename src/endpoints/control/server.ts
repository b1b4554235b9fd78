/**
 * The control socket of a daemon: a Unix socket through which its user, and nobody else, gives it commands.
 *
 * A client sends one line of JSON, the command. The daemon answers with lines of JSON: events of its progress, the
 * result, and `{"event":"end"}`. An `error` event ends the answer if the command fails. An answer without one of these
 * two ends means that the daemon has gone. Empty lines mean nothing.
 *
 * A client that ends its side of the connection after the command, as `socat` does, still gets its answer. Only a write
 * shows whether such a client has gone, so it is sent an empty line now and then.
 */

import { createServer, type Server, type Socket } from 'node:net';
import { whenAborted } from '../../core/abort-signal.js';
import { Semaphore } from '../../core/condition.js';
import { describeError, invariant, MpcError, type PartyName } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { asciiJson } from '../../core/untrusted.js';
import { writeTogether } from '../../network/write-together.js';
import { Lines } from './lines.js';
import { listenAlone, MAX_REQUEST_BYTES } from './socket.js';

export interface ControlLimits {
  /** Bytes of a request. */
  readonly requestBytes: number;
  /** Time for a client to send its request. */
  readonly requestMillis: number;
  /** Clients at a time. As many more are told that there are too many. */
  readonly connections: number;
  /** Clients whose requests wait for people. They are counted apart, so that they never lock out the operator. */
  readonly waiting: number;
  /** Bytes of these requests together. */
  readonly waitingBytes: number;
  /** A client with more unread bytes than this is dropped. */
  readonly unreadBytes: number;
  /** How often a client that has ended its side is probed. */
  readonly probeMillis: number;
  /** Time for a client to read the rest of its answer, and for a request to end when the daemon stops. */
  readonly lingerMillis: number;
}

export const DEFAULT_LIMITS: ControlLimits = {
  requestBytes: MAX_REQUEST_BYTES,
  requestMillis: 10_000,
  connections: 64,
  waiting: 1024,
  waitingBytes: 256 * 1024 * 1024,
  unreadBytes: 8 * 1024 * 1024,
  probeMillis: 1_000,
  lingerMillis: 5_000,
};

/** The most requests that begin in one turn of the event loop. Peers start on a burst while its rest is read here. */
const REQUESTS_PER_TURN = 8;

/** The client of a request. */
export interface ControlConnection {
  /** Sends an event other than `end` and `error`, which end an answer. Does nothing once the client has gone. */
  emit(event: object): void;
  /** Aborted when the client has gone before its answer was complete, and when the daemon stops. */
  readonly signal: AbortSignal;
}

/** Whether a request may have to wait for people. */
export type WaitingJudge = (request: unknown) => boolean;

/** Carries out a request. Returns the last event of the answer; what it throws is sent as an `error` event. */
export type ControlHandler = (request: unknown, connection: ControlConnection) => Promise<object>;

/** Receives what may be worth a line in the log. Holds texts of this program only, never a client's. */
export type Notice = (what: string, error?: unknown) => void;

export interface ControlOptions {
  readonly path: string;
  /** The party of the daemon, named in its errors. */
  readonly party: PartyName;
  readonly handle: ControlHandler;
  /** Default: none does. */
  readonly mayWait?: WaitingJudge | undefined;
  /** Whether a request is served beyond the limit of clients. Default: none is. */
  readonly isEmergency?: (request: unknown) => boolean;
  readonly notice?: Notice;
  readonly limits?: Partial<ControlLimits>;
}

/** What all connections of a server share. */
interface Context extends Pick<ControlOptions, 'isEmergency'> {
  readonly party: PartyName;
  readonly handle: ControlHandler;
  readonly mayWait: WaitingJudge;
  readonly notice: Notice;
  readonly limits: ControlLimits;
  /** How many clients are served: those whose requests may wait for people, and all others. */
  readonly served: { waiting: number; waitingBytes: number; connections: number };
  readonly turn: Semaphore;
}

export class ControlServer {
  readonly #server: Server;
  readonly #context: Context;
  readonly #callers = new Set<Caller>();
  #closing: Promise<void> | undefined;

  private constructor(context: Context) {
    this.#context = context;
    this.#server = createServer({ allowHalfOpen: true }, (socket) => this.#connected(socket));
    this.#server.maxConnections = 2 * context.limits.connections + context.limits.waiting;
  }

  /**
   * Listens at `path`. The caller holds the lock of the party's state folder, so that no two daemons start at once.
   * Throws `FILE` when a daemon answers there already, when anything but a socket stands there, or when other users could
   * reach it.
   */
  static async listen({
    path,
    limits,
    notice = () => {},
    mayWait = () => false,
    ...rest
  }: ControlOptions): Promise<ControlServer> {
    const control = new ControlServer({
      ...rest,
      notice,
      mayWait,
      limits: { ...DEFAULT_LIMITS, ...limits },
      served: { waiting: 0, waitingBytes: 0, connections: 0 },
      turn: new Semaphore(REQUESTS_PER_TURN),
    });
    await listenAlone(control.#server, path);
    control.#server.on('error', (error) => notice('a client could not be accepted', error));
    return control;
  }

  /**
   * Removes the socket, aborts the requests and tells their clients. Returns when all have ended, after `lingerMillis` at
   * the latest.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  #connected(socket: Socket): void {
    const caller = new Caller(socket, this.#context);
    this.#callers.add(caller);
    socket.once('close', () => this.#callers.delete(caller));
    void caller.serve();
  }

  async #close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const caller of this.#callers) caller.stop();
    const late = setTimeout(() => {
      for (const caller of this.#callers) caller.drop();
    }, this.#context.limits.lingerMillis);
    await closed;
    clearTimeout(late);
  }
}

const tooMany = (): MpcError =>
  new MpcError('UNREACHABLE', 'the daemon has too many clients at present', { hint: 'try again later' });

const badRequest = (what: string): MpcError =>
  new MpcError('USAGE', `the request ${what}`, { hint: 'send one object of JSON in one line' });

/** The value of a client's line, and the length of the line. */
interface Request {
  readonly value: unknown;
  readonly bytes: number;
}

/** Reads, handles and answers the request of one client. */
class Caller {
  readonly #socket: Socket;
  readonly #context: Context;
  readonly #ending = new AbortController();
  #probe: NodeJS.Timeout | undefined;
  /** Whether the last line has been sent, or the client has gone. */
  #over = false;

  constructor(socket: Socket, context: Context) {
    this.#socket = socket;
    this.#context = context;
    socket.on('error', () => {}); // 'close' follows.
    socket.once('close', () => this.#gone());
  }

  async serve(): Promise<void> {
    const { signal } = this.#ending;
    try {
      const request = await this.#read();
      const mayWait = this.#context.mayWait(request?.value);
      if (!this.#context.isEmergency?.(request?.value)) this.#enter(mayWait ? 'waiting' : 'connections', 1);
      if (mayWait) this.#enter('waitingBytes', request?.bytes ?? 0);
      this.#watch();
      const place = await this.#context.turn.enter(signal);
      setImmediate(() => place[Symbol.dispose]());
      if (request !== undefined)
        this.#emit(await this.#context.handle(request.value, { emit: (event) => this.#emit(event), signal }));
      this.#finish({ event: 'end' });
    } catch (cause) {
      this.refuse(this.#judge(cause));
    }
  }

  /** Takes so much room of this kind until the client has gone. Throws `UNREACHABLE` when there is less. */
  #enter(place: keyof Context['served'], size: number): void {
    const { served, limits } = this.#context;
    if (served[place] + size > limits[place]) throw tooMany();
    served[place] += size;
    this.#socket.once('close', () => {
      served[place] -= size;
    });
  }

  /** Answers with an error. */
  refuse(error: MpcError): void {
    this.#socket.resume();
    this.#finish({ event: 'error', party: this.#context.party, ...describeError(error) });
  }

  /** The daemon stops. */
  stop(): void {
    if (this.#over) return;
    this.#ending.abort(
      new MpcError('UNREACHABLE', 'the daemon is stopping', {
        hint: 'start the daemon again; `ecdsa-mpc audit show` tells what became of the request',
      }),
    );
  }

  drop(): void {
    this.#socket.destroy();
    this.#gone();
  }

  /** The error for the client. Details of a fault in the daemon itself go to its log only. */
  #judge(cause: unknown): MpcError {
    if (cause instanceof MpcError) return cause;
    this.#context.notice('a request has failed', cause);
    return new MpcError('BUG', 'the daemon has failed at this request', { hint: "look at the daemon's log" });
  }

  /** The request, or `undefined` if the client sends none. */
  #read(): Promise<Request | undefined> {
    const { requestBytes, requestMillis } = this.#context.limits;
    const lines = new Lines(requestBytes);
    const { signal } = this.#ending;
    return new Promise<Request | undefined>((resolve, reject) => {
      const late = setTimeout(() => reject(badRequest('did not come in time')), requestMillis).unref();
      const ended = () => (lines.begun ? reject(badRequest('has no end')) : resolve(undefined));
      const received = (chunk: Buffer) => {
        try {
          const [line] = lines.push(chunk);
          if (line !== undefined) resolve({ value: parse(line), bytes: line.length });
        } catch (error) {
          reject(error instanceof RangeError ? badRequest(error.message) : error);
        }
      };
      const listening = whenAborted(signal, reject);
      this.#socket.on('data', received).once('end', ended);
      this.#release = () => {
        clearTimeout(late);
        listening();
        this.#socket.off('data', received).off('end', ended).resume();
      };
    }).finally(() => this.#release());
  }

  #release: () => void = () => {};

  /** Probes whether the client is still there after it has ended its side. */
  #watch(): void {
    const probe = () => {
      if (this.#over) return;
      this.#socket.write('\n');
      this.#probe = setTimeout(probe, this.#context.limits.probeMillis).unref();
    };
    if (this.#socket.readableEnded) probe();
    else this.#socket.once('end', probe);
  }

  #emit(event: object): void {
    const { event: name } = event as { event?: unknown };
    invariant(name !== 'end' && name !== 'error', 'a request ends by the end of its handler');
    if (this.#over) return;
    if (this.#socket.writableLength > this.#context.limits.unreadBytes) {
      this.#context.notice('dropped a client that does not read');
      this.drop();
      return;
    }
    writeTogether(this.#socket);
    this.#socket.write(`${asciiJson(event)}\n`);
  }

  #finish(last: object): void {
    if (this.#over) return;
    this.#over = true;
    clearTimeout(this.#probe);
    this.#socket.end(`${asciiJson(last)}\n`);
    const late = setTimeout(() => this.#socket.destroy(), this.#context.limits.lingerMillis).unref();
    this.#socket.once('close', () => clearTimeout(late));
  }

  #gone(): void {
    if (this.#over) return;
    this.#over = true;
    clearTimeout(this.#probe);
    this.#ending.abort(new MpcError('INTERRUPTED', 'the client has gone'));
  }
}

/** The value of a line; throws `USAGE` when it is not JSON, or has a field twice. */
function parse(line: string): unknown {
  const value = jsonOf(line, 'the request', 'USAGE');
  if (value === undefined) throw badRequest('is not JSON');
  return value;
}
