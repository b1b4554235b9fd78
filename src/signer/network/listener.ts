/**
 * Accepts the TLS connections that peers open to this party's port.
 *
 * {@link UnauthenticatedConnections} drops connections that take too long to authenticate, and limits how
 * many may wait. That rarely affects a real party, which authenticates within milliseconds.
 */
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import { MpcError, type PartyName } from '../../core/errors.js';
import type { TransportLimits } from './limits.js';
import type { TransportLogger } from './log.js';
import { connectionName, UnauthenticatedConnections } from './unauthenticated.js';

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** Formats an address as `host:port`, with brackets around an IPv6 host. */
export const formatAddress = ({ host, port }: ListenAddress): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

export class Listener {
  readonly #server: Server;
  readonly #logger: TransportLogger;
  readonly #unauthenticated: UnauthenticatedConnections;

  /**
   * `admit` is called for each new TLS connection. It must resolve once it has verified that the connection
   * comes from a party. Otherwise it must end the connection and reject. That logs a warning, unless it has
   * called `silence`.
   */
  constructor(
    tls: TlsOptions,
    limits: TransportLimits,
    logger: TransportLogger,
    admit: (socket: TLSSocket, silence: () => void) => Promise<void>,
  ) {
    this.#logger = logger;
    this.#unauthenticated = new UnauthenticatedConnections({
      most: limits.unauthenticated,
      millis: limits.handshakeMillis,
      dropped: (address, reason) => logger.warn({ address, reason }, 'dropped a connection'),
    });
    this.#server = createServer(tls);
    this.#server.on('connection', (socket: Socket) => {
      socket.setNoDelay(true);
      this.#unauthenticated.add(socket);
    });
    this.#server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) =>
      this.#unauthenticated.setCloseReason(connectionName(socket), error.code ?? 'the TLS handshake failed'),
    );
    this.#server.on('secureConnection', (socket) => {
      const name = connectionName(socket);
      socket.on('error', () => {}); // Ignore errors, because the 'close' event follows and is handled.
      admit(socket, () => this.#unauthenticated.silence(name)).then(
        () => this.#unauthenticated.identified(name),
        (error: Error) => this.#unauthenticated.setCloseReason(name, error.message),
      );
    });
  }

  /**
   * Starts to listen on `address`, which is that of `party`, or else the setting `listen`. Throws `PORT` when
   * that is impossible.
   */
  async open(address: ListenAddress, party?: PartyName): Promise<void> {
    try {
      await new Promise<void>((resolve, reject) => {
        this.#server.once('error', reject);
        this.#server.listen({ host: address.host, port: address.port, exclusive: true }, resolve);
      });
    } catch (error) {
      throw portError(error as NodeJS.ErrnoException, address, party);
    }
    this.#server.removeAllListeners('error');
    this.#server.on('error', (error: NodeJS.ErrnoException) => {
      const reason = error.code ?? 'accepting failed';
      this.#logger.warn({ address: formatAddress(address), reason }, 'dropped a connection');
    });
  }

  /** Uses the options `tls` for new connections. */
  renew(tls: TlsOptions): void {
    this.#server.setSecureContext(tls);
  }

  /** Drops the connections that are not authenticated yet. */
  dropUnauthenticated(reason: string): void {
    this.#unauthenticated.dropAll(reason);
  }

  /** Stops listening, and drops all unauthenticated connections. The connections of parties stay open. */
  close(): void {
    this.#server.close();
    this.#unauthenticated.close();
  }
}

const PORT_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'is in use already',
  EACCES: 'may not be listened on by this user',
  EADDRNOTAVAIL: 'is not an address of this machine',
  ENOTFOUND: 'has a host name that cannot be resolved',
  EAI_AGAIN: 'has a host name that cannot be resolved at present',
};

/** Says why listening has failed, as the end of a sentence whose subject is the address. */
export const hostProblem = ({ code, message }: NodeJS.ErrnoException): string =>
  PORT_PROBLEMS[code ?? ''] ?? `cannot be listened on (${code ?? message})`;

/** The remedy for a party that cannot listen on `dialled`, the address that its peers dial. */
export function listenAdvice({ host, port }: ListenAddress): string {
  const everywhere = formatAddress({ host: host.includes(':') ? '::' : '0.0.0.0', port });
  return `if the peers reach this machine by that address, write "listen": "${everywhere}" into settings.json; otherwise correct the address in every cluster.json`;
}

/** `party` is undefined if the address is the setting `listen`. */
function portError(error: NodeJS.ErrnoException, address: ListenAddress, party?: PartyName): MpcError {
  const subject = party === undefined ? 'the setting "listen"' : `the address of ${party}`;
  const place = party === undefined ? 'settings.json' : 'every cluster.json';
  const otherwise =
    party === undefined
      ? `correct it in ${place}, for example to "0.0.0.0:${address.port}"`
      : listenAdvice(address);
  const hints: Readonly<Record<string, string>> = {
    EADDRINUSE: `end the other process that listens there (is this party running already?), or change the port in ${place}`,
    EACCES: `choose a port from 1024 up in ${place}`,
    EAI_AGAIN: `check the name service; ${otherwise}`,
  };
  return new MpcError('PORT', `${subject}, ${formatAddress(address)}, ${hostProblem(error)}`, {
    hint: hints[error.code ?? ''] ?? otherwise,
    cause: error,
  });
}
