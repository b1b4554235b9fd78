/** A control socket client that can send arbitrary bytes, and reads only when the test says so. */
import { connect, type Socket } from 'node:net';
import { until } from '../../../support/until.js';

export class RawClient implements Disposable {
  readonly socket: Socket;
  #text = '';

  private constructor(path: string) {
    this.socket = connect({ path, allowHalfOpen: true });
    this.socket.setEncoding('utf8');
    this.socket.on('error', () => {});
  }

  /** Connects, but does not start reading. */
  static async open(path: string): Promise<RawClient> {
    const client = new RawClient(path);
    await new Promise<void>((resolve, reject) => {
      client.socket.once('connect', resolve).once('error', reject);
    });
    return client;
  }

  /** Connects, starts reading, and sends `text`. */
  static async sending(path: string, text: string | Uint8Array): Promise<RawClient> {
    const client = await RawClient.open(path);
    client.read();
    client.socket.write(text);
    return client;
  }

  read(): void {
    this.socket.on('data', (part: string) => {
      this.#text += part;
    });
    this.socket.resume();
  }

  /** All text received so far. */
  get text(): string {
    return this.#text;
  }

  /** Waits until the received text satisfies `condition`, or until the connection ends. */
  async until(condition: (text: string) => boolean): Promise<void> {
    const { socket } = this;
    await until(() => condition(this.#text) || socket.readableEnded || socket.closed, 'a client is answered');
  }

  /** Waits for the whole response and returns its parsed lines. */
  async answer(): Promise<Record<string, unknown>[]> {
    await this.until(() => false);
    return this.#text
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line));
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}
