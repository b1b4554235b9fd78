/**
 * This folder holds what one party does with its keys, both in a daemon and in a one-shot command (a command
 * that runs without a daemon).
 *
 * This file starts a party and shuts it down. A party runs for one command, or for the lifetime of a daemon.
 * While it runs, it has TLS connections, a router that delivers messages to sessions, worker threads, and a
 * stock of primes for Paillier encryption.
 */

import { anyOf, type CombinedSignal } from '../../core/abort-signal.js';
import { arithmeticName } from '../../core/arithmetic-choice.js';
import { randomBytes } from '../../core/bytes.js';
import { systemClock } from '../../core/clock.js';
import { formatDuration } from '../../core/duration.js';
import type { PartyName } from '../../core/errors.js';
import { MpcError } from '../../core/errors.js';
import { onDemand } from '../../core/on-demand.js';
import { engineName } from '../../mpc/crypto/math/modpow.js';
import { WorkerPool } from '../../mpc/protocol/compute/pool.js';
import type { Compute } from '../../mpc/protocol/session/run.js';
import { withSession } from '../../mpc/protocol/session/session.js';
import { SessionRouter, type SessionRouterOptions } from '../../mpc/protocol/session/session-router.js';
import { type LoadedIdentity, loadIdentity } from '../certificates/identity.js';
import type { ClusterConfig, HostAndPort } from '../config/cluster.js';
import { clusterParty } from '../config/cluster.js';
import type { TlsKeyLock } from '../network/locks.js';
import type { TransportLogger } from '../network/log.js';
import { type PartyIdentity, verifyPartySignature } from '../network/party-signature.js';
import { type PeerConnectionState, TlsTransport } from '../network/tls-transport.js';
import { displayPath } from '../storage/files/files.js';
import type { EventSink } from './events.js';
import { PrimeStock, primesPerSetup } from './primes.js';
import { type Activity, whenStuck } from './progress-watch.js';
import type { CurveAndPolicy, SessionContext } from './session.js';

export interface PartyOptions {
  readonly cluster: ClusterConfig;
  readonly self: PartyName;
  /** The setting `listen`. Without it, the party listens on its address in `cluster`. */
  readonly listen?: HostAndPort | undefined;
  /** The TLS keys that the operator has locked. */
  readonly locks?: readonly TlsKeyLock[] | undefined;
  /**
   * The default time limit of an operation. It starts with each call of {@link Party.runWithSessions},
   * whether or not the peers are connected.
   */
  readonly timeoutMillis: number;
  /** Whether the user has chosen no time limit. A command then counts only the time without progress. */
  readonly isDefaultTimeout?: boolean;
  /**
   * A daemon can repeat an operation, also with other parties, and holds locks meanwhile. So it does not wait
   * for a stalled peer, and its time limits are totals. A command has only one attempt, and waits longer.
   */
  readonly isDaemon?: boolean;
  /** The time limit for connecting to all peers. */
  readonly connectTimeoutMillis: number;
  /** Aborted with `INTERRUPTED` if the user cancels. */
  readonly signal: AbortSignal;
  readonly emit: EventSink;
  readonly logger: TransportLogger;
  /** The maximum number of worker threads. The default is one for each core. */
  readonly threads?: number | undefined;
  /** Runs the party's jobs on threads that it shares with others. The party then starts none of its own. */
  readonly compute?: Compute | undefined;
}

/** Callbacks for peer events that happen outside of sessions. */
export type PeerHandler = Required<Pick<SessionRouterOptions, 'control' | 'lost' | 'refuse'>> & {
  /** Called when the connection to `peer` is established or lost. */
  readonly link: (peer: PartyName, up: boolean) => void;
  /** Called every few seconds while two machines run under the name `peer`. */
  readonly twoMachines?: (peer: PartyName) => void;
};

export interface OperationLimits {
  readonly signal?: AbortSignal;
  /** Replaces {@link PartyOptions.timeoutMillis} for this operation. */
  readonly timeoutMillis?: number;
}

/** A running party, as used by a command or a daemon. */
export interface Party {
  readonly compute: Compute;
  /** Aborted when the party shuts down, to stop its background work. */
  readonly background: AbortSignal;
  /**
   * Starts searching for the primes that `count` pairwise setups need. Does nothing unless the cluster
   * uses Paillier encryption.
   */
  prepareSetups(count: number): void;
  /**
   * Waits until all `peers` are connected, and returns how many milliseconds that took. After
   * `connectTimeoutMillis`, throws `UNREACHABLE` with the names of the missing peers.
   *
   * If a peer aborts the command in the meantime, returns early without an error. The next session that is
   * opened then fails with that peer's reason. `stopWaiting` also ends the wait without an error.
   */
  connect(peers: readonly PartyName[], stopWaiting?: AbortSignal): Promise<number>;
  /**
   * Runs `body` within `limits`. `body` gets a context for opening sessions with the curve and signing policy
   * of `key`. Many calls may run concurrently. If a peer is disconnected, messages to it wait until it
   * reconnects.
   */
  runWithSessions<T>(
    key: CurveAndPolicy,
    body: (session: Omit<SessionContext, 'progress'>) => Promise<T>,
    limits?: OperationLimits,
  ): Promise<T>;
  /**
   * Sends all further peer events to `handler`. Earlier events are lost. So the `body` of {@link withParty}
   * must call this method before its first `await`. A caller that uses {@link connect} needs no handler.
   */
  setPeerHandler(handler: PeerHandler): void;
  peerFacts(peer: PartyName): PeerConnectionState;
  /** See {@link TlsTransport.otherVersionOf}. */
  otherVersionOf(peer: PartyName): string | undefined;
  /** The shortest round trip to `peer` on its last connection, in milliseconds. */
  roundTripTo(peer: PartyName): number | undefined;
  readonly certificateExpires: Date;
  readonly caExpires: Date;
  /**
   * Returns the SHA-256 of a party's certificate (DER), as 64 lower-case hex digits. For a peer, this is the
   * certificate of the current connection.
   */
  fingerprintOf(party: PartyName): string | undefined;
  readonly identity: PartyIdentity;
  /** The current content of the cluster file. {@link renew} can replace it. */
  readonly cluster: ClusterConfig;
  /**
   * Reloads this party's certificate, and returns whether the certificate has changed. If so, all connections
   * are re-established with the new certificate, while operations continue.
   *
   * If `cluster` is given, it replaces the current cluster file. The new `cluster` may add parties, but must
   * not remove any.
   *
   * Throws `CERTIFICATE` and changes nothing if the certificate cannot be used, or if the CA has changed.
   */
  renew(cluster?: ClusterConfig): Promise<boolean>;
  /** See {@link TlsTransport.enforce}. */
  enforce(locks: readonly TlsKeyLock[]): void;
  /** Sends a message to a peer outside of any session. See {@link SessionRouter.sendControlMessage}. */
  sendControlMessage(to: PartyName, subject: string, body: Uint8Array): Promise<void>;
}

const WAITING_EVERY_MILLIS = 10_000;
const ANNOUNCE_EVERY_MILLIS = 2_000;
/**
 * The time limits for delivering the last messages at shutdown. The limit is long after a success, because a
 * briefly disconnected peer may still need these messages. It is short after a failure or an interruption, so
 * that the user does not have to wait.
 */
const CLOSE_AFTER_SUCCESS_MILLIS = 3_000;
const CLOSE_AFTER_FAILURE_MILLIS = 500;

const loadMultiplication = onDemand('always', () => import('./multiplication.js'));

/**
 * Starts the party, runs `body`, and shuts the party down. Throws {@link MpcError}. The party starts
 * listening first and loads the protocol code afterwards, so that its peers can connect as early as possible.
 */
export async function withParty<T>(options: PartyOptions, body: (party: Party) => Promise<T>): Promise<T> {
  const { self, emit, logger } = options;
  let { cluster } = options;
  let handler: PeerHandler | undefined;
  const started = await startTransport(options, (peer) => handler?.twoMachines?.(peer));
  const { transport } = started;
  let { certificate }: { certificate: PartyCertificate } = started;
  const fingerprintOf: Party['fingerprintOf'] = (party) =>
    party === self ? certificate.fingerprint : transport.peerFacts(party).certificate?.fingerprint;
  if (arithmeticName() === 'openssl' && engineName() === 'bigint') {
    const reason = 'OpenSSL cannot compute powers here; BigInt is slow, and not in constant time';
    logger.warn({ reason }, 'exponentiation falls back to BigInt');
  }

  // Aborted at shutdown, to stop the background work.
  const shutdown = new AbortController();
  const background = AbortSignal.any([options.signal, shutdown.signal]);
  const pool = new WorkerPool(options.threads);
  const { compute: runJob = pool.compute } = options;
  let runningJobs = 0;
  const compute: Compute = async (job, input, jobOptions) => {
    runningJobs += 1;
    try {
      return await runJob(job, input, jobOptions);
    } finally {
      runningJobs -= 1;
    }
  };
  using primes = new PrimeStock(compute, cluster.security, background);
  const abortedByPeer = new AbortController();
  const router = new SessionRouter(transport, {
    notice: (peer, reason) => logger.warn({ peer, reason }, 'dropped a message'),
    abortedEarly: () => abortedByPeer.abort(),
    control: (...control) => handler?.control(...control),
    lost: (...loss) => handler?.lost(...loss),
    refuse: (...hello) => handler?.refuse(...hello),
  });
  const activity: Activity = {
    position: () => router.position,
    isAnybodyAtWork: () => runningJobs > 0 || router.isPeerAtWork,
  };
  transport.watch((peer, up) => handler?.link(peer, up));
  const announcing = setInterval(() => router.announceWaiting(), ANNOUNCE_EVERY_MILLIS);
  let closingMillis = CLOSE_AFTER_FAILURE_MILLIS;
  try {
    emit({
      event: 'listening',
      party: self,
      address: (options.listen ?? clusterParty(cluster, self)).address,
    });
    const result = await body({
      compute,
      background,
      prepareSetups: (count) => primes.prepare(count * primesPerSetup(cluster)),
      async connect(peers, stopWaiting) {
        using early = anyOf(abortedByPeer.signal, stopWaiting);
        const connected = connect(transport, peers, options, early.signal);
        const [millis] = await Promise.all([connected, loadMultiplication()]);
        return millis;
      },
      runWithSessions,
      setPeerHandler(given) {
        handler = given;
      },
      peerFacts: (peer) => transport.peerFacts(peer),
      otherVersionOf: (peer) => transport.otherVersionOf(peer),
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
            locks: transport.locks,
            inUse: transport.parties.includes(signed.party) ? fingerprintOf(signed.party) : undefined,
            now: new Date(),
          }),
      },
      get cluster() {
        return cluster;
      },
      async renew(given) {
        const renewed = await renewCertificate(transport, self, certificate, given ?? cluster);
        const hasChanged = renewed.fingerprint !== certificate.fingerprint;
        certificate = renewed;
        if (given !== undefined) {
          cluster = given;
          await transport.change(given.parties);
        }
        return hasChanged;
      },
      enforce: (locks) => transport.enforce(locks),
      sendControlMessage: (...control) => router.sendControlMessage(...control),
    });
    closingMillis = CLOSE_AFTER_SUCCESS_MILLIS;
    if (!options.isDaemon) {
      await transport.flush(options.signal);
      // An interrupted command has less than a second to print its result.
      if (options.signal.aborted) closingMillis = 0;
    }
    return result;
  } finally {
    shutdown.abort(new MpcError('INTERRUPTED', 'the run is over'));
    clearInterval(announcing);
    router.close();
    await Promise.all([transport.close(closingMillis), pool.close()]);
  }

  async function runWithSessions<R>(
    { curve, policy }: CurveAndPolicy,
    act: (session: Omit<SessionContext, 'progress'>) => Promise<R>,
    limits: OperationLimits = {},
  ): Promise<R> {
    const { multiplicationOf } = await loadMultiplication();
    using time = deadline(options, limits, activity);
    return await act({
      cluster,
      authority: certificate.caFingerprint,
      curve,
      policy,
      multiplication: multiplicationOf(cluster, curve, primes.take),
      withSession: (options, body) => withSession(router, options, body),
      compute,
      random: randomBytes,
      signal: time.signal,
    });
  }
}

/**
 * The part of the TLS identity that is kept in memory. The private key that `sign` uses exists only inside
 * OpenSSL.
 */
type PartyCertificate = Omit<LoadedIdentity, 'ca' | 'cert' | 'key'>;

/**
 * Starts this party's TLS connections (the transport), and returns the transport with its certificate.
 *
 * This is a separate function, so that the variable with the TLS private key goes out of scope and only
 * OpenSSL keeps the key. A variable in {@link withParty} would hold the key for the party's whole lifetime.
 */
async function startTransport(
  { cluster, self, listen, locks, logger, isDaemon }: PartyOptions,
  twoMachines: (peer: PartyName) => void,
) {
  const { ca, cert, key, ...certificate } = loadIdentity(cluster, self);
  const { parties } = cluster;
  const limits = { waitsAtOpenPort: !isDaemon };
  const transport = await TlsTransport.start({
    self,
    parties,
    listen,
    locks,
    twoMachines,
    ca,
    cert,
    key,
    logger,
    limits,
  });
  return { transport, certificate };
}

/**
 * Loads the certificate from the files that `cluster` names. If it differs from the `used` certificate,
 * switches the transport to it. Refuses a different CA, because the CA's fingerprint is a parameter of every
 * session, and all participants must agree on it.
 */
async function renewCertificate(
  transport: TlsTransport,
  self: PartyName,
  used: PartyCertificate,
  cluster: ClusterConfig,
): Promise<PartyCertificate> {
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
  early: AbortSignal,
): Promise<number> {
  const { self, emit, connectTimeoutMillis } = options;
  const start = performance.now();
  const missing = () => transport.missing.filter((peer) => peers.includes(peer));
  const timer = new AbortController();
  const giveUp = setTimeout(
    () => timer.abort(unreachableError(transport, missing(), options)),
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
    await transport.ready(AbortSignal.any([options.signal, timer.signal, early]), peers);
  } catch (error) {
    if (options.signal.aborted || !early.aborted) throw error;
  } finally {
    clearTimeout(giveUp);
    clearInterval(report);
    unwatch();
  }
  const millis = Math.round(performance.now() - start);
  if (missing().length === 0) emit({ event: 'connected', party: self, peers: peers.length, millis });
  return millis;
}

function unreachableError(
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

/**
 * Returns a signal that is aborted by the user, by the operation's own signal, or when the time limit
 * expires.
 */
function deadline(options: PartyOptions, limits: OperationLimits, activity: Activity): CombinedSignal {
  const ending = anyOf(options.signal, limits.signal);
  const { timeoutMillis = options.timeoutMillis } = limits;
  const [what, how] = limits.timeoutMillis === undefined ? ['command', ' with --timeout'] : ['operation', ''];
  const hint = `look at the named parties, or allow more time${how}`;
  const expire = (fault: string, millis: number): void =>
    ending.abort(new MpcError('TIMEOUT', `the ${what} ${fault} ${formatDuration(millis)}`, { hint }));
  const timer =
    options.isDefaultTimeout && !options.isDaemon
      ? whenStuck(systemClock, timeoutMillis, activity, (millis) => expire('made no progress for', millis))
      : systemClock.after(timeoutMillis, () => expire('took longer than', timeoutMillis));
  return {
    signal: ending.signal,
    abort: ending.abort,
    [Symbol.dispose]: () => {
      timer[Symbol.dispose]();
      ending[Symbol.dispose]();
    },
  };
}
