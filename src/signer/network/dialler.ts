/**
 * Dials one peer (opens a connection to it) whenever there is no connection. Each new connection is attached
 * to the peer's `Link`, the object that delivers messages to that peer across reconnections.
 */

import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { afterRunning, systemClock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { connectOptions } from './connect-options.js';
import type { Connection } from './connection.js';
import { HandshakeError } from './handshake.js';
import type { TransportLimits } from './limits.js';
import type { Link } from './link.js';
import { formatAddress, type ListenAddress } from './listener.js';

export interface DialTarget extends ListenAddress {
  readonly tls: ConnectionOptions;
}

/** How often the time limit of a handshake may double. */
const MAX_DOUBLINGS = 2;

const wait = (millis: number, signal: AbortSignal): Promise<void> =>
  pause(millis, undefined, { signal, ref: false }).catch(() => {});

export class Dialler {
  readonly #link: Link;
  readonly #route: () => DialTarget;
  readonly #limits: TransportLimits;
  readonly #handshake: (socket: TLSSocket) => Promise<Connection>;
  readonly #stopped = new AbortController();
  /**
   * The open sockets that are not attached to the link. Such a socket is still in its handshake, or is being
   * closed because one side has refused the connection.
   */
  readonly #sockets = new Set<TLSSocket>();
  #failures = 0;
  /**
   * How many attempts in a row the peer has accepted, but answered too slowly. Each doubles the next time
   * limit. With a fixed limit, a peer that always needs longer would never connect.
   */
  #slowAttempts = 0;
  /** Ends the pause after a failure. */
  #backoff: AbortController | undefined;

  /**
   * `route` returns the peer's current address, and is called before each connection attempt. `handshake`
   * runs the handshake on a connected socket, and attaches the resulting connection to `link`.
   */
  constructor(
    link: Link,
    route: () => DialTarget,
    limits: TransportLimits,
    handshake: (socket: TLSSocket) => Promise<Connection>,
  ) {
    this.#link = link;
    this.#route = route;
    this.#limits = limits;
    this.#handshake = handshake;
  }

  /**
   * Keeps dialling until {@link stop} is called. The peer gets `headStartMillis` to dial first: at the start,
   * and after the end of a connection that the peer has opened.
   */
  async run(headStartMillis: number): Promise<void> {
    const { redialMillis, redialMaxMillis } = this.#limits;
    const { signal } = this.#stopped;
    if (headStartMillis > 0) await wait(headStartMillis, signal);
    for (; !signal.aborted; this.#failures += 1) {
      const isDialled = this.#link.up;
      if (isDialled) await this.#link.whenDown();
      // Reset the backoff after a connection that worked, because the peer is probably still running.
      if (isDialled || (await this.#dial())) {
        this.#failures = 0;
        this.#slowAttempts = 0;
      }
      if (signal.aborted) return;
      // The pause is a random value between 50 and 100 % of `longest`. Otherwise parties that lost their
      // connections at the same moment would all dial again at the same moment.
      const longest = Math.min(redialMaxMillis, redialMillis * 2 ** Math.min(this.#failures, 20));
      this.#backoff = new AbortController();
      await wait(longest * (randomInt(500, 1000) / 1000), this.#backoff.signal);
      if (isDialled && headStartMillis > 0) await wait(headStartMillis, signal);
    }
  }

  /**
   * Aborts any handshake in progress, and dials again without the backoff. A new certificate or pin may have
   * removed the cause of the earlier failures.
   */
  restart(reason: string): void {
    this.#failures = 0;
    this.#backoff?.abort();
    for (const socket of this.#sockets) socket.destroy(new Error(reason));
  }

  /** Stops dialling. An established connection stays open. */
  stop(): void {
    this.#stopped.abort();
    this.restart('stopped');
  }

  /** Dials once, and waits until the connection has ended. Returns whether the handshake succeeded. */
  async #dial(): Promise<boolean> {
    const { host, port, tls } = this.#route();
    const socket = connect({ ...tls, ...connectOptions(), host, port });
    const millis = this.#limits.handshakeMillis * 2 ** Math.min(this.#slowAttempts, MAX_DOUBLINGS);
    let isSlow = false;
    const timer = afterRunning(systemClock, millis, () => {
      isSlow = !socket.connecting;
      socket.destroy(new Error(`no answer in ${millis / 1000} s`));
    });
    socket.once('connect', () => {
      this.#link.isPortOpen = true;
    });
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    // Ignore the event here. The call `once(socket, 'secureConnect')` below reports errors while connecting,
    // and `Connection` reports later ones.
    socket.on('error', () => {});
    socket.setNoDelay(true);
    try {
      await once(socket, 'secureConnect');
      const connection = await this.#handshake(socket);
      timer[Symbol.dispose]();
      this.#sockets.delete(socket);
      await connection.closed;
      return true;
    } catch (error) {
      this.#link.isPortOpen = isSlow;
      this.#slowAttempts = isSlow ? this.#slowAttempts + 1 : 0;
      const level = error instanceof HandshakeError ? 'warn' : 'info';
      // An `MpcError` here means that the peer runs an incompatible version. The handshake has already
      // recorded that in the link, so do not record it again.
      if (!this.#stopped.signal.aborted && !(error instanceof MpcError))
        this.#link.note(dialProblem(error, formatAddress({ host, port })), level);
      return false;
    } finally {
      timer[Symbol.dispose]();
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
