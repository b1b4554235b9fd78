/** Sends and receives frames over one connected socket. Does not know who is at the other end. */
import type { Duplex } from 'node:stream';
import { encodeFrame, type Frame, FrameDecoder, FrameError } from './frame.js';

/** How long a connection that was ended in good order waits for the other side to close it. */
const LINGER_MILLIS = 300;

export interface ConnectionUser {
  frame(frame: Frame): void;
  /** Bytes have arrived, whatever they are. */
  heard(): void;
  /** The socket was full and can be written again. */
  drained(): void;
}

export class Connection {
  /** Resolves with the reason when the socket is closed. */
  readonly closed: Promise<string>;
  readonly #socket: Duplex;
  readonly #decoder = new FrameDecoder();
  #user: ConnectionUser | undefined;
  #reason: string | undefined;
  #ended = false;
  #linger: NodeJS.Timeout | undefined;

  constructor(socket: Duplex) {
    this.#socket = socket;
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        clearTimeout(this.#linger);
        this.#user = undefined;
        resolve(this.#reason ?? 'closed by the other side');
      });
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.#reason ??= error.code ?? error.message;
    });
    socket.on('drain', () => this.#user?.drained());
    socket.on('data', (chunk: Buffer) => {
      if (this.#ended) return;
      this.#decoder.push(chunk);
      this.#user?.heard();
      this.#decode();
    });
    socket.pause();
  }

  /** The next frame. Then reading pauses until the next call. Rejects when the connection ends before. */
  async next(): Promise<Frame> {
    const frame = new Promise<Frame>((resolve) => {
      this.use({
        frame: (received) => {
          this.#user = undefined;
          this.#socket.pause();
          resolve(received);
        },
        heard: () => {},
        drained: () => {},
      });
    });
    const ended = this.closed.then((reason) => {
      throw new Error(reason);
    });
    return await Promise.race([frame, ended]);
  }

  /** From now on passes all frames to `user`. */
  use(user: ConnectionUser): void {
    this.#user = user;
    if (this.#ended) return;
    this.#socket.resume();
    this.#decode();
  }

  /** Whether more can be written without filling memory. */
  get writable(): boolean {
    return !this.#ended && this.#socket.writable && !this.#socket.writableNeedDrain;
  }

  /** Sends all that `body` writes in one piece. */
  together(body: () => void): void {
    this.#socket.cork();
    body();
    this.#socket.uncork();
  }

  write(frame: Frame): void {
    if (this.#ended || !this.#socket.writable) return;
    for (const part of encodeFrame(frame)) this.#socket.write(part);
  }

  /**
   * Ends the connection in good order, after a `last` frame. Frames of the peer are ignored, but its bytes are still read:
   * closing a socket with unread data resets it, and the last frame would be lost.
   */
  end(reason: string, last?: Frame): void {
    if (this.#ended) return;
    this.#reason ??= reason;
    if (last !== undefined) this.write(last);
    this.#ended = true;
    this.#socket.end();
    this.#socket.resume();
    // This timer keeps the process alive: a broken socket may not, and a command would exit before it prints its result.
    this.#linger = setTimeout(() => this.#socket.destroy(), LINGER_MILLIS);
  }

  /** Closes at once. No further frame is passed on. */
  destroy(reason: string): void {
    this.#reason ??= reason;
    this.#ended = true;
    this.#socket.destroy();
  }

  #decode(): void {
    try {
      while (this.#user !== undefined && !this.#ended) {
        const frame = this.#decoder.next();
        if (frame === undefined) return;
        this.#user.frame(frame);
      }
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      this.destroy(error.message);
    }
  }
}
