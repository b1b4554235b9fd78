/**
 * The scheduler decides when the approved requests of this party run. Each try to execute a request is an
 * *attempt*, and runs in a *session* (one run of the protocol among the participants).
 *
 * - Signing requests for the same key and signers wait in one *queue*, and run together in one session. They
 *   use presignatures from the *pool*, where presignatures are prepared in advance.
 * - An operation that needs its key exclusively first asks all participants to reserve the key.
 * - A failed attempt may be replaced by a new one as long as no partial signature has been *released* (sent
 *   or used).
 * - If the signers of a failed attempt have stored their partial signatures on disk, the next session uses
 *   them to finish that attempt.
 */

import { pause } from '../../../core/clock.js';
import { Condition, Semaphore } from '../../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { MAX_ITEMS } from '../../../mpc/protocol/sign.js';
import { agreedEvent } from '../../party/key-ring.js';
import type { OperationOutcome, PresignatureTarget } from '../../party/operation.js';
import { BusyError } from '../busy-error.js';
import { MAX_ATTEMPTS } from '../control-messages.js';
import { MAX_BATCH_SIZE } from '../presignatures/pipeline-depth.js';
import { countSignatures, sessionKindOf, signaturesOf, type ValidRequest } from '../validate-request.js';
import type { CutOffAttempts } from './cut-off-attempts.js';
import { AT_ONCE_MILLIS, HeadStart } from './head-start.js';
import type { KeyLock } from './key-lock.js';
import { SessionGroup } from './open-request.js';
import { beginAttempt } from './own-attempts.js';
import type { AttemptMode, InitiatorContext, OwnRequest, SessionQueue } from './own-request.js';
import { RequestQueue } from './request-queue.js';

/**
 * The maximum number of concurrent sessions for this party's own requests. Further requests wait, and are
 * then signed together.
 */
const MAX_RUNNING = 4;

/**
 * The maximum number of concurrent sessions of one queue. It is below `MAX_RUNNING`, so that one busy queue
 * cannot block the other keys.
 *
 * A queue starts several sessions at once only if the parties are *far apart*, which means that their network
 * latency is high.
 */
const MAX_RUNNING_PER_QUEUE = MAX_RUNNING - 1;

/**
 * How long a session may wait for new requests that are about to be approved, so that they can join it. This
 * pays off, because starting a session costs as much as several signatures.
 */
const GATHERING_MILLIS = 50;

/**
 * The maximum number of times that a request is retried because a peer was *lost*. A peer is lost if it has
 * restarted or was unreachable for too long. Durable requests have no such limit.
 */
const MAX_LOSSES = 3;

/**
 * The first pause before a retry after a peer was lost. If the peer has restarted, each party notices that at
 * a different time, and then aborts its sessions with the peer. An immediate retry could therefore be aborted
 * again.
 */
const LOSS_PAUSE_MILLIS = 500;

/**
 * The first pause before a retry when the key is busy. Pauses are random, because two requests that have
 * collided would otherwise collide again.
 */
const BUSY_PAUSE_MILLIS = 200;
/** The upper limit for the first ten pauses of a request. Later pauses may be longer. */
const BUSY_PAUSE_MAX_MILLIS = 5_000;

export interface SchedulerListeners {
  /**
   * Called before a request waits for its next attempt. The peers may have changed their answers in the
   * meantime, so the listener can check the request again.
   */
  readonly waits: (own: OwnRequest) => void;
  /**
   * Called when an attempt has to be retried later, for example because a peer is busy or the request needs
   * approvers again.
   */
  readonly deferred: (own: OwnRequest, error: BusyError) => void;
  /** Called when the head start of a request has failed or timed out. See {@link Scheduler.tryHeadStart}. */
  readonly wasSlow: (own: OwnRequest) => void;
  /**
   * Called when a session begins `count` signatures. `kind` names the key and quorum of the presignatures
   * that they need.
   */
  readonly used: (kind: PresignatureTarget, count: number) => void;
  /** Called when a session finds its pool empty. The session waits for a refill that begins in this call. */
  readonly ranDry: (kind: PresignatureTarget) => void;
}

export class Scheduler {
  readonly #context: InitiatorContext;
  readonly #listeners: SchedulerListeners;
  readonly #cutOffs: CutOffAttempts;
  readonly #approved = new Set<OwnRequest>();
  /**
   * The requests that were just created and are not approved yet, oldest first. `#isGathering` removes those
   * that have become too old.
   */
  readonly #new = new Set<OwnRequest>();
  readonly #sessionSlots = new Semaphore(MAX_RUNNING);
  /**
   * The queues of approved requests that wait for a session. The requests in one queue can share a session.
   */
  readonly #queues = new Map<string, SessionQueue>();
  readonly #condition = new Condition();
  /** The latest head start: an attempt that began before the peers had approved its request. */
  #headStart: HeadStart | undefined;
  /** The number of requests in the latest signing session. */
  #lastSize = 1;

  constructor(context: InitiatorContext, cutOffs: CutOffAttempts, listeners: SchedulerListeners) {
    this.#cutOffs = cutOffs;
    this.#context = context;
    this.#listeners = listeners;
  }

  add(own: OwnRequest): void {
    this.#new.add(own);
  }

  /** Called when a request has gained or lost the approval of a quorum. */
  changed(own: OwnRequest): void {
    this.remove(own);
    if (own.isApproved) this.#approved.add(own);
  }

  remove(own: OwnRequest): void {
    this.#new.delete(own);
    this.#approved.delete(own);
    this.#condition.changed();
  }

  /**
   * Gives a new signing request a head start: its session begins before its peers have approved, which saves
   * a round trip. Does nothing if the request could instead run in one session with other requests, or if the
   * pool has too few presignatures for it.
   */
  tryHeadStart(own: OwnRequest): void {
    const { pool, pipelineDepth } = this.#context;
    const { request } = own;
    const { operation, content, participants } = request;
    if (operation.together === undefined || own.ending !== undefined || own.isApproved || own.attempts > 0)
      return;
    const kind = operation.presignatures?.(content, participants);
    if (kind !== undefined && pool.level(kind) < signaturesOf(request)) return;
    const isLone =
      this.#lastSize === 1 &&
      !this.#headStart?.isPending &&
      !this.#isGathering(own.madeAt, own) &&
      this.#approved.size < (pipelineDepth.areFar(participants.parties) ? MAX_RUNNING_PER_QUEUE : 1);
    if (isLone) void this.#startEarly(own);
  }

  async #startEarly(own: OwnRequest): Promise<void> {
    const headStart = new HeadStart(this.#context, own, own.request);
    this.#headStart = headStart;
    own.startEarly(headStart);
    const { signal } = headStart;
    try {
      using _lock = await this.#context.locks.of(own.request.facts.key).share(signal);
      using _slot = await this.#sessionSlots.enter(signal);
      signal.throwIfAborted();
      await headStart.begun(beginAttempt(this.#context, [own], 'prepared', { headStart }));
    } catch {
      // The error need not be thrown here, because it is not lost:
      //
      // - If the peers had already approved, the head start has become a normal attempt, and `#attempt`
      //   receives the same error.
      // - Otherwise the request gets a normal attempt later. That attempt fails in the same way if the cause
      //   persists.
      headStart.callOff();
      this.#listeners.wasSlow(own);
    }
    if (this.#headStart === headStart) this.#headStart = undefined;
  }

  /**
   * Runs the request once it is approved. Retries until it succeeds, or until it fails in a way that a retry
   * cannot fix.
   */
  async run(own: OwnRequest): Promise<OperationOutcome> {
    const { signal, request } = own;
    let losses = 0;
    for (let pauses = 0; ;) {
      try {
        return await this.#attempt(own);
      } catch (error) {
        // A party never releases a second partial signature for a request. So a retry can only resend the
        // first one, which must be stored on disk (`partialSignature`).
        if (own.commitState === 'partial-released' && own.partialSignature !== 'released') throw error;
        if (own.ending !== undefined) throw own.ending.error;
        if (own.attempts >= MAX_ATTEMPTS) {
          own.end({ error: asMpcError(error), state: 'failed' });
          throw error;
        }
        if (error instanceof BusyError) this.#listeners.deferred(own, error);
        const again = this.#cutOffs.failed(own, asMpcError(error));
        if (again === 'later') await this.#pause(LOSS_PAUSE_MILLIS, pauses++, signal);
        if (again !== undefined) continue;
        // If a peer of this attempt has dropped out (`withheld`), for example by refusing, retry. Another
        // party may take its place.
        if (own.peers.some((peer) => own.quorumTracker.withheld.has(peer))) continue;
        if (own.groupSize > 1 && isRefusal(error)) {
          // Another request in the same session may have caused the refusal. Retry with half as many requests
          // in the session, until the faulty request is alone.
          own.halveGroup();
          continue;
        }
        if (isLoss(error) && !own.isDurable) losses += 1;
        const next = losses > MAX_LOSSES ? undefined : nextMode(own.mode, error, request);
        if (next === undefined) throw error;
        own.retryAs(next);
        const millis = error instanceof BusyError ? BUSY_PAUSE_MILLIS : isLoss(error) ? LOSS_PAUSE_MILLIS : 0;
        if (millis > 0) await this.#pause(millis, pauses++, signal);
      }
    }
  }

  /** Runs one attempt, as soon as a quorum has approved the request and its key is available. */
  async #attempt(own: OwnRequest): Promise<OperationOutcome> {
    for (;;) {
      this.#listeners.waits(own);
      await own.condition.until(() => own.isApproved, own.signal);
      // The request may have ended or lost an approval before this function resumed.
      if (own.signal.aborted || !own.isApproved) continue;
      const early = own.headStart?.finish(own.request);
      if (early !== undefined) {
        this.#began([own]);
        return await early;
      }
      own.planSession();
      const outcome = await (own.isAgain
        ? this.#runAgain(own)
        : own.mode === 'exclusive'
          ? this.#runExclusively(own)
          : this.#runTogether(own));
      // There is no outcome if a peer was lost or withdrew its approval while the request waited for a
      // session. In that case, wait for approvals again.
      if (outcome !== undefined) return outcome;
    }
  }

  /**
   * Runs the request in one session with other requests for the same signers. Resolves with undefined if the
   * request has to be approved again.
   */
  #runTogether(own: OwnRequest): Promise<OperationOutcome | undefined> {
    const outcome = own.waitIn(this.#queueOf(own));
    this.#condition.changed();
    return outcome;
  }

  /**
   * Finishes an interrupted attempt, in a session that serves no other request. Resolves with undefined if
   * the request has to be approved again.
   */
  async #runAgain(own: OwnRequest): Promise<OperationOutcome | undefined> {
    const { signal } = own;
    using _lock = await this.#context.locks.of(own.request.facts.key).share(signal);
    using _slot = await this.#sessionSlots.enter(signal);
    signal.throwIfAborted();
    return own.isApproved && own.chosen === own.cutOff
      ? (await beginAttempt(this.#context, [own], 'again'))[0]
      : undefined;
  }

  #queueOf({ request, mode, isDurable }: OwnRequest): SessionQueue {
    // Durable requests get their own queue, because their sessions write the partial signatures to disk.
    // Other requests should not have to wait for that write.
    const name = `${sessionKindOf(request)} ${mode} ${isDurable}`;
    const known = this.#queues.get(name);
    if (known !== undefined) return known;
    // Discard unused queues. There is a queue for each combination of key, quorum and receivers of the
    // signature. Clients choose all three, so the map could otherwise grow without limit.
    for (const [other, { isUnused }] of this.#queues) if (isUnused) this.#queues.delete(other);
    const sessions = new Semaphore(MAX_RUNNING_PER_QUEUE);
    const queue: SessionQueue = new RequestQueue((oldest) => this.#serve(queue, sessions, oldest, mode));
    this.#queues.set(name, queue);
    return queue;
  }

  /**
   * Runs a session for the requests in the queue, as soon as there is capacity. The queue may be empty by
   * then. Resolves when the queue's next session may start. If the parties are far apart, the next session
   * may start as soon as this one has begun.
   */
  async #serve(
    queue: SessionQueue,
    sessions: Semaphore,
    { request, madeAt }: OwnRequest,
    mode: AttemptMode,
  ): Promise<void> {
    const { locks, pool, pipelineDepth, clock, signal } = this.#context;
    const { operation, content, facts, participants } = request;
    const maxParallelSessions = pipelineDepth.of(participants.parties);
    const session = maxParallelSessions > 1 ? await sessions.enter(signal) : undefined;
    const kind = operation.presignatures?.(content, participants);
    const ready = (): number => (kind !== undefined && mode === 'prepared' ? pool.level(kind) : 0);
    // Normally, wait for all new requests, so that they can join the session. If the parties are far apart
    // (`maxParallelSessions > 1`), approvals take too long for that. Then wait only for requests that are
    // about as old as the oldest one in the queue.
    const areComing = (): boolean =>
      maxParallelSessions > 1
        ? this.#isGathering(madeAt) && signaturesIn(queue, MAX_BATCH_SIZE) < MAX_BATCH_SIZE
        : this.#isGathering();
    if (areComing()) await this.#gather(areComing);
    const isPoolEmpty = kind !== undefined && ready() === 0;
    if (isPoolEmpty && mode === 'prepared') this.#listeners.ranDry(kind);
    // If the pool is empty and the parties are far apart, wait for a refill of the pool, if one is running.
    // If the pool is empty after that, the session must create its own presignatures. Only
    // `maxParallelSessions` sessions may do that at a time, so the session waits for its `turn`.
    if (isPoolEmpty && mode === 'prepared' && maxParallelSessions > 1)
      await pool.refilled(
        kind,
        Math.max(1, signaturesIn(queue, maxParallelSessions * MAX_BATCH_SIZE)),
        signal,
      );
    const turn =
      isPoolEmpty && ready() === 0 ? await pool.turnOf(kind, maxParallelSessions).enter(signal) : undefined;
    if (ready() > 0) turn?.[Symbol.dispose]();
    const serve = async (next: () => void): Promise<void> => {
      using _session = session;
      using _turn = turn;
      using _lock = await locks.of(facts.key).share(signal);
      using _slot = await this.#sessionSlots.enter(signal);
      await queue.serve(
        (waiting) => groupOf(waiting, ready()),
        (group) => {
          const began = clock.millis();
          const presigned = (): void => {
            if (kind !== undefined)
              pipelineDepth.took(countSignatures(group.map((own) => own.request)), clock.millis() - began);
            // Let the next session create its presignatures while this one signs.
            turn?.[Symbol.dispose]();
            next();
          };
          // The refill has agreed on the sharing in the session's place. Callers expect that event all the
          // same.
          if (isPoolEmpty && ready() > 0)
            for (const { caller, self } of group) caller.emit(agreedEvent(self, participants.sharing!));
          const outcomes = beginAttempt(this.#context, group, mode, { presigned });
          this.#began(group);
          if (maxParallelSessions > 1) next();
          return outcomes;
        },
      );
    };
    await new Promise<void>((resolve, reject) => void serve(resolve).then(resolve, reject));
  }

  /** Updates the statistics after a session for these approved requests has begun. */
  #began(group: readonly OwnRequest[]): void {
    const requests = group.map((own) => own.request);
    const [{ operation, content, participants }] = requests as [ValidRequest];
    const kind = operation.presignatures?.(content, participants);
    if (operation.together !== undefined) this.#lastSize = group.length;
    if (kind !== undefined) this.#listeners.used(kind, countSignatures(requests));
  }

  /** Waits while more requests are about to be approved, but no longer than {@link GATHERING_MILLIS}. */
  async #gather(areComing: () => boolean): Promise<void> {
    const { clock, signal } = this.#context;
    using deadline = this.#condition.deadline(clock, GATHERING_MILLIS);
    await this.#condition.until(() => deadline.isOver() || !areComing(), signal);
    // Yield once more, so that the request that was approved last can reach its queue.
    await pause(clock, 0, signal);
  }

  /**
   * Whether there is a new request that is not approved yet, and that was created within
   * {@link GATHERING_MILLIS} of `time`. The request `other` is ignored.
   */
  #isGathering(time = this.#context.clock.millis(), other?: OwnRequest): boolean {
    const now = this.#context.clock.millis();
    for (const own of this.#new) {
      if (now - own.madeAt > AT_ONCE_MILLIS) this.#new.delete(own);
      else if (own !== other && time - own.madeAt < GATHERING_MILLIS)
        return own.madeAt - time < GATHERING_MILLIS;
    }
    return false;
  }

  /**
   * Whether any request is running or about to begin. A request is about to begin if it is approved or was
   * just created.
   */
  get isBusy(): boolean {
    return this.#approved.size > 0 || this.#isGathering();
  }

  /**
   * Runs the request with exclusive use of its key. Resolves with undefined if the request has to be approved
   * again.
   */
  async #runExclusively(own: OwnRequest): Promise<OperationOutcome | undefined> {
    const { signal } = own;
    const lock = this.#context.locks.of(own.request.facts.key);
    try {
      await lock.free(signal);
      // A peer that was lost in the meantime has to approve again before it can reserve the key.
      if (!own.isApproved) return undefined;
      const { chosen } = own;
      using _lock = await this.#lockExclusively(own, lock);
      using _slot = await this.#sessionSlots.enter(signal);
      signal.throwIfAborted();
      this.#listeners.waits(own);
      // Check that the chosen quorum is still the same. An approval may have been lost while the request
      // waited for the key or for a session slot.
      return own.chosen === chosen ? (await beginAttempt(this.#context, [own], 'exclusive'))[0] : undefined;
    } finally {
      this.#release(own);
    }
  }

  /** Asks all participants to reserve the key, and then takes this party's exclusive lock on it. */
  async #lockExclusively(own: OwnRequest, lock: KeyLock): Promise<Disposable> {
    const { id } = own.request;
    using reserving = new SessionGroup([own], 'reserving', this.#context.signal);
    const { signal } = reserving;
    await lock.reserve(id, this.#context.self, signal, () =>
      own.group?.abort(keyNotReleasedError(own.awaited)),
    );
    own.beginReservation();
    for (const peer of own.peers)
      this.#context.post(peer, 'reserve', { id: own.id, turn: own.turn, on: true });
    await own.condition.until(() => own.awaited.length === 0, signal);
    return await lock.exclusive(id, signal);
  }

  /** Ends all reservations of the key for this request. */
  #release(own: OwnRequest): void {
    const { locks, post } = this.#context;
    locks.of(own.request.facts.key).release(own.request.id);
    own.endReservation();
    if (own.turn === 0) return;
    for (const peer of own.notified) post(peer, 'reserve', { id: own.id, turn: own.turn, on: false });
  }

  /**
   * Waits for a random time before a retry. The first pause is at most `first` milliseconds, and pauses get
   * longer with the number of `earlier` pauses.
   *
   * A hanging session can block a peer for a while. With shorter pauses, a request could use up all its
   * attempts in that time.
   */
  #pause(first: number, earlier: number, signal: AbortSignal): Promise<void> {
    const longest = Math.min(
      first * 2 ** earlier,
      BUSY_PAUSE_MAX_MILLIS * Math.max(1, Math.min(earlier, MAX_ATTEMPTS) / 10),
    );
    const [byte = 0] = this.#context.random(1);
    return pause(this.#context.clock, (longest * (1 + byte / 255)) / 2, signal);
  }
}

/**
 * Selects the waiting requests for the next session, oldest first. `ready` is the number of presignatures in
 * the pool.
 *
 * - If the pool has enough for the first request, selects as many requests as the pool can serve.
 * - Otherwise the session must create its own presignatures, so the pool is no limit.
 *
 * In both cases, the session has at most `MAX_ITEMS` signatures.
 */
function groupOf(waiting: readonly OwnRequest[], ready: number): readonly OwnRequest[] {
  const [first] = waiting as readonly [OwnRequest];
  const capacity = signaturesOf(first.request) <= ready ? Math.min(ready, MAX_ITEMS) : MAX_ITEMS;
  let count = 0;
  let limit = MAX_ITEMS;
  const end = waiting.findIndex((own, i) => {
    count += signaturesOf(own.request);
    limit = Math.min(limit, own.groupLimit);
    return count > capacity || i >= limit;
  });
  return end < 0 ? waiting : waiting.slice(0, end);
}

/** Returns the number of signatures that the waiting requests need, but at most `limit`. */
function signaturesIn({ waiting }: SessionQueue, limit: number): number {
  let count = 0;
  for (const { request } of waiting) {
    count += signaturesOf(request);
    if (count >= limit) return limit;
  }
  return count;
}

/**
 * Whether the error means that a party refused the session, for a reason that may concern just one of its
 * requests.
 */
const isRefusal = (error: unknown): boolean =>
  error instanceof MpcError &&
  !(error instanceof BusyError) &&
  ['PEER_ABORTED', 'DISAGREEMENT', 'CONFIG', 'CONTENT', 'USAGE'].includes(error.code);

const isLoss = (error: unknown): boolean => error instanceof MpcError && error.code === 'PEER_LEFT';

/**
 * Returns the mode for the next attempt, after an attempt has failed before anything was signed. Returns
 * undefined if the request should not be retried.
 */
function nextMode(mode: AttemptMode, error: unknown, { operation }: ValidRequest): AttemptMode | undefined {
  if (!(error instanceof MpcError)) return undefined;
  // The key is busy. Retry with the shared lock, unless the operation always needs the exclusive one. This
  // request may have wanted the exclusive lock only to create a pairwise setup, and the other operation may
  // be creating that setup already.
  if (error instanceof BusyError) return operation.exclusive ? mode : 'shared';
  if (error.code === 'NOT_ALONE') return mode === 'exclusive' ? undefined : 'exclusive';
  // The mode `prepared` uses presignatures from the pool. Retry without them, because a peer may have lost
  // its part of one.
  if (mode === 'prepared') return 'shared';
  return isLoss(error) ? mode : undefined;
}

const keyNotReleasedError = (awaited: readonly PartyName[]): MpcError => {
  const who = awaited.length === 0 ? 'an operation' : awaited.join(', ');
  return new MpcError('TIMEOUT', `${who} did not let go of the key in time`, { culprits: awaited });
};
