/**
 * Tracks and limits the connections of the ssh-agent and of the PKCS#11 endpoint.
 *
 * There is no idle timeout. `ssh` keeps its connection open while it talks to a server, and other
 * applications may keep theirs for days. So a connection is closed only when a limit is reached. Even then,
 * this code tries to spare SSH logins that are in progress.
 */
import type { Socket } from 'node:net';
import type { Clock } from '../../../core/clock.js';

const MAX_CONNECTIONS = 1024;
/**
 * How long a client counts as active after a message. It equals the time that sshd allows for a login
 * (`LoginGraceTime`).
 */
const ACTIVE_MILLIS = 120_000;
/**
 * The maximum total size of the buffers of all connections. The buffers hold unanswered messages and unread
 * responses. Data that is being signed does not count.
 */
const MAX_HELD_BYTES = 16 * 1024 * 1024;

interface ConnectionUsage {
  /** The time of the last message or response. Initially, the time at which the client connected. */
  last: number;
  state: 'silent' | 'spoken' | 'signing';
  held: number;
}

export class SocketConnections {
  readonly #clock: Pick<Clock, 'millis'>;
  /** The open connections, oldest first. */
  readonly #connections = new Map<Socket, ConnectionUsage>();
  #held = 0;

  constructor(clock: Pick<Clock, 'millis'>) {
    this.#clock = clock;
  }

  /**
   * Accepts a new connection. If the limit is reached, closes an idle connection to make space. If all
   * connections are active, closes the new one and returns false.
   */
  admit(socket: Socket): boolean {
    if (this.#connections.size >= MAX_CONNECTIONS) {
      const idlest = this.#connectionToEvict();
      this.#close(idlest ?? socket);
      if (idlest === undefined) return false;
    }
    this.#connections.set(socket, { last: this.#clock.millis(), state: 'silent', held: 0 });
    socket.once('close', () => this.#close(socket));
    return true;
  }

  /** Records activity on a connection. `isSigning` says whether the client is now waiting for a signature. */
  note(socket: Socket, isSigning = false): void {
    const use = this.#connections.get(socket);
    if (use === undefined) return;
    use.last = this.#clock.millis();
    use.state = isSigning ? 'signing' : 'spoken';
  }

  /**
   * Records how many bytes are buffered for a connection. As long as the total exceeds `MAX_HELD_BYTES`,
   * closes the connection with the most bytes. SSH logins need only a few bytes, so they are the last to be
   * closed.
   */
  hold(socket: Socket, bytes: number): void {
    const use = this.#connections.get(socket);
    if (use === undefined) return;
    this.#held += bytes - use.held;
    use.held = bytes;
    while (this.#held > MAX_HELD_BYTES) {
      const [largest] = [...this.#connections].reduce((most, each) =>
        each[1].held > most[1].held ? each : most,
      );
      this.#close(largest);
    }
  }

  closeAll(): void {
    for (const socket of this.#connections.keys()) this.#close(socket);
  }

  /**
   * Chooses the connection to close when there are too many. The first choice is the connection that has been
   * idle longest. It must have been idle for more than `ACTIVE_MILLIS`, and must not be waiting for a
   * signature. The second choice is the oldest connection that has never sent a message.
   */
  #connectionToEvict(): Socket | undefined {
    let [idlest, silent]: (Socket | undefined)[] = [];
    let since = this.#clock.millis() - ACTIVE_MILLIS;
    for (const [socket, { last, state }] of this.#connections) {
      if (state === 'silent') silent ??= socket;
      if (state !== 'signing' && last < since) [idlest, since] = [socket, last];
    }
    return idlest ?? silent;
  }

  #close(socket: Socket): void {
    this.#held -= this.#connections.get(socket)?.held ?? 0;
    this.#connections.delete(socket);
    socket.destroy();
  }
}

/** Resolves when the socket can take the next response, or when it has closed. */
export async function drained(socket: Socket): Promise<void> {
  if (socket.destroyed) return;
  await new Promise<void>((resolve) => {
    const goOn = (): void => {
      socket.off('drain', goOn).off('close', goOn);
      resolve();
    };
    socket.on('drain', goOn).on('close', goOn);
  });
}
