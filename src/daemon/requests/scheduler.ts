/**
 * The scheduler decides when the approved requests of this party run. Signings for the same signers share a session. An operation
 * that needs its key alone has all participants reserve the key first. A failed attempt is repeated while no share has left,
 * or is finished with its stored shares.
 */
import { setImmediate } from 'node:timers/promises';
import { pause } from '../../core/clock.js';
import { Condition, Semaphore } from '../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import type { Outcome } from '../../party/operations/operation.js';
import { MAX_ITEMS } from '../../protocol/sign.js';
import { MAX_ATTEMPTS } from '../control-messages.js';
import type { CutOffAttempts } from './cut-off-attempts.js';
import { BusyError, type KeyLock } from './key-lock.js';
import { Batch } from './open-request.js';
import type { InitiatorContext, Mode, OwnRequest, Queue } from './own-request.js';
import { RequestQueue } from './request-queue.js';
import { runOperation } from './run-operation.js';
import { countSignatures, sessionKindOf, signaturesOf, type ValidRequest } from './validate-request.js';

/** Most sessions for this party's users that run at a time. Further requests wait, and are signed together then. */
const MAX_RUNNING = 4;

/**
 * A session costs as much as several signatures. So it waits for requests that were made just now and are about to be approved,
 * but no longer than this.
 */
const GATHERING_MILLIS = 50;

/** Most attempts that may fail because a peer was lost, unless the request lasts. */
const MAX_LOSSES = 3;

/** First pause after a loss: each party notices the restart of a peer at another time, and ends what it does then. */
const LOSS_PAUSE_MILLIS = 500;

/** First and longest pause when the key is busy. Pauses are random: two requests that collide would collide again. */
const BUSY_PAUSE_MILLIS = 200;
const BUSY_PAUSE_MAX_MILLIS = 5_000;

export class Scheduler {
  readonly #context: InitiatorContext;
  /** Called when a request waits again after an attempt, since its peers may have answered otherwise in the meantime. */
  readonly #waits: (own: OwnRequest) => void;
  readonly #cutOffs: CutOffAttempts;
  readonly #approved = new Set<OwnRequest>();
  /** Requests that are not approved yet, and were made just now, the oldest first. Older ones leave at the next look. */
  readonly #new = new Set<OwnRequest>();
  readonly #places = new Semaphore(MAX_RUNNING);
  /** Approved requests that wait for a session, by what they have in common. */
  readonly #queues = new Map<string, Queue>();
  readonly #condition = new Condition();

  constructor(context: InitiatorContext, waits: (own: OwnRequest) => void, cutOffs: CutOffAttempts) {
    this.#cutOffs = cutOffs;
    this.#context = context;
    this.#waits = waits;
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

  /** Runs the request once it is approved. Tries again until it is done, or a failure will not pass by itself. */
  async run(own: OwnRequest): Promise<Outcome> {
    const { over, request } = own;
    let losses = 0;
    for (let pauses = 0; ; ) {
      try {
        return await this.#attempt(own);
      } catch (error) {
        // A party that has given out its share of a signature makes no other one.
        if (own.isReleased && own.share !== 'given') throw error;
        if (own.ending !== undefined) throw own.ending.error;
        if (own.attempts >= MAX_ATTEMPTS) {
          own.end({ error: asMpcError(error), state: 'failed' });
          throw error;
        }
        const again = this.#cutOffs.failed(own, asMpcError(error));
        if (again === 'later') await this.#pause(LOSS_PAUSE_MILLIS * 2 ** pauses++, over.signal);
        if (again !== undefined) continue;
        // A party has withdrawn. Another one may take its place.
        if (own.peers.some((peer) => own.canvass.withheld.has(peer))) continue;
        if (own.size > 1 && isRefusal(error)) {
          // Perhaps because of another request. Halves find out which.
          own.most = own.size >> 1;
          continue;
        }
        if (isLoss(error) && !own.lasts) losses += 1;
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
      this.#waits(own);
      await own.condition.until(() => own.isApproved, own.over.signal);
      // The request may have ended, or lost an approval, while this function woke up.
      if (own.over.signal.aborted || !own.isApproved) continue;
      own.isAgain = own.cutOff !== undefined;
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
  async #runTogether(own: OwnRequest): Promise<Outcome | undefined> {
    const queue = this.#queueOf(own);
    own.queue = queue;
    try {
      return await queue.wait(own);
    } finally {
      own.queue = undefined;
    }
  }

  /** Finishes the attempt that was cut off, in a session of its own. Undefined when the request has to be approved again. */
  async #runAgain(own: OwnRequest): Promise<Outcome | undefined> {
    const { signal } = own.over;
    using _lock = await this.#context.locks.of(own.request.facts.key).share(signal);
    using _place = await this.#places.enter(signal);
    signal.throwIfAborted();
    return own.isApproved && own.chosen === own.cutOff ? (await this.#begin([own], 'again'))[0] : undefined;
  }

  #queueOf({ request, mode, lasts }: OwnRequest): Queue {
    // The other requests need not wait until the shares of lasting ones are on the disk.
    const name = `${sessionKindOf(request)} ${mode} ${lasts}`;
    const known = this.#queues.get(name);
    if (known !== undefined) return known;
    // Clients choose key, quorum and receivers, so there is no end of names.
    for (const [other, { isUnused }] of this.#queues) if (isUnused) this.#queues.delete(other);
    const queue: Queue = new RequestQueue((oldest) => this.#serve(queue, oldest.request, mode));
    this.#queues.set(name, queue);
    return queue;
  }

  /** Runs a session for what waits in the queue, as soon as there is room. There may be nothing left by then. */
  async #serve(
    queue: Queue,
    { operation, content, facts, participants }: ValidRequest,
    mode: Mode,
  ): Promise<void> {
    const { locks, pool, signal } = this.#context;
    const kind = operation.presignatures?.(content, participants);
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
    const now = this.#context.clock.millis();
    for (const own of this.#new) {
      if (now - own.madeAt < GATHERING_MILLIS) return true;
      this.#new.delete(own);
    }
    return false;
  }

  /** Whether a request runs or is about to begin: it is approved, or was made just now. */
  get isBusy(): boolean {
    return this.#approved.size > 0 || this.#isGathering;
  }

  /** Runs the request while nothing else runs on its key. Undefined when it has to be approved again. */
  async #runAlone(own: OwnRequest): Promise<Outcome | undefined> {
    const { signal } = own.over;
    const lock = this.#context.locks.of(own.request.facts.key);
    try {
      await lock.free(signal);
      // A peer that was lost in the meantime has to approve again before it can reserve the key.
      if (!own.isApproved) return undefined;
      const { chosen } = own;
      using _lock = await this.#lockExclusively(own, lock);
      using _place = await this.#places.enter(signal);
      signal.throwIfAborted();
      this.#waits(own);
      // An approval may also have been lost while the request waited for the key or for its place.
      return own.chosen === chosen ? (await this.#begin([own], 'exclusive'))[0] : undefined;
    } finally {
      this.#release(own);
    }
  }

  /** Has all participants reserve the key, and waits until nothing runs on the key here. */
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
    for (const peer of own.told) post(peer, 'reserve', { id: own.id, turn: own.turn, on: false });
  }

  /** Runs the next attempt at some requests in one session, together with all other participants. */
  #begin(
    batch: readonly OwnRequest[],
    mode: Mode | 'again',
    presigned?: () => void,
  ): Promise<readonly Outcome[]> {
    const { post, pool } = this.#context;
    const [{ request, peers, caller }] = batch as readonly [OwnRequest];
    const requests = batch.map((own) => own.request);
    const exclusive = mode === 'exclusive';
    const isAgain = mode === 'again';
    const kind =
      mode === 'prepared'
        ? request.operation.presignatures?.(request.content, request.participants)
        : undefined;
    const presignatures = kind ? pool.take(kind, countSignatures(requests)) : [];
    const named = presignatures.map(({ binding }) => binding.sid);
    if (mode === 'prepared' && named.length === 0) for (const own of batch) own.mode = 'shared';
    const attempts = batch.map((own) => {
      own.number += 1;
      own.attempts += 1;
      return { id: own.id, attempt: own.number };
    });
    const parties = [...request.participants.parties];
    const begin = { requests: attempts, parties, exclusive, presignatures: named };
    for (const peer of peers) post(peer, 'begin', isAgain ? { ...begin, again: true } : begin);
    return this.#during(batch, 'running', async (running) => {
      // This lets `begin` leave first. Then all participants prepare the session at the same time, not one after the other.
      await setImmediate();
      return await runOperation(this.#context, requests, {
        number: attempts[0]!.attempt,
        exclusive,
        owners: batch,
        isAgain,
        presignatures,
        signal: running.signal,
        tellCallers: (event) => {
          for (const own of batch) own.caller.emit(event);
        },
        presigned,
        released: () => running.released(),
        done: (i, outcome) => {
          batch[i]!.move('done');
          batch[i]!.caller.ends?.({ state: 'done', outcome, parties });
        },
        backupTarget: caller.backupTarget,
        privateKey: caller.privateKey,
        maker: caller.maker,
      });
    });
  }

  /** Runs `act`, which ends with the requests, and with the loss or failure of a participant. */
  async #during<T>(
    batch: readonly OwnRequest[],
    step: 'reserving' | 'running',
    act: (running: Batch) => Promise<T>,
  ): Promise<T> {
    using running = new Batch(batch, step, this.#context.signal);
    return await act(running);
  }

  /** Waits for half to all of so many milliseconds. Throws the signal's reason. */
  #pause(millis: number, signal: AbortSignal): Promise<void> {
    const longest = Math.min(millis, BUSY_PAUSE_MAX_MILLIS);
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

const keptWaiting = (awaited: readonly PartyName[]): MpcError => {
  const who = awaited.length === 0 ? 'an operation' : awaited.join(', ');
  return new MpcError('TIMEOUT', `${who} did not let go of the key in time`, { culprits: awaited });
};
