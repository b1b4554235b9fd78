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

/** Where to dial a peer, and how. */
export interface Route extends ListenAddress {
  readonly tls: ConnectionOptions;
}

export class Dialler {
  readonly #link: Link;
  readonly #route: () => Route;
  readonly #limits: TransportLimits;
  readonly #greet: (socket: TLSSocket) => Promise<Connection>;
  readonly #stopped = new AbortController();
  /** Sockets that do not belong to the link: they are in their handshake, or are being closed after a refusal. */
  readonly #sockets = new Set<TLSSocket>();

  /** `route` is asked before each dialling. `greet` attaches a connected socket to `link`. */
  constructor(
    link: Link,
    route: () => Route,
    limits: TransportLimits,
    greet: (socket: TLSSocket) => Promise<Connection>,
  ) {
    this.#link = link;
    this.#route = route;
    this.#limits = limits;
    this.#greet = greet;
  }

  /** Dials until {@link stop}. */
  async run(): Promise<void> {
    const { redialMillis, redialMaxMillis } = this.#limits;
    const { signal } = this.#stopped;
    for (let failures = 0; !signal.aborted; failures += 1) {
      // After a connection that worked, dial again soon: perhaps only the connection was cut.
      if (await this.#dial()) failures = 0;
      // Half of the pause is random, so that parties that were cut off together do not all dial at the same time.
      const longest = Math.min(redialMaxMillis, redialMillis * 2 ** Math.min(failures, 20));
      await pause(longest * (randomInt(500, 1000) / 1000), undefined, { signal, ref: false }).catch(() => {});
    }
  }

  /** Dials again if a handshake is under way. */
  restart(reason: string): void {
    for (const socket of this.#sockets) socket.destroy(new Error(reason));
  }

  /** Ends the dialling. The connection of the link stays. */
  stop(): void {
    this.#stopped.abort();
    for (const socket of this.#sockets) socket.destroy(new Error('stopped'));
  }

  /** Dials once, and waits for the end of the connection. Returns whether the link could use it. */
  async #dial(): Promise<boolean> {
    const { host, port, tls } = this.#route();
    const socket = connect({ ...tls, host, port });
    const late = () => socket.destroy(new Error(`no answer in ${this.#limits.handshakeMillis / 1000} s`));
    const timer = setTimeout(late, this.#limits.handshakeMillis).unref();
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    socket.on('error', () => {}); // `once` below reports it, and later the connection.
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
      // The link knows of a disagreement.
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

/** Tells the user why dialling `address` failed. */
function dialProblem(error: unknown, address: string): string {
  if (error instanceof HandshakeError) return error.message;
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === undefined) return `${message} (${address})`;
  if (code.startsWith('ERR_SSL')) return `the server at this address is not a party: ${code} (${address})`;
  return `${DIAL_PROBLEMS[code] ?? code} (${address})`;
}
