/**
 * Puts a daemon together. Network, disk, time and chance are given to it, so the simulation runs the same daemon as `serve`.
 */

import { type ClusterConfig, partiesOf } from '../config/cluster.js';
import type { Settings } from '../config/settings.js';
import type { PartyName } from '../core/errors.js';
import { KeyRing } from '../party/key-ring.js';
import type { AuditLog } from '../storage/audit/log.js';
import type { AuditEvent } from '../storage/audit/record.js';
import type { UnfinishedRequest } from '../storage/audit/request-tracker.js';
import type { Approval } from './approvals/approval-request.js';
import type { ManualApprovals } from './approvals/manual-approvals.js';
import { PolicyApprovals, type StateFolder } from './approvals/policy-approvals.js';
import type { DaemonContext } from './context.js';
import { encodeControl, type Subject } from './control-messages.js';
import { Daemon, type DaemonOptions } from './daemon.js';
import { DiskWatch } from './disk-watch.js';
import { EarlierRejections } from './history/earlier-rejections.js';
import { KeptRequests } from './history/kept-requests.js';
import { rememberDecision } from './history/remember.js';
import { Backups } from './keys/backups.js';
import { type Distances, PipelineDepth } from './presignatures/pipeline-depth.js';
import { PresignaturePool } from './presignatures/pool.js';
import type { Recorder } from './recorder.js';
import { KeyLocks } from './requests/key-lock.js';
import { RunningOperations } from './requests/running-operations.js';
import { StoredPartials } from './requests/stored-partials.js';
import { decidedRequests } from './statements/requests.js';
import { Statements } from './statements/statements.js';

/** The links of a party to its peers, and its sessions with them. */
export interface Peers
  extends Pick<DaemonContext, 'cluster' | 'compute' | 'isUp' | 'fingerprintOf' | 'identity' | 'during'>,
    Pick<Distances, 'roundTripTo'> {
  /** Sends a control message at once. */
  readonly send: (to: PartyName, subject: Subject, body: Uint8Array) => Promise<void>;
}

export interface DaemonParts
  extends Pick<DaemonContext, 'self' | 'store' | 'journal' | 'emit' | 'signal' | 'clock' | 'random'>,
    Omit<DaemonOptions, 'context' | 'approval'> {
  readonly settings: DaemonContext['settings'] & Pick<Settings, 'backup'>;
  readonly peers: Peers;
  readonly folder: StateFolder;
  readonly audit: DaemonContext['audit'] & Pick<AuditLog, 'isVoid'>;
  /** Writes to `audit`, and syncs `journal`. */
  readonly recorder: Recorder;
  /** The place where requests wait for people. */
  readonly waiting: ManualApprovals;
  /** Makes the function that decides on the requests of peers. Called once, before the daemon runs. */
  readonly approval: (policyApprovals: PolicyApprovals) => Approval;
  /** The time-out of one operation. */
  readonly operationMillis: number;
  /** Called before each record. */
  readonly recording?: ((event: AuditEvent) => void) | undefined;
  /** Called after each record. */
  readonly recorded?: (() => void) | undefined;
  /** Called with the duration of each operation. */
  readonly took?: ConstructorParameters<typeof RunningOperations>[1];
}

export interface Assembled {
  readonly daemon: Daemon;
  /** A reload replaces `settings` and `backups`. */
  readonly context: DaemonContext & { settings: DaemonContext['settings']; backups: Backups };
}

/** Throws `CONFIG` or `FILE` when a file of the approvals in the state folder cannot be used. */
export function assemble(parts: DaemonParts): Assembled {
  const { self, store, settings, peers, audit, recorder, signal, clock, random } = parts;
  let assembled: Assembled | undefined;
  store.clock = clock;
  // The output of a daemon is a log, too: it has notes only where the audit log has them.
  const emit: DaemonContext['emit'] = (event) =>
    parts.emit(
      event.event === 'request' && event.note !== undefined && !assembled?.context.settings.audit?.facts
        ? { ...event, note: undefined }
        : event,
    );
  const synced = (): Promise<void> => recorder.synced();
  const partials = new StoredPartials({ self, journal: parts.journal, audit, synced, clock });
  const record = (event: AuditEvent): void => {
    parts.recording?.(event);
    recorder.record(event);
    if (assembled !== undefined) rememberDecision(event, assembled.context, assembled.daemon);
    partials.recorded(event);
    parts.recorded?.();
  };
  const sync = (): void => recorder.sync();
  // A stored sharing or request can name a party that has left the cluster file, and the transport has no link to it.
  const isListed = (party: PartyName): boolean => partiesOf(peers.cluster).includes(party);
  const log = { audit, record, sync, emit };
  const policyApprovals = new PolicyApprovals(
    {
      ...log,
      self,
      store,
      clock,
      get cluster(): ClusterConfig {
        return peers.cluster;
      },
      approvalMode: () => (assembled?.context.settings ?? settings).approval?.by,
      journal: parts.journal,
      identity: peers.identity,
      isBehind: (initiator) => assembled?.daemon.exchange.isBehind(initiator) ?? false,
      statements: (): Statements => statements,
    },
    parts.folder,
    parts.waiting,
  );
  const base: Omit<Assembled['context'], 'statements'> = {
    ...log,
    ...{ self, store, settings, policyApprovals, signal, clock, random },
    get cluster(): ClusterConfig {
      const { cluster } = peers;
      const { catalog, names, file } = policyApprovals;
      return { ...cluster, ...catalog, names, payees: names && file.policy?.payees };
    },
    journal: parts.journal,
    keys: new KeyRing(store, log, (keyId) => daemon.keyChanged(keyId)),
    locks: new KeyLocks({ self, clock, maxMillis: 2 * parts.operationMillis }),
    pool: new PresignaturePool(clock),
    disks: new DiskWatch(
      self,
      clock,
      (party, isStalled) => signal.aborted || daemon.diskChanged(party, isStalled),
    ),
    pipelineDepth: new PipelineDepth(self, peers),
    running: new RunningOperations(clock, parts.took),
    backups: new Backups(settings.backup, peers.cluster, self, recorder),
    kept: new KeptRequests(
      parts.journal,
      clock,
      () => (assembled?.context.settings ?? settings).keepMessagesMillis,
    ),
    earlierRejections: new EarlierRejections(parts.journal),
    compute: peers.compute,
    isUp: (peer) => isListed(peer) && peers.isUp(peer),
    fingerprintOf: (party) => (isListed(party) ? peers.fingerprintOf(party) : undefined),
    identity: peers.identity,
    partials,
    synced,
    post(to, subject, body) {
      const encoded = encodeControl(subject, body);
      // All records are on the disk before a message leaves. A failed message is reported as the loss of its receiver.
      void (subject === 'disk' ? Promise.resolve() : recorder.synced())
        .then(() => peers.send(to, subject, encoded))
        .catch(() => {});
    },
    during: (kind, ending, act) =>
      peers.during(kind, ending, (session) => act({ ...session, cluster: context.cluster })),
  };
  const { version, console, logger, fatal, reachFolder } = parts;
  const statements = new Statements(base, {
    requests: decidedRequests(base, (): Daemon => daemon),
    logger,
    fatal,
  });
  const context: Assembled['context'] = Object.assign(base, { statements });
  const byMode = parts.approval(policyApprovals);
  const approval: Approval = (request, ending) =>
    policyApprovals.decides(request.operation)
      ? policyApprovals.wait(request, ending)
      : byMode(request, ending);
  const daemon = new Daemon({ context, approval, version, console, logger, fatal, reachFolder });
  assembled = { daemon, context };
  recorder.watch = () => context.disks.watch();
  statements.prohibitions.start();
  daemon.backups.start();
  return assembled;
}

/** The records that end the requests which this party's last daemon has left open. Lasting requests stay open. */
export const cutOff = (self: PartyName, unfinished: ReadonlyMap<string, UnfinishedRequest>): AuditEvent[] =>
  [...unfinished].flatMap(([id, { hasBegun, isCommitted, lasts, request }]): AuditEvent[] => {
    if (lasts) return [];
    const others = hasBegun ? (request.receivers ?? []).filter((name) => name !== self) : [];
    const reason = 'the daemon ended before the request was done';
    // A peer's request must stay open to another attempt, which can complete it.
    if (isCommitted && !hasBegun && request.from === self)
      return [{ event: 'undecided', id, reason: `${reason}; the operation may still take effect` }];
    return others.length === 0
      ? [{ event: 'failed', id, code: 'INTERRUPTED', reason }]
      : [{ event: 'undecided', id, reason: `${reason}: ${others.join(' or ')} may have the signature` }];
  });
