/**
 * The server side of the control socket: a Unix socket on which a daemon accepts commands from its own system
 * user only.
 *
 * This folder contains both sides of that socket.
 *
 * A client sends its command, the "request", as one line of JSON. The daemon responds with lines of JSON:
 * progress events, the result, and `{"event":"end"}`. If the command fails, the response ends with an `error`
 * event instead. If a response has neither `end` nor `error`, the daemon has exited. Clients must ignore
 * empty lines.
 *
 * A client may half-close the connection after the command, which means that it closes only its sending side.
 * `socat` does this. Such a client still gets its response. If it later disconnects completely, the daemon
 * notices that only when a write fails. So the daemon periodically sends such a client an empty line.
 */

import { createServer, type Server, type Socket } from 'node:net';
import { whenAborted } from '../../../core/abort-signal.js';
import { Semaphore } from '../../../core/condition.js';
import { describeError, invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { asciiJson } from '../../../core/untrusted.js';
import { writeTogether } from '../../../signer/network/write-together.js';
import { LineSplitter } from './lines.js';
import { listenExclusively, MAX_REQUEST_BYTES } from './socket.js';

export interface ControlLimits {
  /** The maximum size of a request. */
  readonly requestBytes: number;
  /** How long a client may take to send its request. */
  readonly requestMillis: number;
  /**
   * The maximum number of clients served at once. The server accepts more connections than this, so that it
   * can send the extra clients a "too many clients" error.
   */
  readonly connections: number;
  /**
   * The maximum number of clients whose requests may have to wait for approval. These clients do not count
   * against `connections`, so that they cannot lock out the operator.
   */
  readonly waiting: number;
  /** The maximum total size of the requests that may have to wait for approval. */
  readonly waitingBytes: number;
  /** A client is disconnected if more than this many bytes of its response are waiting to be read. */
  readonly unreadBytes: number;
  /** How often the daemon checks whether a client that has half-closed its connection is still there. */
  readonly probeMillis: number;
  /**
   * How long a client may take to read the rest of its response, once the daemon has written the last line.
   * When the daemon stops, it also waits this long for running requests to end.
   */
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

/**
 * The maximum number of requests that start in one turn of the event loop. If many requests arrive at once,
 * the first ones then reach the peers without waiting until this daemon has read all the others.
 */
const REQUESTS_PER_TURN = 8;

export interface ControlConnection {
  /**
   * Sends an event to the client. It must not be `end` or `error`, because those end the response. Does
   * nothing after the client has disconnected.
   */
  emit(event: object): void;
  /** Aborted if the client disconnects before its response is complete, or if the daemon stops. */
  readonly signal: AbortSignal;
}

export type MayWaitPredicate = (request: unknown) => boolean;

/**
 * Executes a request and returns the result event. If the handler throws, the client gets an `error` event.
 */
export type ControlHandler = (request: unknown, connection: ControlConnection) => Promise<object>;

/** Writes a problem to the daemon's log. `what` must not contain text from a client. */
export type ProblemReporter = (what: string, error?: unknown) => void;

export interface ControlOptions {
  readonly path: string;
  /** The name of the daemon's party, which `error` events include. */
  readonly party: PartyName;
  readonly handle: ControlHandler;
  /** Whether a request may have to wait for approval. Default: false for all requests. */
  readonly mayWait?: MayWaitPredicate | undefined;
  /**
   * Whether a request is so urgent that it is served even when the limit on clients is reached. An example is
   * a freeze. Default: false for all requests.
   */
  readonly isEmergency?: (request: unknown) => boolean;
  readonly notice?: ProblemReporter;
  readonly limits?: Partial<ControlLimits>;
}

/** The state and options that all connections of a server share. */
interface ControlServerContext extends Omit<ControlOptions, 'path'> {
  readonly notice: ProblemReporter;
  readonly limits: ControlLimits;
  /** How much of each limit is in use. The field names are those of {@link ControlLimits}. */
  readonly served: { waiting: number; waitingBytes: number; connections: number };
  readonly turn: Semaphore;
}

export class ControlServer {
  readonly #server: Server;
  readonly #context: ControlServerContext;
  readonly #callers = new Set<ControlConnectionHandler>();
  #closing: Promise<void> | undefined;

  private constructor(context: ControlServerContext) {
    this.#context = context;
    this.#server = createServer({ allowHalfOpen: true }, (socket) => this.#connected(socket));
    this.#server.maxConnections = 2 * context.limits.connections + context.limits.waiting;
  }

  /**
   * Listens at `path`. The caller must hold the lock on the party's state folder, so that two daemons cannot
   * start at once. Throws `FILE` if a daemon is already listening there, if the path exists and is not a
   * socket, or if other users could access the socket.
   */
  static async listen({ path, limits, notice = () => {}, ...rest }: ControlOptions): Promise<ControlServer> {
    const control = new ControlServer({
      ...rest,
      notice,
      limits: { ...DEFAULT_LIMITS, ...limits },
      served: { waiting: 0, waitingBytes: 0, connections: 0 },
      turn: new Semaphore(REQUESTS_PER_TURN),
    });
    await listenExclusively(control.#server, path);
    control.#server.on('error', (error) => notice('a client could not be accepted', error));
    return control;
  }

  /**
   * Removes the socket, aborts all requests and notifies their clients. Resolves when all connections are
   * closed, after `lingerMillis` at the latest.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  #connected(socket: Socket): void {
    const caller = new ControlConnectionHandler(socket, this.#context);
    this.#callers.add(caller);
    socket.once('close', () => this.#callers.delete(caller));
    void caller.serve();
  }

  async #close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const caller of this.#callers) caller.stop();
    const timeoutTimer = setTimeout(() => {
      for (const caller of this.#callers) caller.drop();
    }, this.#context.limits.lingerMillis);
    await closed;
    clearTimeout(timeoutTimer);
  }
}

const tooMany = (): MpcError =>
  new MpcError('UNREACHABLE', 'the daemon has too many clients at present', { hint: 'try again later' });

const badRequest = (what: string): MpcError =>
  new MpcError('USAGE', `the request ${what}`, { hint: 'send one object of JSON in one line' });

interface RequestLine {
  readonly value: unknown;
  readonly bytes: number;
}

class ControlConnectionHandler {
  readonly #socket: Socket;
  readonly #context: ControlServerContext;
  readonly #abortController = new AbortController();
  #probe: NodeJS.Timeout | undefined;
  /** Whether the last line has been sent, or the client has disconnected. */
  #isFinished = false;

  constructor(socket: Socket, context: ControlServerContext) {
    this.#socket = socket;
    this.#context = context;
    socket.on('error', () => {}); // A 'close' event always follows.
    socket.once('close', () => this.#onDisconnect());
  }

  async serve(): Promise<void> {
    const { signal } = this.#abortController;
    try {
      const request = await this.#read();
      const mayWait = this.#context.mayWait?.(request?.value);
      if (!this.#context.isEmergency?.(request?.value)) this.#reserve(mayWait ? 'waiting' : 'connections', 1);
      if (mayWait) this.#reserve('waitingBytes', request?.bytes ?? 0);
      this.#probeAfterHalfClose();
      // Take one of the `REQUESTS_PER_TURN` slots, and free it in the next turn of the event loop.
      const place = await this.#context.turn.enter(signal);
      setImmediate(() => place[Symbol.dispose]());
      if (request !== undefined)
        this.#emit(await this.#context.handle(request.value, { emit: (event) => this.#emit(event), signal }));
      this.#finish({ event: 'end' });
    } catch (cause) {
      this.refuse(this.#toClientError(cause));
    }
  }

  /**
   * Reserves `size` units of the limit that `place` names, until the connection closes. Throws `UNREACHABLE`
   * if that would exceed the limit.
   */
  #reserve(place: keyof ControlServerContext['served'], size: number): void {
    const { served, limits } = this.#context;
    if (served[place] + size > limits[place]) throw tooMany();
    served[place] += size;
    this.#socket.once('close', () => {
      served[place] -= size;
    });
  }

  /** Ends the response with an `error` event. */
  refuse(error: MpcError): void {
    this.#socket.resume();
    this.#finish({ event: 'error', party: this.#context.party, ...describeError(error) });
  }

  /** Aborts the request because the daemon is stopping. */
  stop(): void {
    if (this.#isFinished) return;
    this.#abortController.abort(
      new MpcError('UNREACHABLE', 'the daemon is stopping', {
        hint: 'start the daemon again; `ecdsa-mpc audit show` tells what became of the request',
      }),
    );
  }

  drop(): void {
    this.#socket.destroy();
    this.#onDisconnect();
  }

  /**
   * Returns the error to send to the client. The details of an internal error go only to the daemon's log.
   */
  #toClientError(cause: unknown): MpcError {
    if (cause instanceof MpcError) return cause;
    this.#context.notice('a request has failed', cause);
    return new MpcError('BUG', 'the daemon has failed at this request', { hint: "look at the daemon's log" });
  }

  /**
   * Reads the request line. Resolves to undefined if the client closes the connection without sending
   * anything.
   */
  #read(): Promise<RequestLine | undefined> {
    const { requestBytes, requestMillis } = this.#context.limits;
    const lines = new LineSplitter(requestBytes);
    const { signal } = this.#abortController;
    return new Promise<RequestLine | undefined>((resolve, reject) => {
      const timeoutTimer = setTimeout(
        () => reject(badRequest('did not come in time')),
        requestMillis,
      ).unref();
      const ended = () => (lines.begun ? reject(badRequest('has no end')) : resolve(undefined));
      const received = (chunk: Buffer) => {
        try {
          const [line] = lines.push(chunk);
          if (line !== undefined) resolve({ value: parse(line), bytes: Buffer.byteLength(line) });
        } catch (error) {
          reject(error instanceof RangeError ? badRequest(error.message) : error);
        }
      };
      const stopListening = whenAborted(signal, reject);
      this.#socket.on('data', received).once('end', ended);
      this.#stopReading = () => {
        clearTimeout(timeoutTimer);
        stopListening();
        this.#socket.off('data', received).off('end', ended).resume();
      };
    }).finally(() => this.#stopReading());
  }

  #stopReading: () => void = () => {};

  /**
   * Once the client has half-closed the connection, writes empty lines periodically to detect when it
   * disconnects.
   */
  #probeAfterHalfClose(): void {
    const probe = () => {
      if (this.#isFinished) return;
      this.#socket.write('\n');
      this.#probe = setTimeout(probe, this.#context.limits.probeMillis).unref();
    };
    if (this.#socket.readableEnded) probe();
    else this.#socket.once('end', probe);
  }

  #emit(event: object): void {
    const { event: name } = event as { event?: unknown };
    invariant(name !== 'end' && name !== 'error', 'a request ends by the end of its handler');
    if (this.#isFinished) return;
    if (this.#socket.writableLength > this.#context.limits.unreadBytes) {
      this.#context.notice('dropped a client that does not read');
      this.drop();
      return;
    }
    writeTogether(this.#socket);
    this.#socket.write(`${asciiJson(event)}\n`);
  }

  #finish(last: object): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    clearTimeout(this.#probe);
    this.#socket.end(`${asciiJson(last)}\n`);
    const timeoutTimer = setTimeout(() => this.#socket.destroy(), this.#context.limits.lingerMillis).unref();
    this.#socket.once('close', () => clearTimeout(timeoutTimer));
  }

  #onDisconnect(): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    clearTimeout(this.#probe);
    this.#abortController.abort(new MpcError('INTERRUPTED', 'the client has gone'));
  }
}

/** Parses a request line. Throws `USAGE` if it is not JSON or has a duplicate field. */
function parse(line: string): unknown {
  const value = jsonOf(line, 'the request', 'USAGE');
  if (value === undefined) throw badRequest('is not JSON');
  return value;
}
