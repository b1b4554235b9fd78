/** A mock HTTP proxy on loopback. Whichever host a tunnel names, it leads to that port on loopback. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Credentials } from './certs.js';

export class MockProxy implements Disposable {
  /** The destination of each CONNECT request, and its decoded credentials. */
  readonly tunnels: { readonly to: string; readonly credentials: string | undefined }[] = [];
  readonly sockets = new Set<Duplex>();
  /** The status with which tunnels are answered. */
  status: number | 'silent' = 200;
  readonly #server;

  private constructor(tls: Credentials | undefined) {
    this.#server = tls ? createTlsServer(tls) : createServer();
    this.#server.on('connect', ({ url: to = '', headers }, socket: Duplex) => {
      const basic = headers['proxy-authorization']?.replace('Basic ', '');
      this.tunnels.push({ to, credentials: basic && Buffer.from(basic, 'base64').toString() });
      this.sockets.add(socket.on('error', () => {}).on('close', () => this.sockets.delete(socket)));
      if (this.status === 'silent') return;
      if (this.status !== 200) return void socket.end(`HTTP/1.1 ${this.status} No\r\n\r\n`);
      const onward = connect(Number(to.split(':').at(-1)), '127.0.0.1', () => {
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        socket.pipe(onward).pipe(socket);
      });
      onward.on('error', () => socket.destroy());
      socket.on('close', () => onward.destroy());
    });
  }

  static async start(tls?: Credentials): Promise<MockProxy> {
    const proxy = new MockProxy(tls);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.sockets) socket.destroy();
  }
}
