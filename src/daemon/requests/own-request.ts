/** A request of this party's own user while it is open, and the caller who waits for its end. */
import type { MpcError, PartyName } from '../../core/errors.js';
import type { EventSink } from '../../party/events.js';
import type { Outcome, RunContext } from '../../party/operations/operation.js';
import { MAX_ITEMS } from '../../protocol/sign.js';
import type { DaemonContext } from '../context.js';
import type { Canvass } from './canvass.js';
import type { HeadStart } from './head-start.js';
import { OpenRequest } from './open-request.js';
import type { RequestQueue } from './request-queue.js';
import type { Ending, EndState } from './states.js';
import type { ValidRequest } from './validate-request.js';

/** How a request of this party has ended. */
export type RequestEnd =
  | { readonly state: 'done'; readonly outcome: Outcome; readonly parties: readonly PartyName[] }
  | {
      readonly state: Exclude<EndState, 'done'>;
      readonly error: MpcError;
      /** The rules or settings of a party have refused the request, and no person has rejected it. */
      readonly isByRules: boolean;
    };

/** Who has asked this daemon. */
export interface Caller {
  readonly emit: EventSink;
  /** Aborted when the caller has gone or gives up. This does not end a lasting request. */
  readonly signal: AbortSignal;
  /** Whether the request lasts from the first moment. */
  readonly lasts?: boolean | undefined;
  /** Whether an earlier daemon has made the lasting request. */
  readonly isResumed?: boolean | undefined;
  /** Called just before the end is recorded. */
  readonly ends?: ((end: RequestEnd) => void) | undefined;
  /** Where the caller wants a new share to be backed up. */
  readonly backupTarget?: RunContext['backupTarget'];
  /** What the caller wants to import. Stays the caller's. */
  readonly privateKey?: RunContext['privateKey'];
  /** Called with the key that the caller makes. */
  readonly maker?: RunContext['maker'];
  /** Carries out an approved lot, which has no session of its own. */
  readonly runLot?: ((lot: OwnRequest) => Promise<void>) | undefined;
}

/** How an attempt uses its key: with ready presignatures if there are such, beside other operations, or alone. */
export type Mode = 'prepared' | 'shared' | 'exclusive';

/** The part of the daemon that the initiator and its scheduler use. */
export type InitiatorContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'random')
  | ('record' | 'synced' | 'isUp' | 'post' | 'during' | 'backups' | 'policyApprovals' | 'emit' | 'signal')
  | ('audit' | 'fingerprintOf' | 'shares' | 'sync' | 'flights')
>;

/** Requests that one session can serve. */
export type Queue = RequestQueue<OwnRequest, Outcome>;

/** What the timers of a request wait for: its expiry, the holders after a restart, the proposed parties, absent parties. */
type Wait = 'expiry' | 'recall' | 'proposed' | 'absent';

export class OwnRequest extends OpenRequest {
  /** The request for parties that have all approved it. The next attempt runs with them. */
  chosen: ValidRequest | undefined;
  /** The request for the signers of an attempt that was cut off. They finish that attempt with their stored shares. */
  cutOff: ValidRequest | undefined;
  /** The first attempt, if it has begun before the peers have answered. */
  headStart: HeadStart | undefined;
  /** Whether the last session was to finish such an attempt. */
  isAgain = false;
  /** How many attempts were cut off although no party was lost. */
  breaks = 0;
  /** The request, as the caller was told of it last. */
  shown: ValidRequest;
  /** Where it waits for a session, and how many requests that may serve: fewer after each failure. */
  queue: Queue | undefined;
  most = MAX_ITEMS;
  mode: Mode;
  /** Number of the last reservation of the key. */
  turn = 0;
  /** Peers that know of the request. */
  readonly told = new Set<PartyName>();
  /** Peers that still have to reserve the key. */
  readonly awaited = new Set<PartyName>();
  /** After a restart: the holders that have not told yet whether the request has ended there. */
  unrecalled: Set<PartyName> | undefined;
  readonly timers: Partial<Record<Wait, Disposable | undefined>> = {};
  /** Whether the request has ended with a refusal that a change of rules could change. */
  isRefusedByRules = false;
  /** Stops listening to the caller's signal. */
  unlisten: () => void = () => {};

  constructor(
    readonly canvass: Canvass,
    readonly caller: Caller,
    /** The time of this daemon's first look at the request, in milliseconds of a clock that nobody sets back. */
    readonly madeAt: number,
    /** Takes the decisions of people until it is disposed. */
    readonly decisions: Disposable,
    readonly self: PartyName,
  ) {
    super(canvass.proposal.id, 'waiting');
    this.shown = canvass.proposal;
    this.mode = canvass.proposal.operation.exclusive ? 'exclusive' : 'prepared';
  }

  /** The request for the chosen parties, or else for the proposed ones. */
  get request(): ValidRequest {
    return this.chosen ?? this.canvass.proposal;
  }

  get since(): Date {
    return new Date(this.request.made);
  }

  get peers(): readonly PartyName[] {
    return this.request.participants.parties.filter((name) => name !== this.self);
  }

  get isApproved(): boolean {
    return this.chosen !== undefined;
  }

  /** Participants that have not approved the request yet. */
  get waitingFor(): readonly PartyName[] {
    return this.isApproved ? [] : this.canvass.waitingFor;
  }

  /** An expiry waits until the holders have told whether they know of a signature: this party's folder may be an old image. */
  override end(ending: Ending): void {
    if (ending.state === 'expired' && this.timers.recall !== undefined) this.ending ??= ending;
    else {
      super.end(ending);
      this.condition.changed();
      this.queue?.leave(this);
    }
  }

  /** The holders have answered `recall`, or their time is over. */
  recalled(): void {
    this.stopTimer('recall');
    if (this.ending !== undefined) this.endAfterAttempt(this.ending);
  }

  stopTimer(wait: Wait): void {
    this.timers[wait]?.[Symbol.dispose]();
    this.timers[wait] = undefined;
  }
}
