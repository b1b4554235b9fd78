/** Hands messages to the application's transport, with a queue for each peer. */
import { MpcError, type PartyName } from '../../core/errors.js';
import { messageOf } from './errors.js';
import { PeerTable } from './peer-table.js';
import type { Transport } from './types.js';

/** The limits on unsent bytes. One peer has room for two of the largest messages in each of 256 calls. */
const UNSENT = { each: 32 * 2 ** 20, all: 256 * 2 ** 20 };
/** The memory that a waiting message takes besides its bytes. */
const OVERHEAD = 1024;

interface Message {
  readonly bytes: Uint8Array;
  readonly resolve: () => void;
  readonly reject: (error: MpcError) => void;
}

interface Queue {
  /** The transport has been given the first one, or is about to get it. */
  readonly messages: Message[];
  size: number;
  last?: Promise<void>;
}

/** Fails all messages of a queue, because the peer would take a gap for cheating. */
function fail(queue: Queue, to: PartyName, hint: string, cause?: unknown): void {
  // Other peers see the error's message, so the transport's own words go into the hint.
  const error = new MpcError('PEER_LEFT', `sending to ${to} has failed`, { cause, hint });
  for (const { reject } of queue.messages.splice(0)) reject(error);
}

export class Outbox {
  readonly #transport: Transport;
  readonly #queues = new PeerTable<Queue>(UNSENT, (queue, to) =>
    fail(queue, to, 'repair the transport, whose send does not end'),
  );

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Hands over one message at a time, so that an asynchronous transport keeps their order. */
  send(to: PartyName, bytes: Uint8Array): Promise<void> {
    const queue = this.#queues.get(to, '') ?? { messages: [], size: 0 };
    // The transport may deliver at once, so it must not be called from within a session.
    if (!queue.last) void Promise.resolve().then(() => this.#drain(to, queue));
    queue.last = new Promise((resolve, reject) => queue.messages.push({ bytes, resolve, reject }));
    queue.size += bytes.length + OVERHEAD;
    this.#queues.set(to, '', queue, queue.size);
    return queue.last;
  }

  /** Resolves when the present messages to `peers` have been sent, or have failed. */
  flushed(peers: readonly PartyName[]): Promise<unknown> {
    return Promise.allSettled(peers.map((peer) => this.#queues.get(peer, '')?.last));
  }

  async #drain(to: PartyName, queue: Queue): Promise<void> {
    try {
      while (queue.messages[0]) {
        const { bytes, resolve } = queue.messages[0];
        // The session keeps the bytes, and the transport may transfer its buffer to another thread.
        await this.#transport.send(to, bytes.slice());
        queue.messages.shift();
        queue.size -= bytes.length + OVERHEAD;
        resolve();
      }
    } catch (cause) {
      fail(queue, to, `repair the transport, which says: ${messageOf(cause)}`, cause);
    }
    if (this.#queues.get(to, '') === queue) this.#queues.take(to, '');
  }
}
