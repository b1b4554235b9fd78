/**
 * The scheduler decides when the approved requests of this party run. Signings for the same signers share a session. An operation
 * that needs its key alone has all participants reserve the key first. A failed attempt is repeated while no partial signature has left,
 * or is finished with its stored partial signatures.
 */
import { pause } from '../../core/clock.js';
import { Condition, Semaphore } from '../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import type { Outcome, PresignatureKind } from '../../party/operations/operation.js';
import { MAX_ITEMS } from '../../protocol/sign.js';
import { MAX_ATTEMPTS } from '../control-messages.js';
import { BATCH } from '../presignatures/pipeline-depth.js';
import type { CutOffAttempts } from './cut-off-attempts.js';
import { AT_ONCE_MILLIS, HeadStart } from './head-start.js';
import { BusyError, type KeyLock } from './key-lock.js';
import { Batch } from './open-request.js';
import { beginAttempt } from './own-attempts.js';
import type { InitiatorContext, Mode, OwnRequest, Queue } from './own-request.js';
import { RequestQueue } from './request-queue.js';
import { countSignatures, sessionKindOf, signaturesOf, type ValidRequest } from './validate-request.js';

/** Most sessions for this party's users that run at a time. Further requests wait, and are signed together then. */
const MAX_RUNNING = 4;

/** Most sessions of one queue between distant parties. Other keys find a place at once. */
const MAX_OF_QUEUE = MAX_RUNNING - 1;

/**
 * A session costs as much as several signatures. So it waits for requests that were made just now and are about to be approved,
 * but no longer than this.
 */
const GATHERING_MILLIS = 50;

/** Most attempts that may fail because a peer was lost, unless the request lasts. */
const MAX_LOSSES = 3;

/** First pause after a loss: each party notices the restart of a peer at another time, and ends what it does then. */
const LOSS_PAUSE_MILLIS = 500;

/** First pause, and the longest of the first ten, when the key is busy. Pauses are random: two requests that collide would collide again. */
const BUSY_PAUSE_MILLIS = 200;
const BUSY_PAUSE_MAX_MILLIS = 5_000;

export interface SchedulerListeners {
  /** Called when a request waits again after an attempt, since its peers may have answered otherwise in the meantime. */
  readonly waits: (own: OwnRequest) => void;
  /** Called when an attempt has to be repeated later, perhaps since the verdict has changed. */
  readonly deferred: (own: OwnRequest, error: BusyError) => void;
  /** Called when the head start of a request has come to nothing. */
  readonly wasSlow: (own: OwnRequest) => void;
  /** Called when approved requests begin so many signatures. */
  readonly used: (kind: PresignatureKind, count: number) => void;
}

export class Scheduler {
  readonly #context: InitiatorContext;
  readonly #listeners: SchedulerListeners;
  readonly #cutOffs: CutOffAttempts;
  readonly #approved = new Set<OwnRequest>();
  /** Requests that are not approved yet, and were made just now, the oldest first. Older ones leave at the next look. */
  readonly #new = new Set<OwnRequest>();
  readonly #places = new Semaphore(MAX_RUNNING);
  /** Approved requests that wait for a session, by what they have in common. */
  readonly #queues = new Map<string, Queue>();
  readonly #condition = new Condition();
  /** The last head start, and the number of requests in the last signing session. */
  #headStart: HeadStart | undefined;
  #lastSize = 1;

  constructor(context: InitiatorContext, cutOffs: CutOffAttempts, listeners: SchedulerListeners) {
    this.#cutOffs = cutOffs;
    this.#context = context;
    this.#listeners = listeners;
  }

  add(own: OwnRequest): void {
    this.#new.add(own);
  }

  /** A request has got the approval of enough parties, or has lost it. */
  changed(own: OwnRequest): void {
    this.remove(own);
    if (own.isApproved) this.#approved.add(own);
  }

  remove(own: OwnRequest): void {
    this.#new.delete(own);
    this.#approved.delete(own);
    this.#condition.changed();
  }

  /** Begins a new signing before its peers have answered, unless the request could share a session with others. */
  hurry(own: OwnRequest): void {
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
      this.#approved.size < (pipelineDepth.areFar(participants.parties) ? MAX_OF_QUEUE : 1);
    if (isLone) void this.#startEarly(own);
  }

  async #startEarly(own: OwnRequest): Promise<void> {
    const headStart = new HeadStart(this.#context, own, own.request);
    this.#headStart = headStart;
    own.startEarly(headStart);
    const { signal } = headStart;
    try {
      using _lock = await this.#context.locks.of(own.request.facts.key).share(signal);
      using _place = await this.#places.enter(signal);
      signal.throwIfAborted();
      await headStart.begun(beginAttempt(this.#context, [own], 'prepared', { headStart }));
    } catch {
      // A failure after the approvals is that of the attempt. Before them, the next attempt finds the same cause, if it is still there.
      headStart.callOff();
      this.#listeners.wasSlow(own);
    }
    if (this.#headStart === headStart) this.#headStart = undefined;
  }

  /** Runs the request once it is approved. Tries again until it is done, or a failure will not pass by itself. */
  async run(own: OwnRequest): Promise<Outcome> {
    const { signal, request } = own;
    let losses = 0;
    for (let pauses = 0; ; ) {
      try {
        return await this.#attempt(own);
      } catch (error) {
        // A party that has given out its partial signature makes no other one.
        if (own.isReleased && own.partialSignature !== 'given') throw error;
        if (own.ending !== undefined) throw own.ending.error;
        if (own.attempts >= MAX_ATTEMPTS) {
          own.end({ error: asMpcError(error), state: 'failed' });
          throw error;
        }
        if (error instanceof BusyError) this.#listeners.deferred(own, error);
        const again = this.#cutOffs.failed(own, asMpcError(error));
        if (again === 'later') await this.#pause(LOSS_PAUSE_MILLIS, pauses++, signal);
        if (again !== undefined) continue;
        // A party has withdrawn. Another one may take its place.
        if (own.peers.some((peer) => own.quorumTracker.withheld.has(peer))) continue;
        // A durable request outlasts a hanging disk, also that of this party.
        const isStalled = [own.self, ...own.peers].some((name) => this.#context.disks.isStalled(name));
        if (
          isStalled &&
          own.lasts &&
          !own.isCommitted &&
          ['TIMEOUT', 'PEER_ABORTED'].includes(asMpcError(error).code)
        )
          continue;
        if (own.batchSize > 1 && isRefusal(error)) {
          // Perhaps because of another request. Halves find out which.
          own.halveBatch();
          continue;
        }
        if (isLoss(error) && !own.lasts) losses += 1;
        const next = losses > MAX_LOSSES ? undefined : nextMode(own.mode, error, request);
        if (next === undefined) throw error;
        own.retryAs(next);
        const millis = error instanceof BusyError ? BUSY_PAUSE_MILLIS : isLoss(error) ? LOSS_PAUSE_MILLIS : 0;
        if (millis > 0) await this.#pause(millis, pauses++, signal);
      }
    }
  }

  /** Runs the request as soon as all have approved it and its key is free for it. */
  async #attempt(own: OwnRequest): Promise<Outcome> {
    for (;;) {
      this.#listeners.waits(own);
      await own.condition.until(() => own.isApproved, own.signal);
      // The request may have ended, or lost an approval, while this function woke up.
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
          ? this.#runAlone(own)
          : this.#runTogether(own));
      // Otherwise a peer was lost or has withdrawn while the request waited.
      if (outcome !== undefined) return outcome;
    }
  }

  /** Runs the request with others that wait for the same signers. Undefined when it has to be approved again. */
  #runTogether(own: OwnRequest): Promise<Outcome | undefined> {
    const outcome = own.waitIn(this.#queueOf(own));
    this.#condition.changed();
    return outcome;
  }

  /** Finishes the attempt that was cut off, in a session of its own. Undefined when the request has to be approved again. */
  async #runAgain(own: OwnRequest): Promise<Outcome | undefined> {
    const { signal } = own;
    using _lock = await this.#context.locks.of(own.request.facts.key).share(signal);
    using _place = await this.#places.enter(signal);
    signal.throwIfAborted();
    return own.isApproved && own.chosen === own.cutOff
      ? (await beginAttempt(this.#context, [own], 'again'))[0]
      : undefined;
  }

  #queueOf({ request, mode, lasts }: OwnRequest): Queue {
    // The other requests need not wait until the partial signatures of lasting ones are on the disk.
    const name = `${sessionKindOf(request)} ${mode} ${lasts}`;
    const known = this.#queues.get(name);
    if (known !== undefined) return known;
    // Clients choose key, quorum and receivers, so there is no end of names.
    for (const [other, { isUnused }] of this.#queues) if (isUnused) this.#queues.delete(other);
    const sessions = new Semaphore(MAX_OF_QUEUE);
    const queue: Queue = new RequestQueue((oldest) => this.#serve(queue, sessions, oldest, mode));
    this.#queues.set(name, queue);
    return queue;
  }

  /**
   * Runs a session for what waits in the queue, as soon as there is room. There may be nothing left by then. Resolves when the next
   * session may follow: between distant parties as soon as this one has begun.
   */
  async #serve(
    queue: Queue,
    sessions: Semaphore,
    { request, madeAt }: OwnRequest,
    mode: Mode,
  ): Promise<void> {
    const { locks, pool, pipelineDepth, clock, signal } = this.#context;
    const { operation, content, facts, participants } = request;
    const width = pipelineDepth.of(participants.parties);
    const session = width > 1 ? await sessions.enter(signal) : undefined;
    const kind = operation.presignatures?.(content, participants);
    const ready = (): number => (kind !== undefined && mode === 'prepared' ? pool.level(kind) : 0);
    // Between distant parties, the approvals of requests that were made together come a round trip later.
    const areComing = (): boolean =>
      width > 1 ? this.#isGathering(madeAt) && signaturesIn(queue, BATCH) < BATCH : this.#isGathering();
    if (areComing()) await this.#gather(areComing);
    const isDry = kind !== undefined && ready() === 0;
    if (isDry && mode === 'prepared') pool.setRunDry(kind, true);
    // If the pool is being refilled, it waits for that. Otherwise it keeps the turn, and makes its own presignatures.
    if (isDry && mode === 'prepared' && width > 1)
      await pool.refilled(kind, Math.max(1, signaturesIn(queue, width * BATCH)), signal);
    const turn = isDry && ready() === 0 ? await pool.turnOf(kind, width).enter(signal) : undefined;
    if (ready() > 0) turn?.[Symbol.dispose]();
    const serve = async (next: () => void): Promise<void> => {
      using _session = session;
      using _turn = turn;
      using _lock = await locks.of(facts.key).share(signal);
      using _place = await this.#places.enter(signal);
      await queue.serve(
        (waiting) => batchOf(waiting, ready()),
        (batch) => {
          const began = clock.millis();
          const presigned = (): void => {
            if (kind !== undefined)
              pipelineDepth.took(countSignatures(batch.map((own) => own.request)), clock.millis() - began);
            // While this session signs, the next one makes its presignatures.
            turn?.[Symbol.dispose]();
            next();
          };
          const outcomes = beginAttempt(this.#context, batch, mode, { presigned });
          this.#began(batch);
          if (width > 1) next();
          return outcomes;
        },
      );
    };
    await new Promise<void>((resolve, reject) => void serve(resolve).then(resolve, reject));
  }

  /** A session for these approved requests has begun. */
  #began(batch: readonly OwnRequest[]): void {
    const requests = batch.map((own) => own.request);
    const [{ operation, content, participants }] = requests as [ValidRequest];
    const kind = operation.presignatures?.(content, participants);
    if (operation.together !== undefined) this.#lastSize = batch.length;
    if (kind !== undefined) this.#listeners.used(kind, countSignatures(requests));
  }

  /** Waits while requests are coming, but no longer than {@link GATHERING_MILLIS}. */
  async #gather(areComing: () => boolean): Promise<void> {
    const { clock, signal } = this.#context;
    let isLate = false;
    using _timer = clock.after(GATHERING_MILLIS, () => {
      isLate = true;
      this.#condition.changed();
    });
    await this.#condition.until(() => isLate || !areComing(), signal);
    // The request that was approved last is on its way into its queue.
    await pause(clock, 0, signal);
  }

  /** Whether a request that is not approved yet was made at about this time. `other` does not count. */
  #isGathering(time = this.#context.clock.millis(), other?: OwnRequest): boolean {
    const now = this.#context.clock.millis();
    for (const own of this.#new) {
      if (now - own.madeAt > AT_ONCE_MILLIS) this.#new.delete(own);
      else if (own !== other && time - own.madeAt < GATHERING_MILLIS)
        return own.madeAt - time < GATHERING_MILLIS;
    }
    return false;
  }

  /** Whether a request runs or is about to begin: it is approved, or was made just now. */
  get isBusy(): boolean {
    return this.#approved.size > 0 || this.#isGathering();
  }

  /** Runs the request while nothing else runs on its key. Undefined when it has to be approved again. */
  async #runAlone(own: OwnRequest): Promise<Outcome | undefined> {
    const { signal } = own;
    const lock = this.#context.locks.of(own.request.facts.key);
    try {
      await lock.free(signal);
      // A peer that was lost in the meantime has to approve again before it can reserve the key.
      if (!own.isApproved) return undefined;
      const { chosen } = own;
      using _lock = await this.#lockExclusively(own, lock);
      using _place = await this.#places.enter(signal);
      signal.throwIfAborted();
      this.#listeners.waits(own);
      // An approval may also have been lost while the request waited for the key or for its place.
      return own.chosen === chosen ? (await beginAttempt(this.#context, [own], 'exclusive'))[0] : undefined;
    } finally {
      this.#release(own);
    }
  }

  /** Has all participants reserve the key, and waits until nothing runs on the key here. */
  async #lockExclusively(own: OwnRequest, lock: KeyLock): Promise<Disposable> {
    const { id } = own.request;
    using reserving = new Batch([own], 'reserving', this.#context.signal);
    const { signal } = reserving;
    await lock.reserve(id, this.#context.self, signal, () => own.batch?.abort(keptWaiting(own.awaited)));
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

  /** Waits for a random time that grows with the `earlier` pauses. All attempts together outlast a stalled session at a peer. */
  #pause(first: number, earlier: number, signal: AbortSignal): Promise<void> {
    const longest = Math.min(first * 2 ** earlier, BUSY_PAUSE_MAX_MILLIS * Math.max(1, earlier / 10));
    const [byte = 0] = this.#context.random(1);
    return pause(this.#context.clock, (longest * (1 + byte / 255)) / 2, signal);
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
    most = Math.min(most, own.batchLimit);
    return count > room || i >= most;
  });
  return end < 0 ? waiting : waiting.slice(0, end);
}

/** How many signatures the waiting requests need, up to `most`. */
function signaturesIn({ waiting }: Queue, most: number): number {
  let count = 0;
  for (const { request } of waiting) {
    count += signaturesOf(request);
    if (count >= most) return most;
  }
  return count;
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

const keptWaiting = (awaited: readonly PartyName[]): MpcError => {
  const who = awaited.length === 0 ? 'an operation' : awaited.join(', ');
  return new MpcError('TIMEOUT', `${who} did not let go of the key in time`, { culprits: awaited });
};
