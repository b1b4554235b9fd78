/**
 * Transports for tests. They use real TLS on the loopback interface, and record everything that they receive.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { after } from 'node:test';
import { connect } from 'node:tls';
import { randomBytes } from '#src/core/bytes.js';
import type { MpcError, PartyName } from '#src/core/errors.js';
import { APPLICATION_PROTOCOL } from '#src/signer/network/certificate.js';
import { encodeFrame, type Frame, FrameDecoder } from '#src/signer/network/frame.js';
import { encodeHello } from '#src/signer/network/hello.js';
import type { TransportLimits } from '#src/signer/network/limits.js';
import type { TlsKeyLock } from '#src/signer/network/locks.js';
import type { LogFields, TransportLogger } from '#src/signer/network/log.js';
import { TlsTransport, type TransportParty } from '#src/signer/network/tls-transport.js';
import { type Credentials, TestAuthority } from '../../support/network/certs.js';
import { freePort } from '../../support/network/ports.js';
import { until } from '../../support/until.js';

export const HOST = '127.0.0.1';

/**
 * All started nodes. They are closed at the end, because a node that a failed test has left open would keep
 * the process running forever.
 */
const started = new Set<TestNode>();
after(async () => {
  await closeAll(...started);
});

export { freePort };

/** A CA, and parties that each have a certificate and an address. */
export class TestCluster {
  readonly #ports = new Map<PartyName, number>();
  readonly #credentials = new Map<PartyName, Credentials>();

  private constructor(
    readonly names: readonly PartyName[],
    readonly authority: TestAuthority,
  ) {}

  static async create(names: readonly PartyName[], authority?: TestAuthority): Promise<TestCluster> {
    const cluster = new TestCluster(names, authority ?? (await TestAuthority.create()));
    for (const name of names) {
      cluster.#ports.set(name, await freePort());
      cluster.#credentials.set(name, await cluster.authority.issue([name, 'localhost'], { ips: [HOST] }));
    }
    return cluster;
  }

  /** Returns a copy of the cluster with new ports, so that a test does not interfere with others. */
  async moved(): Promise<TestCluster> {
    const cluster = new TestCluster(this.names, this.authority);
    for (const name of this.names) {
      cluster.#ports.set(name, await freePort());
      cluster.#credentials.set(name, this.credentials(name));
    }
    return cluster;
  }

  port(name: PartyName): number {
    return this.#ports.get(name) as number;
  }

  credentials(name: PartyName): Credentials {
    return this.#credentials.get(name) as Credentials;
  }

  parties(): TransportParty[] {
    return this.names.map((name) => ({ name, host: HOST, port: this.port(name) }));
  }
}

export interface NodeOptions {
  readonly limits?: Partial<TransportLimits>;
  readonly credentials?: Credentials;
  readonly ca?: string;
  readonly locks?: readonly TlsKeyLock[];
  readonly parties?: readonly TransportParty[];
  /** Overrides the ports at which this node dials certain peers, for example to go through a proxy. */
  readonly via?: Readonly<Record<PartyName, number>>;
}

export interface LogLine extends LogFields {
  readonly level: string;
  readonly message: string;
}

/** One party's transport, with a record of its messages, lost peers, connection changes and log lines. */
export class TestNode {
  readonly received: { readonly from: PartyName; readonly bytes: Uint8Array }[] = [];
  readonly lost: { readonly peer: PartyName; readonly error: MpcError }[] = [];
  readonly links: { readonly peer: PartyName; readonly up: boolean }[] = [];
  readonly log: LogLine[] = [];
  readonly twoMachines: PartyName[] = [];
  transport!: TlsTransport;

  static async start(cluster: TestCluster, name: PartyName, options: NodeOptions = {}): Promise<TestNode> {
    const node = new TestNode();
    const parties = (options.parties ?? cluster.parties()).map((party) => ({
      ...party,
      port: options.via?.[party.name] ?? party.port,
    }));
    node.transport = await TlsTransport.start({
      self: name,
      parties,
      ca: options.ca ?? cluster.authority.cert,
      ...(options.credentials ?? cluster.credentials(name)),
      locks: options.locks,
      twoMachines: (peer) => void node.twoMachines.push(peer),
      logger: node.#logger(),
      // By default only the later name of a pair dials, so that one proxy controls the pair's connections.
      limits: { redialMillis: 10, redialMaxMillis: 200, dialBackMillis: 3_600_000, ...options.limits },
    });
    started.add(node);
    node.transport.watch((peer, up) => {
      node.links.push({ peer, up });
    });
    node.transport.subscribe({
      message: (from, bytes) => {
        node.received.push({ from, bytes });
      },
      lost: (peer, error) => {
        node.lost.push({ peer, error });
      },
    });
    return node;
  }

  /** Resolves when `condition` holds. */
  async until(condition: () => boolean): Promise<void> {
    await until(condition, String(condition));
  }

  ready(): Promise<void> {
    return this.transport.ready(new AbortController().signal);
  }

  send(to: PartyName, text: string): Promise<void> {
    return this.transport.send(to, new Uint8Array(Buffer.from(text)));
  }

  texts(from: PartyName): string[] {
    return this.received
      .filter((message) => message.from === from)
      .map(({ bytes }) => Buffer.from(bytes).toString());
  }

  #logger(): TransportLogger {
    const at = (level: string) => (fields: LogFields, message: string) => {
      this.log.push({ level, ...fields, message });
    };
    return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  }
}

export const closeAll = async (...nodes: readonly TestNode[]): Promise<void> => {
  await Promise.all(nodes.map((node) => node.transport.close()));
};

/**
 * Opens a raw connection from `self` to `peer`. It sends only the frames that it is given, and not even
 * acknowledgements.
 */
export async function dialRaw(
  cluster: Pick<TestCluster, 'port' | 'credentials'>,
  self: PartyName,
  peer: PartyName,
  hello: Frame = {
    kind: 'hello',
    body: encodeHello({ from: self, incarnation: randomBytes(16), resume: null }),
  },
) {
  const socket = connect({
    host: HOST,
    port: cluster.port(peer),
    ALPNProtocols: [APPLICATION_PROTOCOL],
    rejectUnauthorized: false,
    ...cluster.credentials(self),
  });
  socket.on('error', () => {});
  const closed = once(socket, 'close');
  const decoder = new FrameDecoder();
  const received: Frame[] = [];
  socket.on('data', (chunk: Buffer) => {
    decoder.push(chunk);
    for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) received.push(frame);
  });
  const send = (frame: Frame): void => {
    for (const part of encodeFrame(frame)) socket.write(part);
  };
  await once(socket, 'secureConnect');
  send(hello);
  return { send, received, closed };
}

/** Resolves when a server of this process has accepted its next connection at `port`. */
export async function acceptedAt(port: number): Promise<void> {
  let isAccepted = false;
  const listener = (message: unknown): void => {
    isAccepted ||= (message as { socket: Socket }).socket.localPort === port;
  };
  subscribe('net.server.socket', listener);
  try {
    await until(() => isAccepted, `a connection at port ${port}`);
  } finally {
    unsubscribe('net.server.socket', listener);
  }
}

/** Returns `count` different texts. */
export const texts = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `message ${index}`);
