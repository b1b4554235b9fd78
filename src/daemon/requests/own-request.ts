/** A request of this party's own user while it is open, and the caller who waits for its end. */
import type { MpcError, PartyName } from '../../core/errors.js';
import type { EventSink } from '../../party/events.js';
import type { Outcome, RunContext } from '../../party/operations/operation.js';
import type { Request } from '../../party/operations/table.js';
import { MAX_ITEMS } from '../../protocol/sign.js';
import type { DaemonContext } from '../context.js';
import { OpenRequest } from './open-request.js';
import { timedOut } from './request-errors.js';
import type { RequestQueue } from './request-queue.js';
import type { ValidRequest } from './validate-request.js';

/** Who has asked this daemon. */
export interface Caller {
  readonly emit: EventSink;
  /** Aborted when the caller has gone or gives up. */
  readonly signal: AbortSignal;
  /** Where the caller wants a new share to be backed up. */
  readonly backupTarget?: RunContext['backupTarget'];
  /** What the caller wants to import. Stays the caller's. */
  readonly privateKey?: RunContext['privateKey'];
  /** Called with the key that the caller makes. */
  readonly maker?: RunContext['maker'];
  /** What the caller wants, for a quorum without these parties if it has named none. Throws when there is no such quorum. */
  readonly without?: (failed: ReadonlySet<PartyName>) => Request;
}

/** How an attempt uses its key: with ready presignatures if there are such, beside other operations, or alone. */
export type Mode = 'prepared' | 'shared' | 'exclusive';

/** The part of the daemon that the initiator and its scheduler use. */
export type InitiatorContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'random')
  | ('record' | 'synced' | 'isUp' | 'post' | 'during' | 'backups' | 'policyApprovals' | 'emit' | 'signal')
  | 'audit'
>;

/** Requests that one session can serve. */
export type Queue = RequestQueue<OwnRequest, Outcome>;

export class OwnRequest extends OpenRequest {
  /** Waiting for approvals or for its key; having all participants reserve the key; running. */
  state: 'waiting' | 'reserving' | 'running' = 'waiting';
  /** Where it waits for a session, and how many requests that may serve: fewer after each failure. */
  queue: Queue | undefined;
  most = MAX_ITEMS;
  mode: Mode;
  /** Number of the last reservation of the key. */
  turn = 0;
  /** This party's decision is recorded as a rejection, which ends the request in the log. */
  isRejected = false;
  /** Peers that know of the request, participants that have approved it, and peers that still have to reserve the key. */
  readonly asked = new Set<PartyName>();
  readonly approved = new Set<PartyName>();
  readonly awaited = new Set<PartyName>();
  readonly peers: readonly PartyName[];
  /** The timers that wait for lost peers: one for each, however often it is lost. */
  readonly absences = new Map<PartyName, Disposable>();
  /** Removes the timer and the listeners that can end the request. */
  unwatch: () => void = () => {};

  constructor(
    readonly request: ValidRequest,
    readonly caller: Caller,
    readonly since: Date,
    /** The moment `since`, in milliseconds of a clock that nobody sets back. */
    readonly madeAt: number,
    self: PartyName,
  ) {
    super(request.id);
    this.mode = request.operation.exclusive ? 'exclusive' : 'prepared';
    this.peers = request.participants.parties.filter((name) => name !== self);
  }

  get isApproved(): boolean {
    return this.request.participants.parties.every((name) => this.approved.has(name));
  }

  override end(reason: MpcError): void {
    super.end(reason);
    this.queue?.leave(this);
  }

  /** Participants that have not approved the request yet. */
  get waitingFor(): readonly PartyName[] {
    return this.request.participants.parties.filter((name) => !this.approved.has(name));
  }
}

export function expired({ waitingFor, request }: OwnRequest, context: InitiatorContext): MpcError {
  const what = `the request ${request.id} has waited too long${waitingFor.length === 0 ? ': it could not begin' : ''}`;
  const hint =
    'have those parties approve the request, and ask again; requestTimeout in the settings says how long a request may wait';
  return timedOut(what, waitingFor, context, hint);
}
