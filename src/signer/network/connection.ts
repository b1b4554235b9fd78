/**
 * Sends and receives frames over one connected socket. A frame is one length-prefixed unit of the protocol
 * between parties (see `src/signer/network/frame.ts`). This file does not know or check who is at the other
 * end.
 */
import type { Duplex } from 'node:stream';
import { encodeFrame, type Frame, FrameDecoder, FrameError } from './frame.js';

/** How long a gracefully ended connection waits for the other side to close it. */
const LINGER_MILLIS = 300;

export interface ConnectionHandler {
  frame(frame: Frame): void;
  /** Called whenever bytes arrive, even if they do not complete a frame. */
  heard(): void;
  /** Called when the socket's buffer, which was full, has room again. */
  drained(): void;
}

export class Connection {
  /** Resolves with the reason when the socket is closed. */
  readonly closed: Promise<string>;
  readonly #socket: Duplex;
  readonly #decoder = new FrameDecoder();
  #handler: ConnectionHandler | undefined;
  #reason: string | undefined;
  #ended = false;
  #linger: NodeJS.Timeout | undefined;

  constructor(socket: Duplex) {
    this.#socket = socket;
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        clearTimeout(this.#linger);
        this.#handler = undefined;
        resolve(this.#reason ?? 'closed by the other side');
      });
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.#reason ??= error.code ?? error.message;
    });
    socket.on('drain', () => this.#handler?.drained());
    socket.on('data', (chunk: Buffer) => {
      if (this.#ended) return;
      this.#decoder.push(chunk);
      this.#handler?.heard();
      this.#decode();
    });
    socket.pause();
  }

  /**
   * Resolves with the next frame, and then pauses reading until the next call. Rejects if the connection ends
   * first.
   */
  async next(): Promise<Frame> {
    const frame = new Promise<Frame>((resolve) => {
      this.use({
        frame: (received) => {
          this.#handler = undefined;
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

  /** Passes all frames to `handler` from now on. */
  use(handler: ConnectionHandler): void {
    this.#handler = handler;
    if (this.#ended) return;
    this.#socket.resume();
    this.#decode();
  }

  /** Whether more data can be written without overfilling the socket's buffer. */
  get writable(): boolean {
    return !this.#ended && this.#socket.writable && !this.#socket.writableNeedDrain;
  }

  /** Sends everything that `body` writes in a single write to the socket. */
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
   * Ends the connection gracefully. If the frame `last` is given, it is sent first.
   *
   * Bytes that still arrive from the peer are read and discarded. Otherwise the socket would be closed with
   * unread data. That causes a TCP reset, and the peer could then miss `last`.
   */
  end(reason: string, last?: Frame): void {
    if (this.#ended) return;
    this.#reason ??= reason;
    if (last !== undefined) this.write(last);
    this.#ended = true;
    this.#socket.end();
    this.#socket.resume();
    // Do not `unref` this timer: it must keep the process alive until the socket has closed. A broken socket
    // does not always do that. The process could then exit while a CLI command still awaits `closed`.
    this.#linger = setTimeout(() => this.#socket.destroy(), LINGER_MILLIS);
  }

  /** Closes the connection immediately. No further frame is delivered. */
  destroy(reason: string): void {
    this.#reason ??= reason;
    this.#ended = true;
    this.#socket.destroy();
  }

  #decode(): void {
    try {
      while (this.#handler !== undefined && !this.#ended) {
        const frame = this.#decoder.next();
        if (frame === undefined) return;
        this.#handler.frame(frame);
      }
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      this.destroy(error.message);
    }
  }
}
