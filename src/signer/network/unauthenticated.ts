/**
 * Limits incoming connections that are not authenticated yet. Each connection must authenticate within a time
 * limit, and the number of such connections is limited too.
 *
 * When there are too many, this code finds the IP address with the most connections, and drops the oldest
 * connection from that address. An attacker who opens many connections therefore loses its own connections
 * first. A client that authenticates quickly still gets through.
 */
import type { Socket } from 'node:net';
import { afterRunning, systemClock } from '../../core/clock.js';

interface UnauthenticatedConnection {
  readonly socket: Socket;
  readonly address: string;
  readonly timer: Disposable;
  readonly closed: () => void;
  reason: string;
  isSilent?: true;
}

export interface UnauthenticatedConnectionsOptions {
  readonly most: number;
  /** How long a connection may take to authenticate. */
  readonly millis: number;
  /** Called for each connection that was closed or dropped before it was authenticated. */
  readonly dropped?: (address: string, reason: string) => void;
}

/**
 * Returns a string that identifies a connection. It is the same for a TCP socket and for the TLS socket on
 * top of it.
 */
export const connectionName = (socket: Socket): string =>
  [socket.localAddress, socket.localPort, socket.remoteAddress, socket.remotePort].join(' ');

export class UnauthenticatedConnections {
  readonly #options: UnauthenticatedConnectionsOptions;
  /** The connections by {@link connectionName}, oldest first. */
  readonly #unauthenticated = new Map<string, UnauthenticatedConnection>();

  constructor(options: UnauthenticatedConnectionsOptions) {
    this.#options = options;
  }

  /** Starts to track a new connection, which must authenticate within `millis` milliseconds. */
  add(socket: Socket, millis: number = this.#options.millis): void {
    const name = connectionName(socket);
    const { remoteAddress: address } = socket;
    if (address === undefined || socket.destroyed) {
      socket.destroy(); // The socket is already closed.
      return;
    }
    this.#forget(name);
    const late = () => this.#drop(name, 'not identified in time');
    const timer = afterRunning(systemClock, millis, late);
    const closed = () => this.#drop(name);
    const reason = 'closed before it was identified';
    this.#unauthenticated.set(name, { socket, address, timer, closed, reason });
    socket.once('close', closed);
    if (this.#unauthenticated.size > this.#options.most) this.#evictOne();
  }

  /** Stops tracking a connection, because it has been authenticated. */
  identified(name: string): void {
    this.#forget(name);
  }

  /** Keeps the end of this connection from being reported. */
  silence(name: string): void {
    const connection = this.#unauthenticated.get(name);
    if (connection !== undefined) connection.isSilent = true;
  }

  /** Stores the reason that is reported when this connection closes. */
  setCloseReason(name: string, reason: string): void {
    const connection = this.#unauthenticated.get(name);
    if (connection !== undefined) connection.reason = reason;
  }

  dropAll(reason: string): void {
    for (const name of [...this.#unauthenticated.keys()]) this.#drop(name, reason);
  }

  /** Drops all connections without reporting them. */
  close(): void {
    for (const name of [...this.#unauthenticated.keys()]) this.#forget(name)?.socket.destroy();
  }

  #evictOne(): void {
    const names = new Map<string, string[]>();
    for (const [name, { address }] of this.#unauthenticated) {
      const list = names.get(address);
      if (list === undefined) names.set(address, [name]);
      else list.push(name);
    }
    const [most] = [...names.values()].sort((a, b) => b.length - a.length);
    if (most?.[0] !== undefined) this.#drop(most[0], 'pushed out by newer connections');
  }

  /** Drops a connection, and reports `reason`, or the stored reason if none is given. */
  #drop(name: string, reason?: string): void {
    const connection = this.#forget(name);
    if (connection === undefined) return;
    connection.socket.destroy();
    if (!connection.isSilent) this.#options.dropped?.(connection.address, reason ?? connection.reason);
  }

  #forget(name: string): UnauthenticatedConnection | undefined {
    const connection = this.#unauthenticated.get(name);
    if (connection === undefined) return undefined;
    connection.timer[Symbol.dispose]();
    connection.socket.off('close', connection.closed);
    this.#unauthenticated.delete(name);
    return connection;
  }
}
