/**
 * A PKCS#11 token on a Unix socket. Applications load p11-kit's `p11-kit-client.so`, which forwards their
 * calls to this socket. Each signature is an ordinary signing request. Anyone who can open the socket can
 * request signatures, but cannot change anything.
 *
 * This folder implements that token. `wire.ts` encodes p11-kit's protocol, `calls.ts` dispatches the
 * functions, and `application.ts` holds the sessions of one connection. `signing.ts` and `verifying.ts` are
 * the operations of a session. `token.ts`, `attributes.ts` and `certificates.ts` provide the objects.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Pkcs11Settings } from '../../config/settings.js';
import { UndecodableError } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import type { Service } from '../../service/service.js';
import { signUntyped } from '../../service/sign-untyped.js';
import type { ProblemReporter } from '../control/server.js';
import { listenExclusively } from '../control/socket.js';
import { SocketConnections } from '../ssh/connections.js';
import { Pkcs11Application } from './application.js';
import { answerCall, type FailureLogger } from './calls.js';
import { type Pkcs11Signer, Pkcs11SignRequests } from './signing.js';
import { Pkcs11Token } from './token.js';
import { frameOf, GREETING, Pkcs11FrameSplitter } from './wire.js';

/** The client name that this endpoint's requests carry. */
export const PKCS11 = 'pkcs11';

/**
 * The maximum number of requests that wait to be signed. The next constant limits the total size of their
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
   * Listens on the socket. Throws `FILE` if another process is listening there, if other users outside the
   * configured group could access the socket, or if a certificate file or folder is missing.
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
   * Serves one connection. All threads of an application share it, so other calls are answered while one call
   * waits for its signature.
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
          // Wait for the socket to drain, so that an application that does not read cannot fill the memory.
          // Otherwise yield to the event loop, so that a fast application cannot monopolise the daemon.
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

/** Resolves when the socket can take the next response, or when it has closed. */
const drained = (socket: Socket): Promise<void> =>
  new Promise((resolve) => {
    const goOn = (): void => {
      socket.off('drain', goOn).off('close', goOn);
      resolve();
    };
    socket.on('drain', goOn).on('close', goOn);
  });
