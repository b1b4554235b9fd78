/**
 * The connections of the ssh-agent, and their limits. `ssh` keeps its connection while it talks to a server, and programs may
 * keep theirs for days. So a connection is closed only when room is short, and never in the middle of a login.
 */
import type { Socket } from 'node:net';
import type { Clock } from '../../core/clock.js';

const MAX_CONNECTIONS = 1024;
/** A client counts as active for so long after a message. sshd gives a login as much time (`LoginGraceTime`). */
const ACTIVE_MILLIS = 120_000;
/** Most bytes of unanswered messages and unread answers, apart from what is being signed. */
const MAX_HELD_BYTES = 16 * 1024 * 1024;

interface Use {
  /** The time of the last message or answer, or else of the connection. */
  last: number;
  state: 'silent' | 'spoken' | 'signing';
  held: number;
}

export class Connections {
  readonly #clock: Pick<Clock, 'millis'>;
  /** The oldest first. */
  readonly #uses = new Map<Socket, Use>();
  #held = 0;

  constructor(clock: Pick<Clock, 'millis'>) {
    this.#clock = clock;
  }

  /** Takes a new connection, if need be in the place of an idle one. Closes it, and returns false, when all are active. */
  admit(socket: Socket): boolean {
    if (this.#uses.size >= MAX_CONNECTIONS) {
      const idlest = this.#idlest();
      this.#close(idlest ?? socket);
      if (idlest === undefined) return false;
    }
    this.#uses.set(socket, { last: this.#clock.millis(), state: 'silent', held: 0 });
    socket.once('close', () => this.#close(socket));
    return true;
  }

  /** Notes a message or an answer, and whether the client waits for a signature from now on. */
  note(socket: Socket, isSigning = false): void {
    const use = this.#uses.get(socket);
    if (use === undefined) return;
    use.last = this.#clock.millis();
    use.state = isSigning ? 'signing' : 'spoken';
  }

  /** Notes how many bytes are kept for a connection. When all have too many, the one with most is closed: a login has few. */
  hold(socket: Socket, bytes: number): void {
    const use = this.#uses.get(socket);
    if (use === undefined) return;
    this.#held += bytes - use.held;
    use.held = bytes;
    while (this.#held > MAX_HELD_BYTES) {
      const [largest] = [...this.#uses].reduce((most, each) => (each[1].held > most[1].held ? each : most));
      this.#close(largest);
    }
  }

  closeAll(): void {
    for (const socket of this.#uses.keys()) this.#close(socket);
  }

  /** The connection that has been idle for the longest time, or else the oldest one without any message. */
  #idlest(): Socket | undefined {
    let [idlest, silent]: (Socket | undefined)[] = [];
    let since = this.#clock.millis() - ACTIVE_MILLIS;
    for (const [socket, { last, state }] of this.#uses) {
      if (state === 'silent') silent ??= socket;
      if (state !== 'signing' && last < since) [idlest, since] = [socket, last];
    }
    return idlest ?? silent;
  }

  #close(socket: Socket): void {
    this.#held -= this.#uses.get(socket)?.held ?? 0;
    this.#uses.delete(socket);
    socket.destroy();
  }
}
