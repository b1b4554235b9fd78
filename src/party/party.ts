/**
 * Brings one party up, with its TLS links, session router, worker threads and safe primes, for one command or for the
 * life of a daemon, and takes it down afterwards.
 */

import { type Identity, loadIdentity } from '../certificates/identity.js';
import type { ClusterConfig } from '../config/cluster.js';
import { clusterParty } from '../config/cluster.js';
import { anyOf, type CombinedSignal } from '../core/abort-signal.js';
import { randomBytes } from '../core/bytes.js';
import { formatDuration } from '../core/duration.js';
import type { PartyName } from '../core/errors.js';
import { MpcError } from '../core/errors.js';
import { onDemand } from '../core/on-demand.js';
import { engineName } from '../crypto/math/modpow.js';
import type { TransportLogger } from '../network/log.js';
import { type PartyIdentity, verifyPartySignature } from '../network/party-signature.js';
import { type PeerFacts, TlsTransport } from '../network/tls-transport.js';
import { WorkerPool } from '../protocol/compute/pool.js';
import type { Compute } from '../protocol/session/run.js';
import { withSession } from '../protocol/session/session.js';
import { SessionRouter, type SessionRouterOptions } from '../protocol/session/session-router.js';
import { displayPath } from '../storage/files/files.js';
import type { EventSink } from './events.js';
import { PrimeStock, primesPerSetup } from './primes.js';
import type { KeyKind, SessionContext } from './session.js';

export interface PartyOptions {
  readonly cluster: ClusterConfig;
  readonly self: PartyName;
  /** Time limit of an operation that has none of its own, from the last link up. */
  readonly timeoutMillis: number;
  /** Time limit from the start to the last link up. */
  readonly connectTimeoutMillis: number;
  /** Aborted with `INTERRUPTED` when the user gives up. */
  readonly signal: AbortSignal;
  readonly emit: EventSink;
  readonly logger: TransportLogger;
  /** How many worker threads the party may start; default one for each core. */
  readonly threads?: number | undefined;
}

/** Called with what peers do outside of sessions. */
export type PeerHandler = Required<Pick<SessionRouterOptions, 'control' | 'lost' | 'refuse'>> & {
  /** The link to `peer` has gone up or down. */
  readonly link: (peer: PartyName, up: boolean) => void;
};

/** Limits of one operation. */
export interface OperationLimits {
  readonly signal?: AbortSignal;
  /** From its start. */
  readonly timeoutMillis?: number;
}

/** A party that is up, as a command or a daemon uses it. */
export interface Party {
  readonly compute: Compute;
  /** Aborted when the party goes down: ends what runs in the background. */
  readonly background: AbortSignal;
  /** Starts the search for the safe primes of so many set-ups, if the multiplication needs any. */
  prepareSetups(count: number): void;
  /**
   * Waits until the links to all `peers` are up. Returns how many milliseconds it took. Throws `UNREACHABLE` naming the
   * missing peers. Returns early if a peer has aborted the command: the first session then shows why.
   */
  connect(peers: readonly PartyName[]): Promise<number>;
  /**
   * Runs sessions for a key of this curve and policy, within `limits`. Many may run at once. Links may be down: messages
   * wait for them.
   */
  during<T>(
    key: KeyKind,
    body: (session: Omit<SessionContext, 'progress'>) => Promise<T>,
    limits?: OperationLimits,
  ): Promise<T>;
  /**
   * Sends events of peers to `handler` from now on. Earlier ones are lost, so call it before the first `await`. A caller
   * of {@link connect} needs no handler.
   */
  hear(handler: PeerHandler): void;
  /** The link to `peer`, as it is now. */
  peerFacts(peer: PartyName): PeerFacts;
  /** The shortest round trip to `peer` on its last connection, in milliseconds. */
  roundTripTo(peer: PartyName): number | undefined;
  /** When the certificate in use expires. */
  readonly certificateExpires: Date;
  readonly caExpires: Date;
  /**
   * SHA-256 of the certificate (DER) that a party uses, 64 lower-case hex digits: this one, or a peer on the present connection.
   */
  fingerprintOf(party: PartyName): string | undefined;
  readonly identity: PartyIdentity;
  /** The cluster file in force. */
  readonly cluster: ClusterConfig;
  /**
   * Reads this party's certificate again. If it has changed, all links are made again with it; operations go on. Also puts
   * `cluster` in force, which must have all parties of the present one. Returns whether the certificate has changed. Throws
   * `CERTIFICATE`, and changes nothing, if it cannot be used or the CA has changed.
   */
  renew(cluster?: ClusterConfig): Promise<boolean>;
  /** As {@link SessionRouter.sendControlMessage}. */
  sendControlMessage(to: PartyName, subject: string, body: Uint8Array): Promise<void>;
}

const WAITING_EVERY_MILLIS = 10_000;
const ANNOUNCE_EVERY_MILLIS = 2_000;
/**
 * How long the links may take to deliver their last messages. After a success a peer may still need them, and its link
 * may be down at that moment. After a failure or an interruption the user does not want to wait.
 */
const CLOSE_AFTER_SUCCESS_MILLIS = 3_000;
const CLOSE_AFTER_FAILURE_MILLIS = 500;

const loadMultiplication = onDemand('always', () => import('./multiplication.js'));

/**
 * Brings the party up, runs `body`, and takes the party down. Throws {@link MpcError}. The protocols are loaded while it
 * waits for its peers, so that peers can connect early.
 */
export async function withParty<T>(options: PartyOptions, body: (party: Party) => Promise<T>): Promise<T> {
  const { self, emit, logger } = options;
  let { cluster } = options;
  const started = await startTransport(options);
  const { transport } = started;
  let { certificate }: { certificate: Certificate } = started;
  const fingerprintOf: Party['fingerprintOf'] = (party) =>
    party === self ? certificate.fingerprint : transport.peerFacts(party).certificate?.fingerprint;
  if (engineName() === 'bigint') {
    const reason = 'OpenSSL cannot compute powers here; BigInt is slow, and not in constant time';
    logger.warn({ reason }, 'exponentiation falls back to BigInt');
  }

  // Ends what runs in the background.
  const over = new AbortController();
  const background = AbortSignal.any([options.signal, over.signal]);
  const pool = new WorkerPool(options.threads);
  using primes = new PrimeStock(pool.compute, cluster.security, background);
  const abortedByPeer = new AbortController();
  let handler: PeerHandler | undefined;
  const router = new SessionRouter(transport, {
    notice: (peer, reason) => logger.warn({ peer, reason }, 'dropped a message'),
    abortedEarly: () => abortedByPeer.abort(),
    control: (...control) => handler?.control(...control),
    lost: (...loss) => handler?.lost(...loss),
    refuse: (...hello) => handler?.refuse(...hello),
  });
  transport.watch((peer, up) => handler?.link(peer, up));
  const announcing = setInterval(() => router.announceWaiting(), ANNOUNCE_EVERY_MILLIS);
  let closingMillis = CLOSE_AFTER_FAILURE_MILLIS;
  try {
    emit({ event: 'listening', party: self, address: clusterParty(cluster, self).address });
    const result = await body({
      compute: pool.compute,
      background,
      prepareSetups: (count) => primes.prepare(count * primesPerSetup(cluster)),
      async connect(peers) {
        const connected = connect(transport, peers, options, abortedByPeer.signal);
        const [millis] = await Promise.all([connected, loadMultiplication()]);
        return millis;
      },
      during,
      hear(given) {
        handler = given;
      },
      peerFacts: (peer) => transport.peerFacts(peer),
      roundTripTo: (peer) => transport.roundTripTo(peer),
      caExpires: new Date(certificate.authority.validTo),
      get certificateExpires() {
        return certificate.expires;
      },
      fingerprintOf,
      identity: {
        sign: (digest) => certificate.sign(digest),
        verify: (signed, digest) =>
          verifyPartySignature(signed, digest, {
            authority: certificate.authority,
            parties: cluster.parties,
            inUse: transport.parties.includes(signed.party) ? fingerprintOf(signed.party) : undefined,
            now: new Date(),
          }),
      },
      get cluster() {
        return cluster;
      },
      async renew(given) {
        const renewed = await renewCertificate(transport, self, certificate, given ?? cluster);
        const isOther = renewed.fingerprint !== certificate.fingerprint;
        certificate = renewed;
        if (given !== undefined) {
          cluster = given;
          await transport.change(given.parties);
        }
        return isOther;
      },
      sendControlMessage: (...control) => router.sendControlMessage(...control),
    });
    closingMillis = CLOSE_AFTER_SUCCESS_MILLIS;
    return result;
  } finally {
    over.abort(new MpcError('INTERRUPTED', 'the run is over'));
    clearInterval(announcing);
    router.close();
    await Promise.all([transport.close(closingMillis), pool.close()]);
  }

  async function during<R>(
    { curve, policy }: KeyKind,
    act: (session: Omit<SessionContext, 'progress'>) => Promise<R>,
    limits: OperationLimits = {},
  ): Promise<R> {
    const { multiplicationOf } = await loadMultiplication();
    using time = deadline(options, limits);
    return await act({
      cluster,
      authority: certificate.caFingerprint,
      curve,
      policy,
      multiplication: multiplicationOf(cluster, curve, primes.take),
      withSession: (options, body) => withSession(router, options, body),
      compute: pool.compute,
      random: randomBytes,
      signal: time.signal,
    });
  }
}

/** The part of an identity that is kept. The private key behind `sign` stays inside OpenSSL. */
type Certificate = Omit<Identity, 'ca' | 'cert' | 'key'>;

/**
 * The transport of this party, and the certificate that it uses. The private key is a variable of this function and not of
 * {@link withParty}, which runs as long as the party: after the return only OpenSSL has the key.
 */
async function startTransport({ cluster, self, logger }: PartyOptions) {
  const { ca, cert, key, ...certificate } = loadIdentity(cluster, self);
  const { parties } = cluster;
  const transport = await TlsTransport.start({ self, parties, ca, cert, key, logger });
  return { transport, certificate };
}

/**
 * Has the transport use the certificate in the files that `cluster` names, unless it uses that one. All sessions are bound to
 * the CA.
 */
async function renewCertificate(
  transport: TlsTransport,
  self: PartyName,
  used: Certificate,
  cluster: ClusterConfig,
): Promise<Certificate> {
  const { ca, cert, key, ...certificate } = loadIdentity(cluster, self);
  const { caFingerprint, fingerprint } = certificate;
  if (caFingerprint !== used.caFingerprint)
    throw new MpcError(
      'CERTIFICATE',
      `${displayPath(cluster.caCertPath)} is not the CA that this party began with`,
      { hint: 'restart every party to change the CA, or restore the previous certificate' },
    );
  if (fingerprint === used.fingerprint) return used;
  await transport.renew({ ca, cert, key });
  return certificate;
}

async function connect(
  transport: TlsTransport,
  peers: readonly PartyName[],
  options: PartyOptions,
  abortedByPeer: AbortSignal,
): Promise<number> {
  const { self, emit, connectTimeoutMillis } = options;
  const start = performance.now();
  const missing = () => transport.missing.filter((peer) => peers.includes(peer));
  const timer = new AbortController();
  const giveUp = setTimeout(
    () => timer.abort(unreachable(transport, missing(), options)),
    connectTimeoutMillis,
  );
  const report = setInterval(() => {
    const problems = Object.fromEntries(missing().map((peer) => [peer, transport.problems[peer]!]));
    emit({ event: 'waiting', party: self, missing: missing(), problems });
  }, WAITING_EVERY_MILLIS);
  const unwatch = transport.watch((peer, up) => {
    if (peers.includes(peer)) emit({ event: 'link', party: self, peer, up });
  });
  try {
    await transport.ready(AbortSignal.any([options.signal, timer.signal, abortedByPeer]), peers);
  } catch (error) {
    if (options.signal.aborted || !abortedByPeer.aborted) throw error;
  } finally {
    clearTimeout(giveUp);
    clearInterval(report);
    unwatch();
  }
  const millis = Math.round(performance.now() - start);
  if (missing().length === 0) emit({ event: 'connected', party: self, peers: peers.length, millis });
  return millis;
}

function unreachable(
  { problems }: TlsTransport,
  missing: readonly PartyName[],
  { connectTimeoutMillis }: PartyOptions,
): MpcError {
  const details = missing.map((peer) => `${peer} (${problems[peer]})`).join(', ');
  return new MpcError(
    'UNREACHABLE',
    `no connection to ${details} within ${formatDuration(connectTimeoutMillis)}`,
    {
      hint: 'start the missing parties, check their addresses in cluster.json, or wait longer with --connect-timeout',
      culprits: missing,
    },
  );
}

/** Aborted by the user, by the operation's own signal, or when its time is over. */
function deadline(options: PartyOptions, limits: OperationLimits): CombinedSignal {
  const ending = anyOf(options.signal, limits.signal);
  const { timeoutMillis = options.timeoutMillis } = limits;
  const [what, how] = limits.timeoutMillis === undefined ? ['command', ' with --timeout'] : ['operation', ''];
  const timeout = setTimeout(() => {
    const error = new MpcError('TIMEOUT', `the ${what} took longer than ${formatDuration(timeoutMillis)}`, {
      hint: `look at the named parties, or allow more time${how}`,
    });
    ending.abort(error);
  }, timeoutMillis);
  return {
    signal: ending.signal,
    abort: ending.abort,
    [Symbol.dispose]: () => {
      clearTimeout(timeout);
      ending[Symbol.dispose]();
    },
  };
}
