/**
 * The network of a party: one long-lived TLS 1.3 connection to each peer. Implements the interface `Network`
 * of `src/mpc/protocol/session/network.ts`.
 *
 * In each pair of parties, the one whose name sorts later dials (opens the connection), and dials again when
 * the connection ends. If no connection comes, the other one dials too, so one of the two may be behind NAT.
 * Every party listens. If it is started twice by mistake, the second process fails, because the address is in
 * use.
 *
 * This folder contains the transport between parties.
 */
import { constants, X509Certificate } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import {
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
  type TlsOptions,
} from 'node:tls';
import { anyOf } from '../../core/abort-signal.js';
import { invariant, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import type { Network, NetworkHandler } from '../../mpc/protocol/session/network.js';
import { APPLICATION_PROTOCOL, type KnownParty, type PresentedCertificate, pinOf } from './certificate.js';
import { Dialler, type DialTarget } from './dialler.js';
import {
  type HandshakeCluster,
  HandshakeError,
  handshakeAsDialler,
  handshakeAsListener,
} from './handshake.js';
import { DEFAULT_LIMITS, MAX_MESSAGE_BYTES, type TransportLimits } from './limits.js';
import { Link } from './link.js';
import { type ListenAddress, Listener } from './listener.js';
import type { TlsKeyLock } from './locks.js';
import type { TransportLogger } from './log.js';

export interface TransportParty extends KnownParty, ListenAddress {}

/** The certificate of the cluster's CA, and this party's certificate and key, all in PEM format. */
export interface TlsFiles {
  readonly ca: string | Buffer;
  readonly cert: string | Buffer;
  readonly key: string | Buffer;
}

export interface TransportOptions extends TlsFiles {
  readonly self: PartyName;
  /** All parties, this one included. */
  readonly parties: readonly TransportParty[];
  /** Where to listen, if not on this party's address in `parties`. */
  readonly listen?: ListenAddress | undefined;
  readonly locks?: readonly TlsKeyLock[] | undefined;
  /** Called every few seconds while two machines run under the name `peer`. */
  readonly twoMachines?: ((peer: PartyName) => void) | undefined;
  readonly logger: TransportLogger;
  readonly limits?: Partial<TransportLimits>;
}

export interface PeerConnectionState {
  readonly up: boolean;
  /** The reason why the peer is not connected. Undefined while it is connected. */
  readonly problem: string | undefined;
  /** The latest round-trip time on the current connection. */
  readonly roundTripMillis: number | undefined;
  /** When the current connection was established. */
  readonly connectedSince: Date | undefined;
  /** The certificate that the peer presented on the current connection. */
  readonly certificate: PresentedCertificate | undefined;
}

export class TlsTransport implements Network {
  readonly self: PartyName;
  readonly #limits: TransportLimits;
  readonly #logger: TransportLogger;
  readonly #listener: Listener;
  readonly #address: ListenAddress;
  readonly #links = new Map<PartyName, Link>();
  readonly #diallers = new Map<PartyName, Dialler>();
  readonly #handlers = new Set<NetworkHandler>();
  /**
   * Emits two events. 'link' has the arguments (peer, up), and means that a peer has connected or
   * disconnected. 'change' tells {@link ready} to check its conditions again.
   */
  readonly #events = new EventEmitter();
  readonly #up = new Set<PartyName>();
  #parties: readonly TransportParty[] = [];
  #locks: readonly TlsKeyLock[];
  readonly #twoMachines: TransportOptions['twoMachines'];
  /** Replaced when the certificates are renewed. */
  #tls: ActiveTls;
  #ticker: NodeJS.Timeout | undefined;
  #started = false;
  #closing: Promise<void> | undefined;

  private constructor(options: TransportOptions) {
    const { self, parties, logger } = options;
    const own = parties.find((party) => party.name === self);
    invariant(own !== undefined, 'this party is not in the list of parties');
    this.self = self;
    this.#address = own;
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#logger = logger;
    this.#locks = options.locks ?? [];
    this.#twoMachines = options.twoMachines;
    const { tls, listener } = withTls(options, (listening, tls) => ({
      tls,
      listener: new Listener(listening, this.#limits, logger, (...given) => this.#admit(...given)),
    }));
    this.#tls = tls;
    this.#listener = listener;
    this.#setParties(parties);
  }

  /**
   * Starts to listen on this party's address. Connections are established only after the first
   * {@link subscribe}, so that no message arrives before there is a handler. Throws `PORT` if it is not
   * possible to listen on the address, and `CERTIFICATE` if TLS refuses the files.
   */
  static async start(options: TransportOptions): Promise<TlsTransport> {
    const transport = new TlsTransport(options);
    const { listen, self } = options;
    await (listen ? transport.#listener.open(listen) : transport.#listener.open(transport.#address, self));
    return transport;
  }

  get parties(): readonly PartyName[] {
    return this.#parties.map(({ name }) => name);
  }

  /** The peers that are not connected, in the order of the cluster file. */
  get missing(): readonly PartyName[] {
    return this.parties.filter((name) => name !== this.self && !this.#link(name).up);
  }

  /** The reason why each missing peer is not connected, as far as it is known. */
  get problems(): Readonly<Record<PartyName, string>> {
    return Object.fromEntries(this.missing.map((peer) => [peer, this.#link(peer).problem ?? NO_CONNECTION]));
  }

  /**
   * The shortest round-trip time to `peer`, in milliseconds. It was measured on the current connection or, if
   * there is none, on the last one.
   */
  roundTripTo(peer: PartyName): number | undefined {
    return this.#link(peer).shortestMillis;
  }

  /** The version of ecdsa-mpc that has kept `peer` from connecting. The next connection clears it. */
  otherVersionOf(peer: PartyName): string | undefined {
    return this.#link(peer).disagreement?.release;
  }

  peerFacts(peer: PartyName): PeerConnectionState {
    const { up, problem, roundTripMillis, present } = this.#link(peer);
    return {
      up,
      problem: up ? undefined : (problem ?? NO_CONNECTION),
      roundTripMillis,
      connectedSince: present?.since,
      certificate: present?.certificate,
    };
  }

  /**
   * Uses the new `files` for all handshakes, and replaces the current connections. No message is lost, and
   * running operations are not affected. Resolves when all connections that used the old files are closed.
   * Throws `CERTIFICATE` and changes nothing if TLS refuses the files. Throws `INTERRUPTED` after
   * {@link close} has been called.
   */
  async renew(files: TlsFiles): Promise<void> {
    if (this.#closing !== undefined) throw closedError();
    withTls(files, (listening, tls) => {
      this.#tls = tls;
      this.#listener.renew(listening);
    });
    this.#restartHandshakes('this party has renewed its certificate');
    const links = [...this.#links.values()];
    await Promise.all(links.map((link) => link.reconnect('replaced after the certificate was renewed')));
  }

  /**
   * Replaces the list of parties. The new list must contain all current parties. It may change their
   * addresses and pins, and it may add parties. A connection is replaced only if the peer's pin has changed.
   * Resolves when the replaced connections are closed. Throws `INTERRUPTED` after {@link close} has been
   * called.
   */
  async change(parties: readonly TransportParty[]): Promise<void> {
    if (this.#closing !== undefined) throw closedError();
    const pins = new Map(this.#parties.map((party) => [party.name, pinOf(party)]));
    const links = parties
      .filter((party) => this.#links.has(party.name) && pins.get(party.name) !== pinOf(party))
      .map(({ name }) => this.#link(name));
    this.#setParties(parties);
    this.#restartHandshakes('this party has read another list of parties');
    await Promise.all(links.map((link) => link.reconnect('replaced after its pin was changed')));
  }

  get locks(): readonly TlsKeyLock[] {
    return this.#locks;
  }

  /** Replaces the locks. When this returns, nothing more is sent to a locked key, or accepted from it. */
  enforce(locks: readonly TlsKeyLock[]): void {
    if (locks.length + this.#locks.length === 0) return;
    this.#locks = locks;
    this.#restartHandshakes('this party has locked or unlocked a key');
    for (const link of this.#links.values()) link.enforce(locks);
  }

  /**
   * Queues a message of 1 to {@link MAX_MESSAGE_BYTES} bytes for `to`, and keeps it until the peer has
   * acknowledged it. A short disconnection does not make this method fail. It rejects with:
   *
   * - `PEER_LEFT` if the peer has shut down or has been unreachable for too long, and has not connected
   *   since.
   * - `INTERRUPTED` after {@link close} has been called.
   */
  send(to: PartyName, bytes: Uint8Array): Promise<void> {
    invariant(bytes.length >= 1 && bytes.length <= MAX_MESSAGE_BYTES, `a message of ${bytes.length} bytes`);
    if (this.#closing !== undefined) return Promise.reject(closedError());
    return this.#link(to).send(bytes);
  }

  subscribe(handler: NetworkHandler): () => void {
    this.#handlers.add(handler);
    if (!this.#started) this.#begin();
    return () => this.#handlers.delete(handler);
  }

  /** Calls `listener` each time a peer connects or disconnects, until the returned function is called. */
  watch(listener: (peer: PartyName, up: boolean) => void): () => void {
    this.#events.on('link', listener);
    return () => this.#events.off('link', listener);
  }

  /**
   * Resolves when all `peers` are connected. Rejects with the signal's reason if `signal` is aborted. Rejects
   * with `DISAGREEMENT` if one of `peers` runs an incompatible version.
   */
  async ready(signal: AbortSignal, peers = this.parties): Promise<void> {
    invariant(this.#started, 'subscribe before waiting for the peers');
    while (this.missing.some((peer) => peers.includes(peer))) {
      throwIfAborted(signal);
      if (this.#closing !== undefined) throw closedError();
      for (const [peer, { disagreement }] of this.#links)
        if (disagreement !== undefined && peers.includes(peer)) throw disagreement;
      // An abort also ends this wait. Its reason is thrown at the top of the loop.
      await once(this.#events, 'change', { signal }).catch(() => {});
    }
  }

  /**
   * Waits for the acknowledgements of peers that may be only busy, for at most `busyMillis`. A party that has
   * finished calls this before {@link close}, because a stalled peer still needs its last messages. Ends
   * early if `signal` is aborted.
   */
  async flush(signal: AbortSignal): Promise<void> {
    const links = [...this.#links.values()];
    const { busyMillis, closeMillis } = this.#limits;
    for (let waited = 0; waited < busyMillis && !signal.aborted; waited += closeMillis) {
      const unsettled = links.filter((link) => link.mayStillSettle);
      if (unsettled.length === 0) return;
      await settledWithin(unsettled, closeMillis, signal);
    }
  }

  /**
   * Waits up to `withinMillis` for the peers to acknowledge the queued messages. Then notifies the peers that
   * this party is shutting down, and closes everything. Afterwards the transport does not keep the process
   * alive.
   *
   * If this party has finished its work, choose a large `withinMillis`, so that a disconnected peer can come
   * back and get the last messages. If this party was interrupted, choose a small value.
   */
  close(withinMillis = this.#limits.closeMillis): Promise<void> {
    this.#closing ??= this.#close(withinMillis);
    return this.#closing;
  }

  async #close(withinMillis: number): Promise<void> {
    const links = [...this.#links.values()];
    this.#events.emit('change');
    await settledWithin(links, withinMillis);
    clearInterval(this.#ticker);
    this.#listener.close();
    for (const dialler of this.#diallers.values()) dialler.stop();
    await Promise.all(links.map((link) => link.leave(closedError())));
  }

  #begin(): void {
    this.#started = true;
    this.#ticker = setInterval(() => this.#tick(), this.#limits.pingMillis).unref();
    for (const [peer, dialler] of this.#diallers) this.#dial(peer, dialler);
  }

  #dial(peer: PartyName, dialler: Dialler): void {
    dialler
      .run(peer > this.self ? this.#limits.dialBackMillis : 0)
      .catch((cause) => this.#logger.error({ reason: String(cause) }, 'dialling ended by a bug'));
  }

  /** Replaces the list of parties, and starts to connect to the new ones. */
  #setParties(parties: readonly TransportParty[]): void {
    const isKept = [...this.#links.keys()].every((peer) => parties.some(({ name }) => name === peer));
    invariant(isKept, 'a party was removed while this one runs');
    this.#parties = parties;
    for (const { name } of parties) {
      if (name === this.self || this.#links.has(name)) continue;
      const link = this.#makeLink(name);
      this.#links.set(name, link);
      const greetPeer = (socket: TLSSocket) => handshakeAsDialler(this.#cluster, link, socket);
      const dialler = new Dialler(link, () => this.#routeTo(name), this.#limits, greetPeer);
      this.#diallers.set(name, dialler);
      if (this.#started) this.#dial(name, dialler);
    }
  }

  #routeTo(peer: PartyName): DialTarget {
    const { host, port } = this.#parties.find(({ name }) => name === peer)!;
    return { host, port, tls: this.#tls.dialling };
  }

  /**
   * Aborts all handshakes in progress, so that they start again. Such a handshake may have checked the peer's
   * certificate against the old TLS files or the old list of parties.
   */
  #restartHandshakes(reason: string): void {
    this.#listener.dropUnauthenticated(reason);
    for (const dialler of this.#diallers.values()) dialler.restart(reason);
  }

  get #cluster(): HandshakeCluster {
    const { authorities } = this.#tls;
    return {
      self: this.self,
      parties: this.#parties,
      locks: this.#locks,
      authorities,
      link: (peer) => this.#link(peer),
    };
  }

  #tick(): void {
    for (const link of this.#links.values()) link.tick();
  }

  #makeLink(peer: PartyName): Link {
    return new Link(peer, this.#limits, this.#logger, {
      message: (body) => this.#notifyHandlers((handler) => handler.message(peer, body)),
      lost: (error) => this.#notifyHandlers((handler) => handler.lost(peer, error)),
      changed: () => this.#changed(peer),
      twoMachines: () => this.#twoMachines?.(peer),
    });
  }

  /**
   * Calls all handlers. An exception is only logged, so that a bug in one handler does not break the
   * connections for the others.
   */
  #notifyHandlers(what: (handler: NetworkHandler) => void): void {
    if (this.#closing !== undefined) return;
    for (const handler of [...this.#handlers]) {
      try {
        what(handler);
      } catch (error) {
        this.#logger.error(
          { reason: error instanceof Error ? error.message : String(error) },
          'a handler failed',
        );
      }
    }
  }

  #changed(peer: PartyName): void {
    const up = this.#link(peer).up;
    if (up !== this.#up.has(peer)) {
      if (up) this.#up.add(peer);
      else this.#up.delete(peer);
      this.#events.emit('link', peer, up);
    }
    this.#events.emit('change');
  }

  #link(peer: PartyName): Link {
    const link = this.#links.get(peer);
    invariant(link !== undefined, `${peer} is not a peer of this party`);
    return link;
  }

  /** Accepts an incoming TLS connection if it comes from a party, and drops it otherwise. */
  async #admit(socket: TLSSocket, silence: () => void): Promise<void> {
    if (!this.#started) {
      socket.destroy();
      throw new HandshakeError('this party is not ready yet');
    }
    await handshakeAsListener(this.#cluster, socket, silence);
  }
}

/** Resolves when all messages of `links` are acknowledged, `millis` have passed, or `signal` is aborted. */
async function settledWithin(links: readonly Link[], millis: number, signal?: AbortSignal): Promise<void> {
  using enough = anyOf(signal);
  await Promise.race([
    Promise.all(links.map((link) => link.settled())),
    pause(millis, undefined, { signal: enough.signal }).catch(() => {}),
  ]);
  enough.abort(closedError());
}

/** The data that is kept from the current TLS files. */
interface ActiveTls {
  readonly dialling: ConnectionOptions;
  readonly authorities: readonly X509Certificate[];
}

/**
 * Builds the TLS options from `files`, and calls `use` with them. `listening` has the options for accepting
 * connections. `tls` has the options for dialling, and the CA certificates. Throws `CERTIFICATE`, without
 * calling `use`, if TLS refuses the files.
 *
 * OpenSSL checks the peer's certificate against the cluster's CA only. If that check fails, the connection is
 * refused by {@link identifyPeer}, and not by OpenSSL.
 *
 * `listening` gets a copy of the private key, which is wiped when `use` returns. Otherwise the key would stay
 * in JavaScript memory, because a Node.js server keeps its options.
 */
function withTls<T>(files: TlsFiles, use: (listening: TlsOptions, tls: ActiveTls) => T): T {
  const key = Buffer.from(files.key);
  const listening = {
    ca: files.ca,
    cert: files.cert,
    key,
    minVersion: 'TLSv1.3' as const,
    maxVersion: 'TLSv1.3' as const,
    ALPNProtocols: [APPLICATION_PROTOCOL],
    secureOptions: constants.SSL_OP_NO_TICKET,
    requestCert: true,
    rejectUnauthorized: false,
  };
  try {
    const dialling = {
      secureContext: contextOf(listening),
      ALPNProtocols: listening.ALPNProtocols,
      rejectUnauthorized: false,
      // Skip Node's host name check. `identifyPeer` checks the names later, in the same way on both sides.
      checkServerIdentity: () => undefined,
    };
    const authorities =
      String(files.ca).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
    return use(listening, { dialling, authorities: authorities.map((pem) => new X509Certificate(pem)) });
  } finally {
    key.fill(0);
  }
}

function contextOf(options: SecureContextOptions): SecureContext {
  try {
    return createSecureContext(options);
  } catch (cause) {
    throw new MpcError('CERTIFICATE', 'the TLS certificate and key of this party cannot be used', {
      hint: 'run `ecdsa-mpc certs`, or check the files that cluster.json names',
      cause,
    });
  }
}

const NO_CONNECTION = 'no connection yet';

const closedError = (): MpcError => new MpcError('INTERRUPTED', 'this party has closed its connections');
