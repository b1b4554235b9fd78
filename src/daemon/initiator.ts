/**
 * The requests of this party's own users. Every participant is asked for approval; this party itself waits for people where
 * the approval policy decides. When all have approved, the operation begins; it is tried again where nothing has been signed
 * yet.
 */
import { setImmediate } from 'node:timers/promises';
import { whenAborted } from '../core/abort-signal.js';
import { Condition, Semaphore } from '../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../core/errors.js';
import { printable } from '../core/untrusted.js';
import { pause } from '../party/clock.js';
import type { EventSink, PartyEvent } from '../party/events.js';
import type { Outcome, RunContext } from '../party/operations/operation.js';
import { operationOf, type Request } from '../party/operations/table.js';
import { withOtherQuorum } from '../party/quorum.js';
import { toldOf } from '../protocol/session/blame.js';
import { MAX_ITEMS } from '../protocol/sign.js';
import type { Decision } from './approvals/approval-request.js';
import type { PersonalApproval } from './approvals/assertion.js';
import type { DaemonContext } from './context.js';
import {
  type ControlBody,
  failureAt,
  hasRoom,
  leavesRoom,
  MAX_ATTEMPTS,
  MAX_REASON,
  MAX_REQUEST_BYTES,
} from './control-messages.js';
import { BusyError, type KeyLock, type Reservation } from './key-lock.js';
import { Batch, OpenRequest, tooLateToReject } from './open-request.js';
import { timedOut, withRemovalHint } from './request-errors.js';
import { RequestQueue } from './request-queue.js';
import { RequestSeries } from './request-series.js';
import { runOperation } from './run-operation.js';
import {
  approvalRequest,
  countSignatures,
  describeRequest,
  failureRecord,
  requestEvent,
  requestedRecord,
  sessionKindOf,
  signaturesOf,
  type ValidRequest,
  validateRequest,
} from './validate-request.js';

/** Most sessions for this party's users that run at a time. Further requests wait, and are signed together then. */
const MAX_RUNNING = 4;

/**
 * A session costs as much as several signatures. So it waits for requests that were made just now and are about to be approved,
 * but no longer than this.
 */
const GATHERING_MILLIS = 50;

/** Most attempts of a request that may fail because a peer was lost. */
const MAX_LOSSES = 3;

/** First pause after a loss: each party notices the restart of a peer at another time, and ends what it does then. */
const LOSS_PAUSE_MILLIS = 500;

/** First and longest pause when the key is busy. Pauses are random: two requests that collide would collide again. */
const BUSY_PAUSE_MILLIS = 200;
const BUSY_PAUSE_MAX_MILLIS = 5_000;

/** How long a lost peer may take to come back before another one is asked. */
const ABSENT_MILLIS = 15_000;

/** Who has asked this daemon. */
export interface Caller {
  /** The client in whose name it asks. */
  readonly client?: string | undefined;
  readonly emit: EventSink;
  /** Aborted when the caller has gone or gives up. */
  readonly signal: AbortSignal;
  /** Where the caller wants a new share to be backed up. */
  readonly backupTarget?: RunContext['backupTarget'];
  /** What the caller wants to import. Stays the caller's. */
  readonly privateKey?: RunContext['privateKey'];
  /** Told of the key that the caller makes. */
  readonly maker?: RunContext['maker'];
  /** What the caller wants, for a quorum without these parties if it has named none. Throws when there is no such quorum. */
  readonly without?: (failed: ReadonlySet<PartyName>) => Request;
}

/** How an attempt uses its key: with ready presignatures if there are such, beside other operations, or alone. */
type Mode = 'prepared' | 'shared' | 'exclusive';

type InitiatorContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'random')
  | ('record' | 'synced' | 'isUp' | 'post' | 'during' | 'backups' | 'policyApprovals' | 'emit' | 'signal')
  | 'audit'
>;

/** Requests that one session can serve. */
type Queue = RequestQueue<OwnRequest, Outcome>;

class OwnRequest extends OpenRequest {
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

  constructor(
    readonly request: ValidRequest,
    readonly caller: Caller,
    readonly since: Date,
    /** The same moment, in milliseconds of a clock that nobody sets back. */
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

  /** Participants that have not approved it yet. */
  get waitingFor(): readonly PartyName[] {
    return this.request.participants.parties.filter((name) => !this.approved.has(name));
  }
}

/** A request of this party, for lists. */
export interface OwnRequestState {
  readonly request: ValidRequest;
  readonly since: Date;
  /** Participants that have not approved yet. */
  readonly waitingFor: readonly PartyName[];
  readonly isRunning: boolean;
  /** Another request that has its key reserved or to itself: this one waits for its end. */
  readonly keyTakenBy: Reservation | undefined;
}

export class Initiator {
  readonly #context: InitiatorContext;
  /** By id, the oldest first. */
  readonly #own = new Map<string, OwnRequest>();
  /** By the id of each of their requests, also of those that have ended. */
  readonly #series = new Map<string, RequestSeries>();
  /** Requests that may be open at each peer. */
  readonly #open = new Map<PartyName, Map<string, ValidRequest>>();
  /** How many requests in a row have failed because of each peer. */
  readonly #failures = new Map<PartyName, number>();
  readonly #places = new Semaphore(MAX_RUNNING);
  /** Approved requests that wait for a session, by what they have in common. */
  readonly #queues = new Map<string, Queue>();
  readonly #condition = new Condition();
  /** Why nothing more begins. */
  #stopping: MpcError | undefined;

  constructor(context: InitiatorContext) {
    this.#context = context;
  }

  list(): readonly OwnRequestState[] {
    return [...this.#own.values()].map((own) => ({
      request: own.request,
      since: own.since,
      waitingFor: own.waitingFor,
      isRunning: own.state === 'running',
      keyTakenBy: this.#context.locks.takenBy(own.request.facts.key, own.request.id),
    }));
  }

  failuresOf(peer: PartyName): number {
    return this.#failures.get(peer) ?? 0;
  }

  /**
   * Has all participants approve `content`, and carries it out. If some of them fail and others can take their place, the
   * others are asked, unless a person has rejected it. Throws what ends it: a rejection, the loss of a peer, an error of the
   * operation, the time-out of requests, or the end of the caller.
   */
  async ask(content: Request, caller: Caller): Promise<Outcome> {
    using series = new RequestSeries(this.#series);
    const { failed } = series;
    for (let next = content; ; ) {
      const { size } = failed;
      try {
        return await this.#carryOut(next, caller, series);
      } catch (error) {
        const other = failed.size > size ? otherwise(caller, failed) : undefined;
        if (other === undefined) throw error;
        next = other;
      }
    }
  }

  /** Adds to `series` the request, and the peers because of which another quorum may be asked. */
  async #carryOut(content: Request, caller: Caller, series: RequestSeries): Promise<Outcome> {
    const { self, record, settings, pool, signal, clock, policyApprovals } = this.#context;
    if (this.#stopping) throw this.#stopping;
    const asked = describeRequest(self, content);
    if (asked.bytes > MAX_REQUEST_BYTES) throw tooLong();
    const request = await validateRequest(this.#context, asked);
    if (this.#stopping) throw this.#stopping;
    if (series.rejection) throw series.rejection;
    caller.signal.throwIfAborted();
    const { id, operation } = request;
    const own = new OwnRequest(request, caller, clock.now(), clock.millis(), self);
    const kind = operation.presignatures?.(content);
    if (kind !== undefined && settings.presignatures > 0) pool.want(kind);
    record(requestedRecord(request));
    series.add(id, own.peers, policyApprovals.open(id, operation.name));
    if (!policyApprovals.isInForce) {
      record({ event: 'decided', id, decision: 'approved', by: 'asker' });
      own.approved.add(self);
    }
    this.#own.set(id, own);
    const stopListening = [caller.signal, signal].map((each) =>
      whenAborted(each, (reason) => own.end(reason)),
    );
    const expiry = clock.after(settings.requestTimeoutMillis, () => this.#expire(own));
    try {
      this.#tell(own, requestEvent(self, request));
      for (const peer of own.peers) this.#announce(peer);
      if (!own.approved.has(self)) void this.#waitForPeople(own);
      const outcome = await this.#attempts(own);
      this.#ended(own);
      for (const peer of own.peers) this.#failures.delete(peer);
      return outcome;
    } catch (cause) {
      const failure = asMpcError(cause);
      const error = failure.code === 'UNDECIDED' ? failure : (series.rejection ?? failure);
      this.#ended(own, error);
      if (!own.isRejected) record(failureRecord(id, error));
      if (series.rejection) throw error;
      throw this.#blame(own, withRemovalHint(error, self, request.facts.key), series.failed);
    } finally {
      for (const timer of [expiry, ...own.absences.values()]) timer[Symbol.dispose]();
      for (const stop of stopListening) stop();
      this.#own.delete(id);
      this.#condition.changed();
    }
  }

  /** Has people decide for this party, too. */
  async #waitForPeople(own: OwnRequest): Promise<void> {
    const { signal } = own.over;
    try {
      const decision = await this.#context.policyApprovals.wait(approvalRequest(own.request), signal);
      if (!signal.aborted) this.#decide(own, decision);
    } catch (error) {
      own.end(asMpcError(error));
    }
  }

  /** The approval policy has decided on a request of this party. */
  #decide(own: OwnRequest, decided: Decision): void {
    const { self, record } = this.#context;
    const { id } = own.request;
    record({ event: 'decided', id, ...decided });
    if (decided.decision === 'approved') own.approved.add(self);
    else {
      own.isRejected = true;
      own.end(rejected(self, decided.reason));
    }
    own.condition.changed();
    this.#condition.changed();
    this.#tell(own, { event: 'decision', party: self, id, ...decided });
  }

  /** Notes because of whom a signing has failed. Returns `error`, which also names others who could sign. */
  #blame({ request, peers, isReleased }: OwnRequest, error: MpcError, failed: Set<PartyName>): MpcError {
    const { self, isUp } = this.#context;
    const { sharing } = request.participants;
    if (request.facts.quorum === undefined || sharing === undefined) return error;
    const culprits = peers.filter((peer) => error.culprits.includes(peer));
    // If somebody has cheated and nobody can be named, it may be any of them.
    const suspects = error.code === 'EQUIVOCATION' && culprits.length === 0 ? peers : culprits;
    for (const peer of suspects) this.#failures.set(peer, this.failuresOf(peer) + 1);
    // Without this party's share there is no signature. Once it has left, another quorum could make a second one.
    if (!isReleased) for (const peer of culprits) failed.add(peer);
    const present = sharing.parties.filter((name) => name === self || (isUp(name) && !failed.has(name)));
    return withOtherQuorum(error, sharing, self, present);
  }

  /** Begins nothing more. Requests that have not begun end with `reason`. */
  stop(reason: MpcError): void {
    this.#stopping = reason;
    for (const own of this.#own.values()) if (own.state !== 'running') own.end(reason);
  }

  /** Resolves when no request is left. Rejects with the signal's reason. */
  settled(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.#own.size === 0, signal);
  }

  /** `peer` can be reached, and may not know of requests that were made in the meantime. */
  linkUp(peer: PartyName): void {
    this.#announce(peer);
  }

  /** `peer` has restarted, and has forgotten everything. */
  lost(peer: PartyName, error: MpcError): void {
    this.#open.delete(peer);
    for (const own of this.#own.values()) {
      for (const peers of [own.asked, own.approved, own.awaited]) peers.delete(peer);
      if (!own.peers.includes(peer)) continue;
      own.batch?.abort(error);
      own.queue?.leave(own);
      own.condition.changed();
      if (own.absences.has(peer)) continue;
      const timer = this.#context.clock.after(ABSENT_MILLIS, () => {
        own.absences.delete(peer);
        this.#replace(own, peer, error);
      });
      own.absences.set(peer, timer);
    }
  }

  /**
   * Gives up a request that waits for `peer`, if others can carry it out. What people have approved waits on: they would have
   * to approve the request to others once more.
   */
  #replace(own: OwnRequest, peer: PartyName, error: MpcError): void {
    const { isUp, policyApprovals } = this.#context;
    if (own.state === 'running' || isUp(peer) || policyApprovals.given(own.request.id).length > 0) return;
    if (otherwise(own.caller, new Set([peer])) !== undefined) own.end(error);
  }

  /** Whether `peer` is a participant of the request `id`, which is open or was replaced by an open one. */
  takesPart(peer: PartyName, id: string): boolean {
    return this.#series.get(id)?.takesPart(peer, id) === true;
  }

  /** Passes approvals of people on to all who take part in the request `id`, but the one that has sent them. */
  passOn(id: string, approvals: readonly PersonalApproval[], sender?: PartyName): void {
    const own = this.#own.get(id);
    for (const peer of own?.asked ?? [])
      if (peer !== sender) this.#context.post(peer, 'approvals', { id: own!.id, approvals: [...approvals] });
  }

  /** Ends the request `id`, which `person` has rejected, and any in its place. Throws `USAGE` when it is too late. */
  refuse(id: string, reason: string, person?: string): void {
    const { self, audit } = this.#context;
    const series = this.#series.get(id);
    if (series === undefined) return;
    series.rejection ??= rejected(self, reason, person);
    const own = this.#own.get(series.last);
    if (own === undefined || own.isRejected) return;
    if (own.isReleased || !audit.unfinished().has(series.last))
      throw tooLateToReject(series.last, own.isReleased);
    if (own.approved.has(self)) own.end(series.rejection);
    else this.#decide(own, { decision: 'rejected', by: 'policy', reason });
  }

  answer(from: PartyName, id: string, { approved, reason }: ControlBody<'answer'>): void {
    const own = this.#own.get(id);
    if (!own?.asked.has(from) || (approved && own.approved.has(from))) return;
    const said = reason === '' ? undefined : printable(reason, MAX_REASON);
    if (approved) own.approved.add(from);
    else own.end(rejected(from, said));
    own.condition.changed();
    this.#condition.changed();
    const decision = approved ? 'approved' : 'rejected';
    this.#tell(own, { event: 'decision', party: this.#context.self, id, peer: from, decision, reason: said });
  }

  /** `from` has reserved the key for the request `id`, or says why not. */
  reserved(from: PartyName, id: string, { turn, answer }: ControlBody<'reserved'>): void {
    const own = this.#own.get(id);
    if (own?.state !== 'reserving' || own.turn !== turn || !own.awaited.delete(from)) return;
    if (answer === 'busy') own.batch?.abort(new BusyError(`another operation comes first at ${from}`));
    if (answer === 'unknown') own.batch?.abort(unknown(from));
    own.condition.changed();
  }

  /** The request `id` is over at `from`. Another one can take its place. */
  ended(from: PartyName, id: string): void {
    this.#open.get(from)?.delete(id);
    this.#announce(from);
  }

  failed(from: PartyName, id: string, { attempt, ...told }: ControlBody<'failed'>): void {
    const own = this.#own.get(id);
    if (!own?.asked.has(from)) return;
    // Not an attempt, but the request itself.
    if (attempt === 0) own.end(failureAt(from, told));
    else if (own.state === 'running' && attempt === own.number) own.batch?.abort(failureAt(from, told));
  }

  #tell(own: OwnRequest, event: PartyEvent): void {
    own.caller.emit(event);
    this.#context.emit(event);
  }

  /** Tells `peer` of the requests that it does not know, the oldest first, as long as it has room for them. */
  #announce(peer: PartyName): void {
    if (!this.#context.isUp(peer)) return;
    const open = this.#open.get(peer) ?? new Map<string, ValidRequest>();
    this.#open.set(peer, open);
    /** Clients that have their share of the room. */
    const served = new Set<string>();
    for (const { id, request, peers, asked } of this.#own.values()) {
      const { client } = request.facts;
      if (asked.has(peer) || !peers.includes(peer) || (client !== undefined && served.has(client))) continue;
      const others = [...open.values()];
      const sizes = others.map(({ bytes }) => bytes);
      if (!hasRoom(sizes, request.bytes)) return;
      const own = others.filter(({ facts }) => facts.client === client).map(({ bytes }) => bytes);
      if (client !== undefined && !leavesRoom(own, sizes, request.bytes)) {
        served.add(client);
        continue;
      }
      open.set(request.id, request);
      asked.add(peer);
      const { post, policyApprovals } = this.#context;
      post(peer, 'request', { content: request.content });
      const approvals = policyApprovals.given(request.id).map(({ approval }) => approval);
      if (approvals.length > 0) post(peer, 'approvals', { id, approvals });
    }
  }

  /** Ends a request that has waited too long. One that runs has a time-out of its own, and may end. */
  #expire(own: OwnRequest): void {
    own.isExpired = true;
    if (own.state !== 'running') own.end(expired(own, this.#context));
  }

  /** Tells everybody of the end. */
  #ended({ asked, id, request }: OwnRequest, error?: MpcError): void {
    const { emit, post, self: party } = this.#context;
    const done = error === undefined;
    const [code, told] = error ? [error.code, toldOf(error, MAX_REASON)] : ['', ''];
    for (const peer of asked) post(peer, 'end', { id, done, code, reason: told });
    const { from, operation } = request;
    emit({
      event: 'request-ended',
      party,
      id: request.id,
      from,
      operation: operation.name,
      done,
      code: error?.code,
      reason: error && printable(error.message, MAX_REASON),
    });
  }

  /** Tries until it is done, or something stands in the way that will not pass by itself. */
  async #attempts(own: OwnRequest): Promise<Outcome> {
    const { over, request } = own;
    await own.condition.until(() => own.isApproved, over.signal);
    let losses = 0;
    for (let pauses = 0; ; ) {
      try {
        return await this.#attempt(own);
      } catch (error) {
        // A party that has given out its share of a signature takes part in no other attempt.
        if (own.isReleased || own.number === MAX_ATTEMPTS) throw error;
        over.signal.throwIfAborted();
        if (own.isExpired) throw expired(own, this.#context);
        if (this.#stopping) throw this.#stopping;
        if (own.size > 1 && isRefusal(error)) {
          // Perhaps because of another request. Halves find out which.
          own.most = own.size >> 1;
          continue;
        }
        if (isLoss(error)) losses += 1;
        const next = losses > MAX_LOSSES ? undefined : nextMode(own.mode, error, request);
        if (next === undefined) throw error;
        own.mode = next;
        const millis = error instanceof BusyError ? BUSY_PAUSE_MILLIS : isLoss(error) ? LOSS_PAUSE_MILLIS : 0;
        if (millis > 0) await this.#pause(millis * 2 ** pauses++, over.signal);
      }
    }
  }

  /** Runs the request as soon as all have approved it and its key is free for it. */
  async #attempt(own: OwnRequest): Promise<Outcome> {
    for (;;) {
      await own.condition.until(() => own.isApproved, own.over.signal);
      const outcome = await (own.mode === 'exclusive' ? this.#runAlone(own) : this.#runTogether(own));
      // Otherwise a peer was lost while it waited, and has to approve it again.
      if (outcome !== undefined) return outcome;
    }
  }

  /** Runs the request with others that wait for the same signers. Undefined when it has to be approved again. */
  async #runTogether(own: OwnRequest): Promise<Outcome | undefined> {
    const queue = this.#queueOf(own);
    own.queue = queue;
    try {
      return await queue.wait(own);
    } finally {
      own.queue = undefined;
    }
  }

  #queueOf({ request, mode }: OwnRequest): Queue {
    const name = `${sessionKindOf(request)} ${mode}`;
    const known = this.#queues.get(name);
    if (known !== undefined) return known;
    // Clients choose key, quorum and receivers, so there is no end of names.
    for (const [other, { isUnused }] of this.#queues) if (isUnused) this.#queues.delete(other);
    const queue: Queue = new RequestQueue((oldest) => this.#serve(queue, oldest.request, mode));
    this.#queues.set(name, queue);
    return queue;
  }

  /** Runs a session for what waits in the queue, as soon as there is room. There may be nothing left by then. */
  async #serve(queue: Queue, { operation, content, facts }: ValidRequest, mode: Mode): Promise<void> {
    const { locks, pool, signal } = this.#context;
    const kind = operation.presignatures?.(content);
    const ready = (): number => (kind !== undefined && mode === 'prepared' ? pool.level(kind) : 0);
    if (this.#isGathering) await this.#gather();
    const isDry = kind !== undefined && ready() === 0;
    if (isDry && mode === 'prepared') pool.setRunDry(kind, true);
    // If the pool is being refilled, it waits for that. Otherwise it keeps the turn, and makes its own presignatures.
    const turn = isDry ? await pool.turnOf(kind).enter(signal) : undefined;
    if (ready() > 0) turn?.[Symbol.dispose]();
    const serve = async (presigned: () => void): Promise<void> => {
      using _turn = turn;
      using _lock = await locks.of(facts.key).share(signal);
      using _place = await this.#places.enter(signal);
      await queue.serve(
        (waiting) => batchOf(waiting, ready()),
        (batch) => this.#begin(batch, mode, presigned),
      );
    };
    // While this session signs, the next one makes its presignatures.
    await new Promise<void>((resolve, reject) => {
      const presigned = (): void => {
        turn?.[Symbol.dispose]();
        resolve();
      };
      serve(presigned).then(resolve, reject);
    });
  }

  /** Waits until the requests that were made just now are approved, or {@link GATHERING_MILLIS} are over. */
  async #gather(): Promise<void> {
    const { clock, signal } = this.#context;
    let isLate = false;
    using _timer = clock.after(GATHERING_MILLIS, () => {
      isLate = true;
      this.#condition.changed();
    });
    await this.#condition.until(() => isLate || !this.#isGathering, signal);
    // The request that was approved last is on its way into its queue.
    await pause(clock, 0, signal);
  }

  /** Whether a request was made just now that is not approved yet. */
  get #isGathering(): boolean {
    return [...this.#own.values()].some((own) => !own.isApproved && this.#isNew(own));
  }

  /** Whether a request runs or is about to begin: it is approved, or was made just now. */
  get isBusy(): boolean {
    return [...this.#own.values()].some((own) => own.isApproved || this.#isNew(own));
  }

  #isNew({ madeAt }: OwnRequest): boolean {
    return this.#context.clock.millis() - madeAt < GATHERING_MILLIS;
  }

  /** Runs the request while nothing else runs on its key. Undefined when it has to be approved again. */
  async #runAlone(own: OwnRequest): Promise<Outcome | undefined> {
    const { signal } = own.over;
    const lock = this.#context.locks.of(own.request.facts.key);
    try {
      await lock.free(signal);
      // A peer that was lost in the meantime has to approve again before it can reserve the key.
      if (!own.isApproved) return undefined;
      using _lock = await this.#lockExclusively(own, lock);
      using _place = await this.#places.enter(signal);
      // The same while it waited for the key or for its place.
      return own.isApproved ? (await this.#begin([own], 'exclusive'))[0] : undefined;
    } finally {
      this.#release(own);
    }
  }

  /** Has all participants reserve the key, and waits until nothing runs on it here. */
  async #lockExclusively(own: OwnRequest, lock: KeyLock): Promise<Disposable> {
    const { id } = own.request;
    own.turn += 1;
    return await this.#during([own], 'reserving', async ({ signal }) => {
      const expired = (): void => own.batch?.abort(keptWaiting([...own.awaited]));
      await lock.reserve(id, this.#context.self, signal, expired);
      for (const peer of own.peers) {
        own.awaited.add(peer);
        this.#context.post(peer, 'reserve', { id: own.id, turn: own.turn, on: true });
      }
      await own.condition.until(() => own.awaited.size === 0, signal);
      return await lock.exclusive(id, signal);
    });
  }

  /** Ends all reservations of the key for this request. */
  #release(own: OwnRequest): void {
    const { locks, post } = this.#context;
    locks.of(own.request.facts.key).release(own.request.id);
    own.awaited.clear();
    if (own.turn === 0) return;
    for (const peer of own.asked) post(peer, 'reserve', { id: own.id, turn: own.turn, on: false });
  }

  /** Runs the next attempt at some requests in one session, together with all other participants. */
  #begin(batch: readonly OwnRequest[], mode: Mode, presigned?: () => void): Promise<readonly Outcome[]> {
    const { post, pool } = this.#context;
    const [{ request, peers, caller }] = batch as readonly [OwnRequest];
    const requests = batch.map((own) => own.request);
    const exclusive = mode === 'exclusive';
    const kind = mode === 'prepared' ? request.operation.presignatures?.(request.content) : undefined;
    const presignatures = kind ? pool.take(kind, countSignatures(requests)) : [];
    const named = presignatures.map(({ binding }) => binding.sid);
    if (kind !== undefined && named.length === 0) for (const own of batch) own.mode = 'shared';
    const attempts = batch.map((own) => {
      own.number += 1;
      return { id: own.id, attempt: own.number };
    });
    for (const peer of peers) post(peer, 'begin', { requests: attempts, exclusive, presignatures: named });
    return this.#during(batch, 'running', async (running) => {
      // This lets `begin` leave first. Then all participants prepare the session at the same time, not one after the other.
      await setImmediate();
      return await runOperation(this.#context, requests, {
        number: attempts[0]!.attempt,
        exclusive,
        presignatures,
        signal: running.signal,
        tellCallers: (event) => {
          for (const own of batch) own.caller.emit(event);
        },
        presigned,
        released: () => running.released(),
        backupTarget: caller.backupTarget,
        privateKey: caller.privateKey,
        maker: caller.maker,
      });
    });
  }

  /** Runs `act`, which ends with the requests, and with the loss or failure of a participant. */
  async #during<T>(
    batch: readonly OwnRequest[],
    state: OwnRequest['state'],
    act: (running: Batch) => Promise<T>,
  ): Promise<T> {
    using running = new Batch(batch, this.#context.signal);
    for (const own of batch) own.state = state;
    try {
      return await act(running);
    } finally {
      for (const own of batch) own.state = 'waiting';
    }
  }

  /** Waits for half to all of so many milliseconds. Throws the signal's reason. */
  #pause(millis: number, signal: AbortSignal): Promise<void> {
    const longest = Math.min(millis, BUSY_PAUSE_MAX_MILLIS);
    const [byte = 0] = this.#context.random(1);
    return pause(this.#context.clock, (longest * (1 + byte / 255)) / 2, signal);
  }
}

/** What the caller wants, for a quorum without the parties that have failed. Undefined when there is none. */
function otherwise({ without }: Caller, failed: ReadonlySet<PartyName>): Request | undefined {
  try {
    const content = without?.(failed);
    const quorum = content && operationOf(content.operation).facts(content).quorum;
    return quorum?.some((name) => failed.has(name)) === false ? content : undefined;
  } catch (error) {
    if (error instanceof MpcError && error.code !== 'BUG') return undefined;
    throw error;
  }
}

/**
 * The waiting requests that the next session serves: as many as have a presignature ready, or else as many as can have them
 * made.
 */
function batchOf(waiting: readonly OwnRequest[], ready: number): readonly OwnRequest[] {
  const [first] = waiting as readonly [OwnRequest];
  const room = signaturesOf(first.request) <= ready ? Math.min(ready, MAX_ITEMS) : MAX_ITEMS;
  let [count, most] = [0, MAX_ITEMS];
  const end = waiting.findIndex((own, i) => {
    count += signaturesOf(own.request);
    most = Math.min(most, own.most);
    return count > room || i >= most;
  });
  return end < 0 ? waiting : waiting.slice(0, end);
}

/** Whether a party takes no part in a session, for a reason that may lie in one of its requests. */
const isRefusal = (error: unknown): boolean =>
  error instanceof MpcError &&
  !(error instanceof BusyError) &&
  ['PEER_ABORTED', 'DISAGREEMENT', 'CONFIG', 'CONTENT', 'USAGE'].includes(error.code);

const isLoss = (error: unknown): boolean => error instanceof MpcError && error.code === 'PEER_LEFT';

/** How to go on after an attempt that failed before anything was signed; undefined: not at all. */
function nextMode(mode: Mode, error: unknown, { operation }: ValidRequest): Mode | undefined {
  if (!(error instanceof MpcError)) return undefined;
  // The operation that was faster may have made what this one needed the key alone for.
  if (error instanceof BusyError) return operation.exclusive ? mode : 'shared';
  if (error.code === 'NOT_ALONE') return mode === 'exclusive' ? undefined : 'exclusive';
  // A peer that has lost its part of a presignature is no reason to refuse the signature.
  if (mode === 'prepared') return 'shared';
  return isLoss(error) ? mode : undefined;
}

const tooLong = (): MpcError =>
  new MpcError('USAGE', 'a daemon signs messages of at most 1 MiB, since every approver gets all of them', {
    hint: 'stop the daemons and run `sign` at all parties of the quorum: that signs longer messages',
  });

const rejected = (peer: PartyName, reason = 'it gives no reason', person?: string): MpcError =>
  new MpcError('REJECTED', `${peer} does not take part: ${reason}`, {
    culprits: [peer],
    hint: person === undefined ? `ask those who run ${peer}` : `ask ${person} why`,
  });

const unknown = (peer: PartyName): MpcError =>
  new MpcError('PEER_ABORTED', `${peer} does not take part in it, or no longer`, {
    culprits: [peer],
    hint: `see the audit log of ${peer}`,
  });

const keptWaiting = (awaited: readonly PartyName[]): MpcError => {
  const who = awaited.length === 0 ? 'an operation' : awaited.join(', ');
  return new MpcError('TIMEOUT', `${who} did not let go of the key in time`, { culprits: awaited });
};

function expired({ waitingFor, request }: OwnRequest, context: InitiatorContext): MpcError {
  const what = `the request ${request.id} has waited too long${waitingFor.length === 0 ? ': it could not begin' : ''}`;
  const hint =
    'have it approved there, and ask again; requestTimeout in the settings says how long a request may wait';
  return timedOut(what, waitingFor, context, hint);
}
