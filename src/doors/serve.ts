/** `serve`: one party as a daemon with all its doors, from the opening of its audit log to its end. */
import { setImmediate } from 'node:timers/promises';
import { type Identity, loadIdentity } from '../certificates/identity.js';
import { type ClusterConfig, checkClusterUnalterable, clusterParty, partiesOf } from '../config/cluster.js';
import type { ApiAddress, ConsoleAddress, MonitorAddress, Settings } from '../config/settings.js';
import { whenAborted } from '../core/abort-signal.js';
import { randomBytes } from '../core/bytes.js';
import { systemClock } from '../core/clock.js';
import { asMpcError, MpcError, type PartyName } from '../core/errors.js';
import { printable } from '../core/untrusted.js';
import { approvalOf } from '../daemon/approvals/approval.js';
import type { Approval } from '../daemon/approvals/approval-request.js';
import { ManualApprovals } from '../daemon/approvals/manual-approvals.js';
import { Notifier } from '../daemon/approvals/notify.js';
import { PolicyApprovals } from '../daemon/approvals/policy-approvals.js';
import type { DaemonContext } from '../daemon/context.js';
import { encodeControl } from '../daemon/control-messages.js';
import { Daemon } from '../daemon/daemon.js';
import { Backups } from '../daemon/keys/backups.js';
import { checkKeys } from '../daemon/keys/check-keys.js';
import { PresignaturePool } from '../daemon/presignatures/pool.js';
import { Recorder } from '../daemon/recorder.js';
import { Renewal } from '../daemon/renewal.js';
import { KeyLocks } from '../daemon/requests/key-lock.js';
import { RunningOperations } from '../daemon/requests/running-operations.js';
import { Throttle } from '../network/throttle.js';
import type { EventSink, PartyEvent } from '../party/events.js';
import { KeyRing } from '../party/key-ring.js';
import { ONE_SHOT } from '../party/one-shot.js';
import { type Party, type PartyOptions, withParty } from '../party/party.js';
import { Clients } from '../service/clients/clients.js';
import { Announcements, ClientRequests } from '../service/clients/requests.js';
import { type CommandContext, mayWait } from '../service/commands.js';
import { describeStatus, stateOfKey } from '../service/describe.js';
import type { Status } from '../service/schemas.js';
import { AuditLog } from '../storage/audit/log.js';
import { type AuditEvent, FORMAT_VERSION } from '../storage/audit/record.js';
import type { UnfinishedRequest } from '../storage/audit/request-tracker.js';
import { displayPath, readPem } from '../storage/files/files.js';
import { folderOnDisk } from '../storage/files/folder.js';
import { checkPrivateFile } from '../storage/files/private.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import { Sessions } from './console/sessions.js';
import { handleOrder } from './control/orders.js';
import { ControlServer } from './control/server.js';
import type { HttpServer, TlsIdentity } from './http/http-server.js';
import type { Page } from './http/monitor.js';
import { readToken, type TokenHash } from './http/token.js';
import { type Measured, Metrics } from './metrics.js';
import { SshAgent } from './ssh-agent.js';

/** The files that a daemon can read again while it runs. */
export interface ServeFiles {
  readonly cluster: ClusterConfig;
  readonly settings: Settings;
}

export interface ServeOptions extends Omit<PartyOptions, 'connectTimeoutMillis'>, ServeFiles {
  /** Of this party, open; the caller's. */
  readonly store: Keystore;
  readonly version: string;
  /** Reads the files again. */
  readonly read: () => ServeFiles;
  /** Is given the daemon once it can be controlled. */
  readonly becomeService: (service: ServiceControl) => void;
}

/** How the process controls a daemon in it. */
export interface ServiceControl {
  /** How long it may take to end after an interruption. */
  readonly stopMillis: number;
  /** Has it read its files again. If they are not valid, it keeps what it has, and tells its user. Never throws. */
  readonly reload: () => void;
}

/**
 * Serves until `options.signal` is aborted. Running operations may then take as long as the settings allow.
 * Throws what makes it impossible to serve.
 */
export async function serve(options: ServeOptions): Promise<void> {
  const { cluster, store, self, version } = options;
  checkClusterUnalterable(cluster, self);
  using audit = AuditLog.open(store.folder, self);
  if (audit.head.n === 0 && store.list().length > 0)
    options.logger.warn({ reason: 'there are keys, and no audit log: a new one begins' }, 'audit');
  audit.append({ event: 'opened', party: self, version, format: FORMAT_VERSION });
  for (const ended of [...audit.unfinished()].map(cutOff(self))) audit.append(ended);
  audit.sync();
  // Aborted when nothing may go on: after a stop that took too long, or when something cannot be recorded.
  const end = new AbortController();
  await withParty({ ...options, connectTimeoutMillis: 0, signal: end.signal }, async (party) => {
    const service = new Service(options, audit, party, end);
    try {
      await service.run();
    } finally {
      end.abort(new MpcError('INTERRUPTED', `the daemon of ${self} has stopped`));
      await service.close();
    }
  });
  audit.append({ event: 'closed' });
  audit.sync();
}

/** How the log tells the end of a request that this party's last daemon did not end. */
export const cutOff =
  (self: PartyName) =>
  ([id, { hasBegun, request }]: readonly [string, UnfinishedRequest]): AuditEvent => {
    const others = hasBegun ? (request.receivers ?? []).filter((name) => name !== self) : [];
    const reason = 'the daemon ended before it was done';
    return others.length === 0
      ? { event: 'failed', id, code: 'INTERRUPTED', reason }
      : { event: 'undecided', id, reason: `${reason}: ${others.join(' or ')} may have the signature` };
  };

/** A daemon with its doors. */
class Service implements ServiceControl {
  readonly #options: ServeOptions;
  readonly #party: Party;
  /** {@link reload} replaces settings and what depends on them. */
  readonly #context: DaemonContext & { settings: Settings; backups: Backups };
  #approval: Approval;
  #reloaded = Promise.resolve();
  readonly #daemon: Daemon;
  readonly #metrics = new Metrics(() => this.#measure());
  readonly #renewal: Renewal;
  readonly #approvals: ManualApprovals;
  readonly #notifier: Notifier;
  readonly #since = systemClock.now();
  readonly #end: AbortController;
  #control: ControlServer | undefined;
  #monitor: HttpServer | undefined;
  /** What the monitor asks for. */
  #monitorToken: TokenHash | undefined;
  #api: HttpServer | undefined;
  #console: HttpServer | undefined;
  #sshAgent: SshAgent | undefined;

  constructor(options: ServeOptions, audit: AuditLog, party: Party, end: AbortController) {
    const { self, store, settings, version, logger } = options;
    this.#options = options;
    this.#party = party;
    this.#end = end;
    this.#notifier = new Notifier(settings.notify, {
      failed: (reason) => logger.warn({ reason }, 'the program of `notify`'),
      signal: end.signal,
    });
    this.#approvals = new ManualApprovals(systemClock, settings.requestTimeoutMillis, (request, over) =>
      this.#notifier.tell(request, over),
    );
    const emit: EventSink = (event) => {
      this.#metrics.count(event);
      options.emit(event);
      // After a set-up, the safe primes of the next one are looked for.
      if (['key', 'refreshed', 'reshared'].includes(event.event)) party.prepareSetups(1);
    };
    const fatal = (error: MpcError): void => end.abort(error);
    const recorder = new Recorder({ log: audit, fatal, pause: () => setImmediate() });
    const record = (event: AuditEvent): void => recorder.record(event);
    const sync = (): void => recorder.sync();
    const pool = new PresignaturePool(systemClock);
    this.#context = {
      self,
      get cluster(): ClusterConfig {
        const { cluster } = party;
        return { ...cluster, tokens: this.policyApprovals.tokens ?? cluster.tokens };
      },
      settings,
      store,
      keys: new KeyRing(store, { audit, record, sync, emit }, (keyId) => this.#daemon.keyChanged(keyId)),
      audit,
      record,
      synced: () => recorder.synced(),
      sync,
      locks: new KeyLocks({ self, clock: systemClock, maxMillis: 2 * options.timeoutMillis }),
      pool,
      running: new RunningOperations(systemClock, (operation, millis) =>
        this.#metrics.took(operation, millis),
      ),
      compute: party.compute,
      isUp: (peer) => party.peerFacts(peer).up,
      fingerprintOf: (name) => party.fingerprintOf(name),
      // A message that is lost with its receiver is reported as the loss of that peer.
      post: (to, subject, body) => {
        const encoded = encodeControl(subject, body);
        void recorder
          .synced()
          .then(() => party.sendControlMessage(to, subject, encoded))
          .catch(() => {});
      },
      during: (kind, signal, act) =>
        party.during(kind, (session) => act({ ...session, cluster: this.#context.cluster }), { signal }),
      backups: new Backups(settings.backup, self, recorder),
      policyApprovals: new PolicyApprovals(
        {
          self,
          get cluster() {
            return party.cluster;
          },
          store,
          audit,
          record,
          sync,
          emit,
          clock: systemClock,
        },
        folderOnDisk(store.folder),
        this.#approvals,
      ),
      emit,
      signal: end.signal,
      clock: systemClock,
      random: randomBytes,
    };
    this.#approval = this.#approvalOf(settings);
    const approval: Approval = (request, decided) => this.#approval(request, decided);
    this.#daemon = new Daemon({
      context: this.#context,
      approval,
      version,
      console: settings.console?.origin,
      logger,
      fatal,
    });
    this.#renewal = new Renewal({
      party,
      renewed: () => this.#tellRenewed(),
      unfit: ({ message }) => logger.warn({ reason: message }, 'the certificate on disk is not used'),
    });
    const links = new Throttle<PartyEvent & { readonly event: 'link' }>((event, count) =>
      options.emit(count === 1 ? event : { ...event, count }),
    );
    party.hear({
      control: (from, subject, body) => this.#daemon.receive(from, subject, body),
      lost: (peer, error) => this.#daemon.lost(peer, error),
      refuse: (operation) => (operation.startsWith(ONE_SHOT) ? isDaemon(self) : undefined),
      link: (peer, up) => {
        links.push(peer, { event: 'link', party: self, peer, up });
        if (up) this.#daemon.linkUp(peer);
      },
    });
  }

  #approvalOf({ approval, approveAlso }: Settings): Approval {
    const { policyApprovals } = this.#context;
    policyApprovals.isInForce = approval.by === 'policy';
    return approvalOf(approval, {
      manualApprovals: this.#approvals,
      policyApprovals,
      also: approveAlso,
    });
  }

  get stopMillis(): number {
    return this.#context.settings.stopTimeoutMillis + CLOSING_MILLIS;
  }

  reload(): void {
    // One after the other, so that the newest files win.
    this.#reloaded = this.#reloaded
      .then(() => this.#reload())
      .then(
        () => this.#tellReloaded(),
        (cause) => this.#tellReloaded(asMpcError(cause)),
      );
  }

  /** Uses what has changed in the files: all of it, or nothing. */
  async #reload(): Promise<void> {
    const { self, read } = this.#options;
    const { cluster, settings } = read();
    checkClusterUnalterable(cluster, self);
    if (doorsOf(settings) !== doorsOf(this.#context.settings))
      throw needsRestart('`control`, `monitor`, `api`, `console` or `sshAgent` of the settings has changed');
    checkChange(this.#party.cluster, cluster, self);
    const backups = new Backups(settings.backup, self, this.#context);
    const identity = settings.console && consoleIdentity(settings.console);
    const monitorToken = settings.monitor && tokenOf(settings.monitor);
    if (await this.#party.renew(cluster)) this.#tellRenewed();
    this.#context.policyApprovals.read();
    if (identity !== undefined) this.#console?.renew(identity);
    this.#monitorToken = monitorToken;
    this.#approval = this.#approvalOf(settings);
    this.#notifier.program = settings.notify;
    this.#approvals.timeoutMillis = settings.requestTimeoutMillis;
    this.#context.settings = settings;
    this.#context.backups = backups;
  }

  #tellRenewed(): void {
    const { emit, self } = this.#context;
    emit({ event: 'renewed', party: self, expires: this.#party.certificateExpires.toISOString() });
    for (const server of [this.#api, this.#monitor]) server?.renew(this.#identity());
  }

  /** The certificate for applications and monitors. */
  #identity(): Identity {
    return loadIdentity(this.#party.cluster, this.#options.self);
  }

  #tellReloaded(error?: MpcError): void {
    const { settings, emit, self } = this.#context;
    const reason =
      error && printable(error.hint === undefined ? error.message : `${error.message}: ${error.hint}`);
    emit({ event: 'reloaded', party: self, approval: settings.approval.by, reason });
  }

  /** Serves until the user ends it and all running operations have ended, or their time is over. */
  async run(): Promise<void> {
    const { self, settings, store, version, logger, signal, becomeService } = this.#options;
    const { emit, running } = this.#context;
    const notice = (reason: string, cause?: unknown): void =>
      logger.warn({ reason, detail: cause instanceof Error ? cause.stack : undefined }, 'control');
    const { console: page } = settings;
    const sessions = new Sessions(systemClock, randomBytes);
    const commands: CommandContext = {
      context: this.#context,
      daemon: this.#daemon,
      approvals: this.#approvals,
      clients: new Clients(store),
      status: async () => {
        // A user who has just installed a certificate looks whether it is in use.
        await this.#renewal.look();
        return this.#status();
      },
      consoleLink: page && (() => `${page.origin}/#${sessions.link()}`),
    };
    this.#control = await ControlServer.listen({
      path: settings.control,
      party: self,
      notice,
      handle: (line, caller) => handleOrder(commands, line, caller),
      mayWait,
    });
    if (settings.monitor !== undefined) this.#monitor = await this.#serveMonitor(settings.monitor);
    if (settings.sshAgent !== undefined)
      this.#sshAgent = await SshAgent.listen(settings.sshAgent, commands, notice);
    if (settings.api !== undefined) this.#api = await this.#serveApplications(settings.api, commands);
    if (page !== undefined) this.#console = await this.#serveConsole(page, { sessions, commands });
    this.#party.prepareSetups(1);
    becomeService(this);
    const { control, monitor, api } = settings;
    emit({
      event: 'serving',
      party: self,
      version,
      control,
      approval: settings.approval.by,
      monitor: monitor && `${monitor.token === undefined ? 'http' : 'https'}://${monitor.address}`,
      api: api?.address,
      console: page?.origin,
    });
    void checkKeys(this.#context, ({ message, hint }) =>
      logger.warn({ reason: `${message}: ${hint}` }, 'a key cannot be used'),
    );
    await either(signal, this.#end.signal);
    emit({ event: 'stopping', party: self, operations: running.list().length });
    this.#daemon.stop();
    await this.#daemon.settled(AbortSignal.timeout(this.#context.settings.stopTimeoutMillis)).catch(() => {});
    // A failure to record in the meantime is an error of the whole daemon.
    this.#end.signal.throwIfAborted();
  }

  /** Logs an error of this program at one of its doors. */
  #failed(door: string): (error: Error) => void {
    const { logger } = this.#options;
    return ({ message, stack }) => logger.error({ reason: message, detail: stack }, door);
  }

  async #serveMonitor(address: MonitorAddress): Promise<HttpServer> {
    this.#monitorToken = tokenOf(address);
    // These servers are loaded only where they are needed.
    const { serveMonitor } = await import('./http/monitor.js');
    return await serveMonitor({
      address,
      identity: address.token === undefined ? undefined : this.#identity(),
      token: () => this.#monitorToken,
      pages: this.#pages(),
      failed: this.#failed('monitor'),
    });
  }

  async #serveApplications(address: ApiAddress, commands: CommandContext): Promise<HttpServer> {
    const { version, logger } = this.#options;
    const { serveApplications } = await import('./http/server.js');
    return await serveApplications({
      address,
      identity: address.tls ? this.#identity() : undefined,
      context: {
        commands,
        requests: new ClientRequests(systemClock),
        announcements: new Announcements(systemClock),
      },
      version,
      log: (access) => logger.debug(access, 'api'),
      failed: this.#failed('api'),
    });
  }

  async #serveConsole(
    address: ConsoleAddress,
    shown: { readonly sessions: Sessions; readonly commands: CommandContext },
  ): Promise<HttpServer> {
    const { serveConsole } = await import('./console/server.js');
    return await serveConsole({
      address,
      identity: consoleIdentity(address),
      ...shown,
      failed: this.#failed('console'),
    });
  }

  #status(): Status {
    const { version } = this.#options;
    return describeStatus({
      context: this.#context,
      daemon: this.#daemon,
      party: this.#party,
      version,
      since: this.#since,
      approval: this.#context.settings.approval.by,
    });
  }

  #measure(): Measured {
    const { store } = this.#context;
    return {
      ...this.#status(),
      allKeys: store.list().map(stateOfKey),
      damaged: store.faults.length,
    };
  }

  /** What the monitor serves: whether this daemon is healthy, and its metrics. */
  #pages(): Readonly<Record<string, () => Page | Promise<Page>>> {
    return {
      '/healthz': () => health(this.#status(), this.#options.signal.aborted),
      '/metrics': async () => ({
        status: 200,
        contentType: this.#metrics.contentType,
        body: await this.#metrics.text(),
      }),
    };
  }

  /** Ends what is left, and has it recorded before the log is closed. */
  async close(): Promise<void> {
    await this.#daemon.settled(AbortSignal.timeout(ABORTED_MILLIS)).catch(() => {});
    // The last answers leave when their records are on the disk.
    await this.#context.synced().catch(() => {});
    await setImmediate();
    this.#renewal[Symbol.dispose]();
    await Promise.all([
      this.#control?.close(),
      this.#monitor?.close(),
      this.#api?.close(),
      this.#console?.close(),
      this.#sshAgent?.close(),
    ]);
    this.#daemon[Symbol.dispose]();
    this.#context.policyApprovals[Symbol.dispose]();
  }
}

/** Certificate and key of the console, if it has some. Throws `FILE` when they cannot be read, or others can read the key. */
function consoleIdentity({ tls }: ConsoleAddress): TlsIdentity | undefined {
  if (tls === undefined) return undefined;
  checkPrivateFile(tls.key, 'name another key as `console.key`');
  return { cert: readPem(tls.cert), key: readPem(tls.key) };
}

const tokenOf = ({ token }: MonitorAddress): TokenHash | undefined =>
  token === undefined ? undefined : readToken(token);

const needsRestart = (what: string): MpcError =>
  new MpcError('CONFIG', what, { hint: 'restart the daemon to use the new files' });

/** Where the daemon listens, which must not change while it runs. */
const doorsOf = ({ control, monitor, api, console, sshAgent }: Settings): string =>
  JSON.stringify([control, monitor, api, console, sshAgent]);

/** Throws `CONFIG` if the cluster file `next` needs a restart of a daemon that runs with `present`. */
function checkChange(present: ClusterConfig, next: ClusterConfig, self: PartyName): void {
  const file = displayPath(next.path);
  const removed = partiesOf(present).filter((name) => !partiesOf(next).includes(name));
  if (removed.length > 0) throw needsRestart(`${file} does not list ${removed.join(', ')} any more`);
  for (const field of ['security', 'multiplication'] as const)
    if (next[field] !== present[field]) throw needsRestart(`\`${field}\` has changed in ${file}`);
  if (clusterParty(next, self).address !== clusterParty(present, self).address)
    throw needsRestart(`the address of ${self} itself has changed in ${file}`);
}

/** What a daemon may take to end beyond the time that its settings give to running operations, milliseconds. */
const CLOSING_MILLIS = 5_000;

/** How long operations may take to end once they have been aborted, milliseconds. */
const ABORTED_MILLIS = 2_000;

const isDaemon = (self: PartyName): MpcError =>
  // Peers are told the message, and no hint.
  new MpcError(
    'DISAGREEMENT',
    `${self} runs as a daemon, which takes part in requests of other daemons only: run serve here, too, or end that one`,
  );

/** Resolves when `wanted` is aborted. Rejects with the reason of `forced`. */
const either = (wanted: AbortSignal, forced: AbortSignal): Promise<void> =>
  new Promise((resolve, reject) => {
    whenAborted(forced, reject);
    whenAborted(wanted, () => resolve());
  });

/**
 * A daemon that can serve is healthy. Missing peers are named, but are no fault of its own: whether enough of them are
 * there depends on the policy and the request.
 */
function health({ party, version, links, certificateExpires }: Status, isStopping: boolean): Page {
  const isExpired = Date.parse(certificateExpires) <= Date.now();
  const state = isStopping ? 'stopping' : isExpired ? 'certificate expired' : 'ok';
  const missing = links.filter(({ up }) => !up).map(({ peer }) => peer);
  return {
    status: state === 'ok' ? 200 : 503,
    contentType: 'application/json',
    body: `${JSON.stringify({ status: state, party, version, missing })}\n`,
  };
}
