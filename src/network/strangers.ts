/**
 * Incoming connections of which nobody knows yet whose they are. Each has a fixed time, and their number is limited. When
 * there are too many, the oldest one from the most frequent address is dropped. So a flood pushes out itself, and a connection
 * that is identified soon gets through.
 */
import type { Socket } from 'node:net';

interface Stranger {
  readonly socket: Socket;
  readonly address: string;
  readonly timer: NodeJS.Timeout;
  readonly closed: () => void;
  reason: string;
}

export interface StrangersOptions {
  /** How many there may be. */
  readonly most: number;
  /** How long each may take until it is identified. */
  readonly millis: number;
  /** Told of each connection that has ended or was dropped before it was identified. */
  readonly dropped?: (address: string, reason: string) => void;
}

/** Names a connection. A TCP socket and the TLS socket over it have the same name. */
export const connectionName = (socket: Socket): string =>
  [socket.localAddress, socket.localPort, socket.remoteAddress, socket.remotePort].join(' ');

export class Strangers {
  readonly #options: StrangersOptions;
  /** By {@link connectionName}, oldest first. */
  readonly #strangers = new Map<string, Stranger>();

  constructor(options: StrangersOptions) {
    this.#options = options;
  }

  /** `millis` is the time of this connection, from now on. */
  add(socket: Socket, millis: number = this.#options.millis): void {
    const name = connectionName(socket);
    const { remoteAddress: address } = socket;
    if (address === undefined || socket.destroyed) {
      socket.destroy(); // It is closed already.
      return;
    }
    this.#forget(name);
    const late = () => this.#drop(name, 'not identified in time');
    const timer = setTimeout(late, millis).unref();
    const closed = () => this.#drop(name);
    const reason = 'closed before it was identified';
    this.#strangers.set(name, { socket, address, timer, closed, reason });
    socket.once('close', closed);
    if (this.#strangers.size > this.#options.most) this.#makeRoom();
  }

  /** It is known now whose this connection is. */
  identified(name: string): void {
    this.#forget(name);
  }

  /** Notes why this connection is going to end. */
  blame(name: string, reason: string): void {
    const stranger = this.#strangers.get(name);
    if (stranger !== undefined) stranger.reason = reason;
  }

  dropAll(reason: string): void {
    for (const name of [...this.#strangers.keys()]) this.#drop(name, reason);
  }

  /** Drops all, and tells nobody. */
  close(): void {
    for (const name of [...this.#strangers.keys()]) this.#forget(name)?.socket.destroy();
  }

  #makeRoom(): void {
    const names = new Map<string, string[]>();
    for (const [name, { address }] of this.#strangers) {
      const list = names.get(address);
      if (list === undefined) names.set(address, [name]);
      else list.push(name);
    }
    const [most] = [...names.values()].sort((a, b) => b.length - a.length);
    if (most?.[0] !== undefined) this.#drop(most[0], 'pushed out by newer connections');
  }

  /** Drops a connection, for `reason` or the one noted before. */
  #drop(name: string, reason?: string): void {
    const stranger = this.#forget(name);
    if (stranger === undefined) return;
    stranger.socket.destroy();
    this.#options.dropped?.(stranger.address, reason ?? stranger.reason);
  }

  #forget(name: string): Stranger | undefined {
    const stranger = this.#strangers.get(name);
    if (stranger === undefined) return undefined;
    clearTimeout(stranger.timer);
    stranger.socket.off('close', stranger.closed);
    this.#strangers.delete(name);
    return stranger;
  }
}
