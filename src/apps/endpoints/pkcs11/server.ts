/**
 * The PKCS#11 endpoint, on a Unix socket. It makes the daemon look like a hardware security device, which
 * PKCS#11 calls a token. Applications load the library `p11-kit-client.so` from the p11-kit project, which
 * forwards their calls to this socket. Each signature is an ordinary signing request. Anyone who can open the
 * socket can request signatures, but cannot change anything.
 *
 * This folder implements that token.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { UndecodableError } from '../../../core/codec.js';
import { MpcError } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import type { Pkcs11Settings } from '../../../signer/config/settings.js';
import type { Service } from '../../../signer/service/service.js';
import { signUntyped } from '../../../signer/service/sign-untyped.js';
import type { ProblemReporter } from '../control/server.js';
import { listenExclusively } from '../control/socket.js';
import { drained, SocketConnections } from '../ssh/connections.js';
import { Pkcs11Application } from './application.js';
import { answerCall, type FailureLogger } from './calls.js';
import { type Pkcs11Signer, Pkcs11SignRequests } from './signing.js';
import { Pkcs11Token } from './token.js';
import { frameOf, GREETING, Pkcs11FrameSplitter } from './wire.js';

/** The name that appears as the client in this endpoint's signing requests. */
export const PKCS11 = 'pkcs11';

/**
 * The maximum number of requests that wait to be signed. `MAX_WAITING_BYTES` limits the total size of their
 * messages.
 */
export const MAX_WAITING = 1024;
export const MAX_WAITING_BYTES = 16 * 1024 * 1024;

const MAX_REASON = 1000;

export class Pkcs11Server {
  readonly #server: Server;
  readonly #connections: SocketConnections;
  readonly #service: Service;
  readonly #token: Pkcs11Token;
  readonly #log: FailureLogger;
  #waiting = 0;
  #waitingBytes = 0;

  private constructor(settings: Pkcs11Settings, service: Service, notice: ProblemReporter) {
    this.#service = service;
    this.#log = (reason, cause) => notice(`pkcs11: ${legible(reason, MAX_REASON)}`, cause);
    this.#token = new Pkcs11Token(service.context.store, settings, this.#log);
    this.#connections = new SocketConnections(service.context.clock);
    this.#server = createServer((socket) => {
      socket.on('error', () => {}); // A 'close' event always follows.
      if (this.#connections.admit(socket)) void this.#serve(socket);
      else this.#log('too many clients are active');
    });
  }

  /**
   * Listens on the socket. Throws `FILE` in these cases:
   *
   * - Another process is listening there.
   * - Other users could access the socket, apart from the members of the configured group.
   * - A certificate file or folder is missing.
   */
  static async listen(
    settings: Pkcs11Settings,
    service: Service,
    notice: ProblemReporter,
  ): Promise<Pkcs11Server> {
    const endpoint = new Pkcs11Server(settings, service, notice);
    await listenExclusively(endpoint.#server, settings.socket, settings.group);
    return endpoint;
  }

  /** Closes the endpoint immediately. Requests that wait for approval are withdrawn. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#connections.closeAll();
    await closed;
  }

  /**
   * Serves one connection. All threads of an application share the connection. So while one call waits for
   * its signature, other calls must still be answered.
   */
  async #serve(socket: Socket): Promise<void> {
    const application = new Pkcs11Application(
      this.#token,
      new Pkcs11SignRequests(this.#sign, this.#service.context.clock),
    );
    const frames = new Pkcs11FrameSplitter();
    let waiting = 0;
    const send = (tag: number, body: Uint8Array): void => {
      socket.write(frameOf({ tag, body }));
      this.#connections.note(socket, waiting > 0);
    };
    const count = (): void =>
      this.#connections.hold(socket, frames.held + application.held + socket.writableLength);
    socket.once('close', () => application.closeAll());
    socket.write(GREETING);
    try {
      for await (const chunk of socket as AsyncIterable<Buffer>) {
        for (const { tag, body } of frames.add(chunk)) {
          if (socket.destroyed) return;
          const answer = answerCall(application, body, this.#log);
          if (answer instanceof Promise) {
            waiting += 1;
            this.#connections.note(socket, true);
            void answer.then((late) => {
              waiting -= 1;
              send(tag, late);
            });
          } else send(tag, answer);
          count();
          // If the socket's write buffer is full, wait for it to drain. Otherwise unread responses could fill
          // the memory. In any case, yield to the event loop, so that one application cannot block the
          // daemon.
          await (socket.writableNeedDrain ? drained(socket) : nextTurn());
        }
        count();
      }
    } catch (error) {
      if (error instanceof UndecodableError) this.#log(`a connection is closed: ${error.message}`);
      socket.destroy();
    }
  }

  readonly #sign: Pkcs11Signer = async (key, signed, signal) => {
    // Refuse to sign if an API client has this endpoint's name. Otherwise the approval rules for that client
    // would apply to anyone who can open the socket.
    if (this.#service.clients.has(PKCS11))
      throw new MpcError(
        'USAGE',
        `a client is named ${PKCS11}, which is the name of this endpoint in requests`,
        {
          hint: `give that client another name, and run: ecdsa-mpc clients remove ${PKCS11}`,
        },
      );
    const bytes = 'message' in signed ? signed.message.length : 0;
    if (this.#waiting >= MAX_WAITING || this.#waitingBytes + bytes > MAX_WAITING_BYTES)
      throw new MpcError('USAGE', 'too many requests wait to be signed');
    this.#waiting += 1;
    this.#waitingBytes += bytes;
    try {
      return await signUntyped(this.#service, key, signed, { client: PKCS11, signal });
    } finally {
      this.#waiting -= 1;
      this.#waitingBytes -= bytes;
    }
  };
}
