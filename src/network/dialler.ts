/** The dialling side: connects to one peer, and connects again each time the connection ends. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { MpcError } from '../core/errors.js';
import type { Connection } from './connection.js';
import { HandshakeError } from './handshake.js';
import type { TransportLimits } from './limits.js';
import type { Link } from './link.js';
import { formatAddress, type ListenAddress } from './listener.js';

/** The address of a peer, and the TLS options for dialling it. */
export interface DialTarget extends ListenAddress {
  readonly tls: ConnectionOptions;
}

export class Dialler {
  readonly #link: Link;
  readonly #route: () => DialTarget;
  readonly #limits: TransportLimits;
  readonly #greet: (socket: TLSSocket) => Promise<Connection>;
  readonly #stopped = new AbortController();
  /**
   * The sockets that are not attached to the link, because they are still in their handshake or are being
   * closed after a refusal.
   */
  readonly #sockets = new Set<TLSSocket>();

  /**
   * `route` is called before each connection attempt. `greet` runs the handshake on a connected socket, and
   * attaches it to `link`.
   */
  constructor(
    link: Link,
    route: () => DialTarget,
    limits: TransportLimits,
    greet: (socket: TLSSocket) => Promise<Connection>,
  ) {
    this.#link = link;
    this.#route = route;
    this.#limits = limits;
    this.#greet = greet;
  }

  /** Keeps dialling until {@link stop} is called. */
  async run(): Promise<void> {
    const { redialMillis, redialMaxMillis } = this.#limits;
    const { signal } = this.#stopped;
    for (let failures = 0; !signal.aborted; failures += 1) {
      // Reset the backoff after a connection that worked, because the peer is probably still running.
      if (await this.#dial()) failures = 0;
      // Half of the pause is random, so that parties that were cut off together do not all dial at the same
      // time.
      const longest = Math.min(redialMaxMillis, redialMillis * 2 ** Math.min(failures, 20));
      await pause(longest * (randomInt(500, 1000) / 1000), undefined, { signal, ref: false }).catch(() => {});
    }
  }

  /** Aborts any handshake in progress, so that the peer is dialled again. */
  restart(reason: string): void {
    for (const socket of this.#sockets) socket.destroy(new Error(reason));
  }

  /** Stops dialling. An established connection stays open. */
  stop(): void {
    this.#stopped.abort();
    for (const socket of this.#sockets) socket.destroy(new Error('stopped'));
  }

  /** Dials once, and waits until the connection has ended. Returns whether the handshake succeeded. */
  async #dial(): Promise<boolean> {
    const { host, port, tls } = this.#route();
    const socket = connect({ ...tls, host, port });
    const late = () => socket.destroy(new Error(`no answer in ${this.#limits.handshakeMillis / 1000} s`));
    const timer = setTimeout(late, this.#limits.handshakeMillis).unref();
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    socket.on('error', () => {}); // Errors are reported by `once` below, and later by the connection.
    socket.setNoDelay(true);
    try {
      await once(socket, 'secureConnect');
      const connection = await this.#greet(socket);
      clearTimeout(timer);
      this.#sockets.delete(socket);
      await connection.closed;
      return true;
    } catch (error) {
      const level = error instanceof HandshakeError ? 'warn' : 'info';
      // An `MpcError` is a version mismatch, which the handshake has already reported to the link.
      if (!this.#stopped.signal.aborted && !(error instanceof MpcError))
        this.#link.note(dialProblem(error, formatAddress({ host, port })), level);
      return false;
    } finally {
      clearTimeout(timer);
    }
  }
}

const DIAL_PROBLEMS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nobody listens there yet',
  ENOTFOUND: 'the host name cannot be resolved',
  EAI_AGAIN: 'the host name cannot be resolved at present',
  ECONNRESET: 'the connection was closed during the handshake',
};

/** Returns a message for the user that explains why dialling `address` failed. */
function dialProblem(error: unknown, address: string): string {
  if (error instanceof HandshakeError) return error.message;
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === undefined) return `${message} (${address})`;
  if (code.startsWith('ERR_SSL')) return `the server at this address is not a party: ${code} (${address})`;
  return `${DIAL_PROBLEMS[code] ?? code} (${address})`;
}
