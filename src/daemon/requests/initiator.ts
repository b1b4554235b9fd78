/**
 * The initiator keeps the requests of this party's own users. It asks every participant for approval, and waits for people where
 * the approval policy decides. The scheduler then runs the approved requests.
 */

import type { PersonalApproval } from '../../approvals/assertion.js';
import { whenAborted } from '../../core/abort-signal.js';
import { Condition } from '../../core/condition.js';
import { asMpcError, invariant, MpcError, type PartyName } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import type { PartyEvent } from '../../party/events.js';
import type { Outcome } from '../../party/operations/operation.js';
import { operationOf, type Request } from '../../party/operations/table.js';
import { withOtherQuorum } from '../../party/quorum.js';
import { toldOf } from '../../protocol/session/blame.js';
import type { Decision } from '../approvals/approval-request.js';
import {
  type ControlBody,
  failureAt,
  hasRoom,
  leavesRoom,
  MAX_REASON,
  MAX_REQUEST_BYTES,
} from '../control-messages.js';
import { BusyError, type Reservation } from './key-lock.js';
import { tooLateToReject } from './open-request.js';
import { type Caller, expired, type InitiatorContext, OwnRequest } from './own-request.js';
import { withRemovalHint } from './request-errors.js';
import { RequestSeries } from './request-series.js';
import { Scheduler } from './scheduler.js';
import {
  approvalRequest,
  describeRequest,
  failureRecord,
  requestEvent,
  requestedRecord,
  type ValidRequest,
  validateRequest,
} from './validate-request.js';

/** How long a lost peer may take to come back before another one is asked. */
const ABSENT_MILLIS = 15_000;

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
  readonly #openAt = new Map<PartyName, Map<string, ValidRequest>>();
  /** How many requests in a row have failed because of each peer. */
  readonly #failures = new Map<PartyName, number>();
  readonly #scheduler: Scheduler;
  /** Changes when a request has ended. */
  readonly #condition = new Condition();
  /** Why nothing more begins. */
  #stopping: MpcError | undefined;

  constructor(context: InitiatorContext) {
    this.#context = context;
    this.#scheduler = new Scheduler(context, this.#own);
  }

  /** Whether a request runs or is about to begin. */
  get isBusy(): boolean {
    return this.#scheduler.isBusy;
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

  /** Reads a request of this party as its peers will. Throws `USAGE` for too long a request, and as {@link validateRequest} does. */
  async read(content: Request): Promise<ValidRequest> {
    if (this.#stopping) throw this.#stopping;
    const asked = describeRequest(this.#context.self, content);
    if (asked.bytes > MAX_REQUEST_BYTES) throw tooLong();
    return await validateRequest(this.#context, asked);
  }

  /** Records the request, and asks all participants for approval. The caller must pass the result to {@link run}. */
  open(request: ValidRequest, caller: Caller): RequestSeries {
    const series = new RequestSeries(this.#series);
    try {
      this.#open(request, caller, series);
      return series;
    } catch (error) {
      series[Symbol.dispose]();
      throw error;
    }
  }

  /**
   * Carries out the open request of `series` once all have approved it. If some participants fail and others can take their
   * place, the others are asked, unless a person has rejected the request. Throws what ends the series: a rejection, the loss
   * of a peer, an error of the operation, the time-out of requests, or the end of the caller.
   */
  async run(series: RequestSeries): Promise<Outcome> {
    using _ = series;
    const { failed } = series;
    for (;;) {
      const own = series.open;
      invariant(own, 'a request has run twice');
      const { size } = failed;
      try {
        return await this.#carryOut(own, series);
      } catch (error) {
        const other = failed.size > size ? otherwise(own.caller, failed) : undefined;
        if (other === undefined) throw error;
        this.#open(await this.read(other), own.caller, series);
      }
    }
  }

  #open(request: ValidRequest, caller: Caller, series: RequestSeries): void {
    const { self, record, settings, pool, signal, clock, policyApprovals } = this.#context;
    if (this.#stopping) throw this.#stopping;
    if (series.rejection) throw series.rejection;
    caller.signal.throwIfAborted();
    const { id, operation, content } = request;
    const own = new OwnRequest(request, caller, clock.now(), clock.millis(), self);
    const kind = operation.presignatures?.(content);
    if (kind !== undefined && settings.presignatures > 0) pool.want(kind);
    record(requestedRecord(request));
    series.add(own, policyApprovals.open(id, operation.name));
    if (!policyApprovals.isInForce) {
      record({ event: 'decided', id, decision: 'approved', by: 'asker' });
      own.approved.add(self);
    }
    this.#own.set(id, own);
    const stopListening = [caller.signal, signal].map((each) =>
      whenAborted(each, (reason) => own.end(reason)),
    );
    const expiry = clock.after(settings.requestTimeoutMillis, () => this.#expire(own));
    own.unwatch = () => {
      for (const timer of [expiry, ...own.absences.values()]) timer[Symbol.dispose]();
      for (const stop of stopListening) stop();
    };
    try {
      this.#tell(own, requestEvent(self, request));
      for (const peer of own.peers) this.#announce(peer);
      if (!own.approved.has(self)) void this.#waitForPeople(own);
    } catch (cause) {
      // The request is on record, so its end must be recorded, too.
      own.end(asMpcError(cause));
    }
  }

  /** Adds to `series` the peers because of which another quorum may be asked. */
  async #carryOut(own: OwnRequest, series: RequestSeries): Promise<Outcome> {
    const { self, record } = this.#context;
    const { id, facts } = own.request;
    try {
      const outcome = await this.#scheduler.run(own);
      this.#ended(own);
      for (const peer of own.peers) this.#failures.delete(peer);
      return outcome;
    } catch (cause) {
      const failure = asMpcError(cause);
      const error = failure.code === 'UNDECIDED' ? failure : (series.rejection ?? failure);
      this.#ended(own, error);
      if (!own.isRejected) record(failureRecord(id, error));
      if (series.rejection) throw error;
      throw this.#blame(own, withRemovalHint(error, self, facts.key), series.failed);
    } finally {
      own.unwatch();
      series.open = undefined;
      this.#own.delete(id);
      this.#scheduler.changed();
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
    this.#scheduler.changed();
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
    this.#scheduler.stop(reason);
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
    this.#openAt.delete(peer);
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
   * Gives up a request that waits for `peer`, if others can carry it out. Keeps a request that people have approved: another
   * quorum would need their approval again.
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
    this.#scheduler.changed();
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
    this.#openAt.get(from)?.delete(id);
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
    const open = this.#openAt.get(peer) ?? new Map<string, ValidRequest>();
    this.#openAt.set(peer, open);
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

const tooLong = (): MpcError =>
  new MpcError('USAGE', 'a daemon signs messages of at most 1 MiB, since every approver gets all of them', {
    hint: 'stop the daemons and run `sign` at all parties of the quorum: that signs longer messages',
  });

const rejected = (peer: PartyName, reason = 'no reason is given', person?: string): MpcError =>
  new MpcError('REJECTED', `${peer} does not take part: ${reason}`, {
    culprits: [peer],
    hint: person === undefined ? `ask those who run ${peer}` : `ask ${person} why`,
  });

const unknown = (peer: PartyName): MpcError =>
  new MpcError('PEER_ABORTED', `${peer} does not take part in the request, or no longer`, {
    culprits: [peer],
    hint: `see the audit log of ${peer}`,
  });
