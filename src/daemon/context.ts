/** What a daemon consists of. Each of its classes is given the part of it that it uses. */

import type { z } from 'zod';
import type { ClusterConfig } from '../config/cluster.js';
import type { Settings } from '../config/settings.js';
import type { Random } from '../core/bytes.js';
import type { Clock } from '../core/clock.js';
import type { PartyName } from '../core/errors.js';
import type { PartyIdentity } from '../network/party-signature.js';
import type { EventSink } from '../party/events.js';
import type { KeyRing } from '../party/key-ring.js';
import type { KeyKind, SessionContext } from '../party/session.js';
import type { Compute } from '../protocol/session/run.js';
import type { Journal, Table } from '../storage/journal/journal.js';
import type { Keystore, PublicStore } from '../storage/keystore/keystore.js';
import type { PolicyApprovals } from './approvals/policy-approvals.js';
import type { ControlBody, Subject } from './control-messages.js';
import type { DiskWatch } from './disk-watch.js';
import type { EarlierRejections } from './history/earlier-rejections.js';
import type { KeptRequests } from './history/kept-requests.js';
import type { Backups } from './keys/backups.js';
import type { PipelineDepth } from './presignatures/pipeline-depth.js';
import type { PresignaturePool } from './presignatures/pool.js';
import type { Recording } from './recorder.js';
import type { KeyLocks } from './requests/key-lock.js';
import type { RunningOperations } from './requests/running-operations.js';
import type { StoredPartials } from './requests/stored-partials.js';
import type { Statements } from './statements/statements.js';

export interface DaemonContext extends Recording {
  readonly self: PartyName;
  readonly cluster: ClusterConfig;
  readonly settings: Pick<Settings, 'requestTimeoutMillis' | 'keepResultsMillis' | 'presignatures'> &
    Partial<
      Pick<Settings, 'keepMessagesMillis' | 'refreshEveryMillis' | 'audit' | 'approval' | 'approveAlso'>
    >;
  readonly store: Keystore;
  /** A change is durable when `synced` resolves, and reaches the disk no later than any record that is made after it. */
  readonly journal: Pick<Journal, 'table'>;
  readonly keys: KeyRing;
  readonly locks: KeyLocks;
  /** This party's partial signatures of lasting requests. */
  readonly partials: StoredPartials;
  readonly pool: PresignaturePool;
  readonly disks: DiskWatch;
  readonly pipelineDepth: PipelineDepth;
  readonly running: RunningOperations;
  readonly compute: Compute;
  /** Whether the link to `peer` is up. */
  readonly isUp: (peer: PartyName) => boolean;
  /** SHA-256 of the certificate of a party: this one's, or what a peer has shown on its present connection. */
  readonly fingerprintOf: (party: PartyName) => string | undefined;
  readonly identity: PartyIdentity;
  /** Sends a control message. If its receiver is lost, that is reported as a loss of the peer. */
  readonly post: <S extends Subject>(to: PartyName, subject: S, body: ControlBody<S>) => void;
  /** Runs sessions for a key of this kind, until the time-out of an operation or `signal`. */
  readonly during: <T>(
    kind: KeyKind,
    signal: AbortSignal,
    act: (session: Omit<SessionContext, 'progress'>) => Promise<T>,
  ) => Promise<T>;
  readonly backups: Backups;
  readonly kept: KeptRequests;
  readonly earlierRejections: EarlierRejections;
  readonly policyApprovals: PolicyApprovals;
  readonly statements: Statements;
  /** What the daemon tells its own user. */
  readonly emit: EventSink;
  /** Aborted when the daemon ends and nothing may go on. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly random: Random;
}

/** What endpoints get: nothing that leads to a key share, a pairwise setup, a presignature or a key of the state folder. */
export interface PublicContext
  extends Pick<
      DaemonContext,
      keyof Recording | 'self' | 'cluster' | 'settings' | 'disks' | 'isUp' | 'backups' | 'kept'
    >,
    Pick<
      DaemonContext,
      'earlierRejections' | 'policyApprovals' | 'statements' | 'emit' | 'signal' | 'clock' | 'random'
    > {
  readonly store: PublicStore;
  readonly journal: {
    readonly table: <S extends z.ZodType>(name: EndpointTable, schema: S) => Table<z.output<S>>;
  };
}

type EndpointTable =
  | 'signed seconds'
  | 'webhooks'
  | 'notifications'
  | 'key labels'
  | 'ethereum transactions'
  | 'ethereum outcomes';
