/** An HTTP or HTTPS server that limits the connections, time and header size that clients can use. */
import { createServer as createHttpServer, type Server } from 'node:http';
import { createServer as createHttpsServer, type Server as HttpsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { getRequestListener } from '@hono/node-server';
import type { Hono } from 'hono';
import type { BlankSchema, Env } from 'hono/types';
import type { UnauthenticatedConnections } from '../../../signer/network/unauthenticated.js';
import { type EndpointAddress, listenAt } from './listen.js';

const MAX_CONNECTIONS = 2_560;

/** A certificate and its private key, both in PEM format. */
export interface TlsIdentity {
  readonly cert: string;
  readonly key: string;
}

export interface HttpOptions<E extends Env> {
  readonly address: EndpointAddress;
  /** The server's TLS certificate and key. Without them, the server speaks plain HTTP. */
  readonly identity?: TlsIdentity | undefined;
  readonly app: Hono<E, BlankSchema>;
  /** The name of the settings field that contains the address, for error messages. */
  readonly setting: string;
  /**
   * Limits the number and the lifetime of unauthenticated connections. The server adds each new connection to
   * this pool. When `app` has authenticated a connection, `app` must remove it by calling
   * `unauthenticated.identified`.
   */
  readonly unauthenticated?: UnauthenticatedConnections | undefined;
  /** How long an idle connection stays open for another request. Default: five seconds. */
  readonly keepAliveMillis?: number | undefined;
  /** Longer headers get status 431. Default: 16 KiB. */
  readonly maxHeaderBytes?: number | undefined;
}

export class HttpServer {
  readonly #server: Server | HttpsServer;
  /** All open connections, including those that have not completed the TLS handshake. */
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server | HttpsServer, unauthenticated: UnauthenticatedConnections | undefined) {
    this.#server = server;
    server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
      unauthenticated?.add(socket);
    });
  }

  /** Throws `PORT` when the address cannot be listened on. */
  static async listen<E extends Env>({
    address,
    identity,
    app,
    setting,
    unauthenticated,
    keepAliveMillis = 5_000,
    maxHeaderBytes = 16 * 1024,
  }: HttpOptions<E>): Promise<HttpServer> {
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
    const limits = {
      headersTimeout: 10_000,
      requestTimeout: 30_000,
      keepAliveTimeout: keepAliveMillis,
      connectionsCheckingInterval: 1_000,
      maxHeaderSize: maxHeaderBytes,
    };
    const server =
      identity === undefined
        ? createHttpServer(limits, listener)
        : createHttpsServer({ ...limits, ...identity, minVersion: 'TLSv1.3' }, listener);
    const http = new HttpServer(server, unauthenticated);
    server.maxConnections = MAX_CONNECTIONS;
    // Disconnect clients that do not read their response. The timeout must exceed one minute, because the
    // daemon may wait that long for a result before it responds.
    server.timeout = 90_000;
    await listenAt(server, address, setting);
    return http;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Switches to another certificate for new connections. */
  renew(identity: TlsIdentity): void {
    if ('setSecureContext' in this.#server)
      this.#server.setSecureContext({ ...identity, minVersion: 'TLSv1.3' });
  }

  /** Closes the server and all connections immediately, even if requests are in progress. */
  async close(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
      for (const socket of this.#sockets) socket.destroy();
    });
  }
}
