/**
 * Runs a daemon on a real machine, with TLS connections, an audit log on disk, and settings that can be
 * reloaded.
 */

import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { fromHex, randomBytes } from '../../core/bytes.js';
import { pause } from '../../core/clock.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import { nameOf } from '../../policy/key-attributes.js';
import { reportedOrigin } from '../approvals/console/own-console.js';
import { type ClusterConfig, clusterParty, partiesOf } from '../config/cluster.js';
import type { Settings } from '../config/settings.js';
import { Throttle } from '../network/throttle.js';
import type { PartyEvent } from '../party/events.js';
import { ONE_SHOT } from '../party/one-shot.js';
import { reportsNewShares } from '../party/operations/table.js';
import type { Party } from '../party/party.js';
import { readOperatorFiles } from '../party/recovery/configuration-file.js';
import type { AuditLog } from '../storage/audit/log.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import { displayPath, probeDisk, reachFolder } from '../storage/files/files.js';
import { folderOnDisk } from '../storage/files/folder.js';
import type { Journal } from '../storage/journal/journal.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import { approvalOf } from './approvals/approval.js';
import type { Approval } from './approvals/approval-request.js';
import { ManualApprovals, type WaitListener } from './approvals/manual-approvals.js';
import type { PolicyApprovals } from './approvals/policy-approvals.js';
import { type AssembledDaemon, assemble, type DaemonParts, type PeerNetwork } from './assemble.js';
import type { Daemon } from './daemon.js';
import { STALL_MILLIS } from './disk-watch.js';
import { HistoryWriter } from './history/history-writer.js';
import { Backups } from './keys/backups.js';
import { Recorder } from './recorder.js';
import { CertificateRenewal } from './renewal.js';

/** How often the daemon checks whether the system clock has jumped. */
const CLOCK_MILLIS = 500;

/** How long a connection that was cut is expected back. It covers the longest pause between two dials. */
const RECONNECT_MILLIS = 4_000;

export interface HostOptions
  extends Pick<
    DaemonParts,
    'self' | 'extension' | 'version' | 'logger' | 'emit' | 'operationMillis' | 'took' | 'clock' | 'recording'
  > {
  readonly waits: WaitListener;
  readonly settings: Settings;
  readonly store: Keystore;
  readonly audit: AuditLog;
  readonly journal: Journal;
  readonly party: Party;
  /**
   * Aborted when all work must stop. The daemon itself aborts it if the audit log or the journal cannot be
   * written.
   */
  readonly end: AbortController;
  /** Called when the party has begun to use a new certificate. */
  readonly renewed: () => void;
}

const BACKUP_CHECK_MILLIS = 60_000;

export class Host implements Disposable {
  readonly daemon: Daemon;
  readonly context: AssembledDaemon['context'];
  readonly waiting: ManualApprovals;
  readonly renewal: CertificateRenewal;
  readonly history: HistoryWriter;
  readonly #options: HostOptions;
  readonly #clockTimer: NodeJS.Timeout;
  /** When each peer's connection was cut, unless the peer is back or has left. */
  readonly #cutAt = new Map<PartyName, number>();
  #settings: Settings;
  #approval!: Approval;

  constructor(options: HostOptions) {
    const { settings, store, audit, journal, party, end, logger } = options;
    this.#options = options;
    audit.clock = options.clock;
    this.#settings = settings;
    this.waiting = new ManualApprovals(options.waits);
    this.history = new HistoryWriter({
      folder: store.folder,
      durable: async () => {
        const { n } = audit.head;
        await this.context.synced();
        return n;
      },
      nameOf: (key) => nameOfKey(store, key),
      clock: options.clock,
      failed: ({ message }) => logger.warn({ reason: message }, 'the history is not written for now'),
    });
    const fatal = (error: MpcError): void => end.abort(error);
    ({ daemon: this.daemon, context: this.context } = assemble({
      ...options,
      fatal,
      files: readOperatorFiles(party.cluster, settings),
      peers: peersOf(party, () =>
        Math.max(0, Math.max(...this.#cutAt.values()) + RECONNECT_MILLIS - options.clock.millis()),
      ),
      reachFolder,
      folder: folderOnDisk(store.folder),
      recorder: new Recorder({ log: audit, journal, fatal, pause: () => setImmediate() }),
      recorded: () => this.history.recorded(),
      waiting: this.waiting,
      approval: (policyApprovals) => {
        this.#useApproval(policyApprovals);
        return (request, signal) => this.#approval(request, signal);
      },
      emit: (event) => {
        options.emit(event);
        // With Paillier encryption, creating shares uses up the primes that were computed in advance.
        // New ones take long to find, so start the search immediately.
        if (reportsNewShares(event)) party.prepareSetups(1);
      },
      console: (policy) => reportedOrigin(settings, options.self, policy),
      signal: end.signal,
      random: randomBytes,
    }));
    this.renewal = new CertificateRenewal({
      party,
      renewed: () => this.#reportRenewal(),
      unfit: ({ message }) => logger.warn({ reason: message }, 'the certificate on disk is not used'),
    });
    this.#subscribeToPeers();
    this.#clockTimer = setInterval(() => this.daemon.checkClock(), CLOCK_MILLIS).unref();
    void this.#probeDisk().catch(() => {});
    void this.#watchBackups().catch(() => {});
  }

  /** Notices a deleted backup even if nobody asks for the status. The promise rejects when the daemon exits. */
  async #watchBackups(): Promise<void> {
    const { clock, signal } = this.context;
    for (;;) {
      await this.daemon.backups.checkFiles();
      await pause(clock, BACKUP_CHECK_MILLIS, signal);
    }
  }

  /** Throws `CONFIG` if a new recovery key would open a whole key. No backup to it is written then. */
  #checkRecoveryKey({ auto }: Backups): void {
    if (auto === undefined || auto.fingerprint === this.context.backups.auto?.fingerprint) return;
    const exposed = this.daemon.coverage.exposedBy(auto.recipient);
    if (exposed === undefined) return;
    const { fingerprint, holders, key } = exposed;
    throw new MpcError(
      'CONFIG',
      `one recovery key (SHA-256 ${fingerprint}) would open the backups of ${holders.join(', ')}, and so the whole key ${nameOf(key)}`,
      { hint: 'give each holder its own recovery key: `ecdsa-mpc backup keygen` creates one' },
    );
  }

  /**
   * Probes the disk periodically. An idle daemon writes nothing, so it would otherwise not notice that its
   * disk hangs. The promise rejects when the daemon exits.
   */
  async #probeDisk(): Promise<void> {
    const { clock, signal, disks, store } = this.context;
    for (;;) {
      await pause(clock, STALL_MILLIS / 2, signal);
      using _watch = disks.watch();
      await probeDisk(store.folder);
    }
  }

  get settings(): Settings {
    return this.#settings;
  }

  /** Throws `CONFIG` if these files need a restart. */
  checkReloadable(cluster: ClusterConfig, settings: Settings): void {
    const { self, party } = this.#options;
    checkChange(party.cluster, cluster);
    checkSameListener([party.cluster, this.#settings], [cluster, settings], self);
  }

  /**
   * Applies a new cluster file and new settings, and reloads the certificate and the approval policy. Throws
   * `CONFIG`, `FILE` or `CERTIFICATE` if one of them cannot be used. Nothing has changed then.
   */
  async reload(cluster: ClusterConfig, settings: Settings): Promise<void> {
    const { self, party } = this.#options;
    this.checkReloadable(cluster, settings);
    const files = readOperatorFiles(cluster, settings);
    const backups = new Backups(settings.backup, cluster, self, this.context, files);
    this.#checkRecoveryKey(backups);
    const usePolicy = this.context.policyApprovals.reread();
    // This is the last step that can refuse a file, and the first that changes something.
    if (await party.renew(cluster)) this.#reportRenewal();
    this.context.peerKeys.usePins(cluster);
    usePolicy();
    const recorded = recordedSettings(settings);
    if (!isDeepStrictEqual(recorded, recordedSettings(this.#settings)))
      this.context.record({ event: 'settings', ...recorded });
    this.#settings = settings;
    this.#useApproval(this.context.policyApprovals);
    this.context.settings = settings;
    this.context.backups = backups;
    this.daemon.backups.start();
    // Tell this daemon and its peers that the rules may have changed. Otherwise a client that retries a
    // refused API call would get the stored refusal, even if the new settings allow the call.
    this.context.policyApprovals.changed();
    this.daemon.reviews.reviewAll();
    this.context.kept.sweep();
  }

  [Symbol.dispose](): void {
    clearInterval(this.#clockTimer);
    this.daemon[Symbol.dispose]();
    this.context.kept[Symbol.dispose]();
  }

  #useApproval(policyApprovals: PolicyApprovals): void {
    const { approval, approveAlso } = this.#settings;
    policyApprovals.isInForce = approval.by === 'policy';
    this.#approval = approvalOf(approval, {
      manualApprovals: this.waiting,
      policyApprovals,
      also: approveAlso,
    });
  }

  #reportRenewal(): void {
    const { self, party, emit, renewed } = this.#options;
    emit({ event: 'renewed', party: self, expires: party.certificateExpires.toISOString() });
    renewed();
  }

  #subscribeToPeers(): void {
    const { self, party, emit, clock } = this.#options;
    const links = new Throttle<PartyEvent & { readonly event: 'link' }>((event, count) =>
      emit(count === 1 ? event : { ...event, count }),
    );
    party.setPeerHandler({
      control: (from, subject, body) => this.daemon.receive(from, subject, body),
      lost: (peer, error) => {
        this.#cutAt.delete(peer);
        this.daemon.lost(peer, error);
      },
      refuse: (operation) => (operation.startsWith(ONE_SHOT) ? runsAsDaemonError(self) : undefined),
      link: (peer, up) => {
        links.push(peer, { event: 'link', party: self, peer, up });
        if (!up) return void this.#cutAt.set(peer, clock.millis());
        this.#cutAt.delete(peer);
        this.#rememberKey(peer);
        this.daemon.linkUp(peer);
      },
      twoMachines: (peer) => this.daemon.twoMachines.seen(peer),
    });
  }

  #rememberKey(peer: PartyName): void {
    const { party, end } = this.#options;
    try {
      this.context.peerKeys.connected(clusterParty(party.cluster, peer), party.peerFacts(peer).certificate!);
    } catch (cause) {
      end.abort(asMpcError(cause));
    }
  }
}

export function nameOfKey(store: Pick<Keystore, 'list'>, key: string): string | undefined {
  try {
    return store.list([fromHex(key)!])[0]?.terms.name ?? undefined;
  } catch {
    // If the stored key is damaged, return no name, so that the history can still be written.
    return undefined;
  }
}

export const recordedSettings = ({ approval, audit }: Settings): Omit<AuditEventOf<'settings'>, 'event'> => ({
  approval: approval.by,
  facts: audit.facts,
});

const peersOf = (party: Party, reconnectingMillis: () => number): PeerNetwork => ({
  get cluster(): ClusterConfig {
    return party.cluster;
  },
  compute: party.compute,
  identity: party.identity,
  isUp: (peer) => party.peerFacts(peer).up,
  reconnectingMillis,
  otherVersionOf: (peer) => party.otherVersionOf(peer),
  roundTripTo: (peer) => party.roundTripTo(peer),
  enforce: (locks) => party.enforce(locks),
  fingerprintOf: (name) => party.fingerprintOf(name),
  send: (to, subject, body) => party.sendControlMessage(to, subject, body),
  during: (kind, signal, act) => party.runWithSessions(kind, act, { signal }),
});

export const restartNeededError = (what: string): MpcError =>
  new MpcError('CONFIG', what, { hint: 'restart the daemon to use the new files' });

/** Throws `CONFIG` if changing the cluster file from `current` to `next` requires a restart of the daemon. */
function checkChange(current: ClusterConfig, next: ClusterConfig): void {
  const file = displayPath(next.path);
  const removed = partiesOf(current).filter((name) => !partiesOf(next).includes(name));
  if (removed.length > 0) throw restartNeededError(`${file} does not list ${removed.join(', ')} any more`);
  for (const field of ['security', 'multiplication'] as const)
    if (next[field] !== current[field]) throw restartNeededError(`\`${field}\` has changed in ${file}`);
}

type Files = readonly [ClusterConfig, Settings];

/** Throws `CONFIG` if the party would have to listen elsewhere. With `listen`, its own address may change. */
function checkSameListener(current: Files, next: Files, self: PartyName): void {
  const addressIn = ([cluster, { listen }]: Files): string => (listen ?? clusterParty(cluster, self)).address;
  if (addressIn(current) === addressIn(next)) return;
  throw restartNeededError(
    current[1].listen || next[1].listen
      ? '`listen` of the settings has changed'
      : `the address of ${self} itself has changed in ${displayPath(next[0].path)}`,
  );
}

const runsAsDaemonError = (self: PartyName): MpcError =>
  // The advice ("run serve here, too") is part of the message, because peers receive only the message of an
  // error and not its `hint`.
  new MpcError(
    'DISAGREEMENT',
    `${self} runs as a daemon, which takes part in requests of other daemons only: run serve here, too, or end that daemon`,
  );
