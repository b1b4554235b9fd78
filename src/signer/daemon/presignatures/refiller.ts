/**
 * Refills the pools of ready presignatures that this party keeps for its own requests, and helps its peers to
 * refill theirs. There is one pool for each *kind*, which is a combination of key and quorum.
 *
 * All parties of the quorum create a batch of presignatures together, and each stores its part of them. The
 * party that asked for the batch is the *owner*, and only the owner can use these presignatures.
 */

import { anyOf } from '../../../core/abort-signal.js';
import { toHex } from '../../../core/bytes.js';
import { Condition } from '../../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { Presignature } from '../../../mpc/protocol/presign.js';
import type { PrecomputingSetup } from '../../party/key-ring.js';
import type { PresignatureTarget } from '../../party/operation.js';
import { refused } from '../../party/request-fields.js';
import { makePresignatures, signersOf } from '../../party/signing/presign.js';
import { BusyError } from '../busy-error.js';
import type { DaemonContext, FailureListener } from '../context.js';
import { type ControlBody, errorFromPeer, failureForPeer } from '../control-messages.js';
import { MAX_POOL_SIZE, MIN_POOL_SIZE, SHRINK_MILLIS } from './demand.js';
import { HelpedKinds } from './helped-kinds.js';
import { MAX_BATCH_SIZE, MAX_PIPELINE_DEPTH } from './pipeline-depth.js';
import { kindName, MAX_HELD } from './pool.js';

/**
 * Part of the work for a presignature needs no peer, and can be precomputed while the daemon is idle. For
 * each kind, the daemon precomputes that part for at most this many presignatures. The number is small
 * because the work is slow with Paillier encryption.
 */
const MAX_PRECOMPUTED = 8;

/** A pool counts as quiet when no presignature has been requested from it for this long. */
const QUIET_MILLIS = 250;

/**
 * The quiet time that `#isDue` requires when it postpones a small refill. It is longer than the average gap
 * between two requests to a busy pool. So such a gap does not start the refill.
 */
const LONG_QUIET_MILLIS = 5_000;

/**
 * The maximum number of unfinished batches that this party accepts from one peer. At most half of this number
 * run at once, and the others wait.
 */
const MAX_HELPING = 2 * MAX_PIPELINE_DEPTH;

/**
 * The pause before the next refill, if a refill failed because another operation has locked the key at a
 * peer.
 */
const BUSY_MILLIS = 1_000;

/** The pause after a failed refill of a pool. Each further failure doubles it. */
const PAUSE_MILLIS = 5_000;
const LONGEST_PAUSE_MILLIS = 300_000;

/** A pool is wiped if no presignature has been requested from it for this long. */
const UNUSED_MILLIS = 6 * 3_600_000;

type RefillerContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'random')
  | ('record' | 'isUp' | 'post' | 'during' | 'pipelineDepth' | 'backups')
>;

interface RefillerListeners {
  /** Called with the reason why one of this party's pools could not be refilled. */
  readonly unfilled: (error: MpcError) => void;
  readonly failed: FailureListener;
  /** Whether a request of this party is running or about to begin. */
  readonly isBusy: () => boolean;
}

/** A batch of presignatures that is being created, with the controller that aborts it. */
interface PresignatureBatch {
  readonly id: string;
  readonly quorum: readonly PartyName[];
  readonly stop: AbortController;
}

export class PoolRefiller implements Disposable {
  readonly #context: RefillerContext;
  readonly #listeners: RefillerListeners;
  readonly #shutdown = new AbortController();
  /** The batches that are being created for this party. */
  readonly #own = new Set<PresignatureBatch>();
  /**
   * The batches that this party helps to create, by owner. For each owner, only the first
   * {@link MAX_PIPELINE_DEPTH} batches run, and the rest wait.
   */
  readonly #helping = new Map<PartyName, readonly PresignatureBatch[]>();
  readonly #condition = new Condition();
  /** The number of consecutive failed refills of each pool. */
  readonly #failures = new Map<string, number>();
  /** The timers of the pools that pause after a failed refill. */
  readonly #pausing = new Map<string, Disposable>();
  /** The timer that calls {@link refillIfDue} again when a pool may have become quiet. */
  #quietTimer: Disposable | undefined;
  /** The timer that calls {@link refillIfDue} again when a pool may be due to shrink. */
  #shrinkTimer: Disposable | undefined;
  readonly #helped: HelpedKinds;
  /** The pairwise setups that stay loaded for precomputation, by {@link kindName}. */
  readonly #precomputingSetups = new Map<string, PrecomputingSetup>();
  #isPreparing = false;

  constructor(context: RefillerContext, listeners: RefillerListeners) {
    this.#context = context;
    this.#listeners = listeners;
    this.#helped = new HelpedKinds(context.clock);
  }

  /**
   * Starts to refill the pools that are due, the emptiest first. Call this whenever a refill may have become
   * necessary or possible.
   */
  refillIfDue(): void {
    const { settings, pool, pipelineDepth, isUp, self } = this.#context;
    if (this.#shutdown.signal.aborted) return;
    // Call `#dropUseless` before the early return below. While a batch waits for a peer, every call may
    // return early. A pairwise setup that a refresh has erased from the disk would stay in memory all that
    // time.
    this.#dropUseless();
    if (settings.presignatures === undefined) this.#shrink();
    if ([...this.#own].some(({ quorum }) => pipelineDepth.of(quorum) <= this.#own.size)) return;
    // Limit the number of pools, because a peer holds at most `MAX_HELD` presignatures for this party.
    pool.forget(UNUSED_MILLIS, Math.floor(MAX_HELD / Math.max(1, settings.presignatures ?? MIN_POOL_SIZE)));
    const poolsToRefill = pool.kinds.filter(
      (kind) =>
        this.#missing(kind) > 0 &&
        !this.#pausing.has(kindName(kind)) &&
        kind.quorum.every((name) => name === self || isUp(name)),
    );
    const [lowest] = poolsToRefill
      .filter((kind) => this.#isDue(kind) && this.#own.size < pipelineDepth.of(kind.quorum))
      .toSorted((a, b) => pool.level(a) + pool.coming(a) - pool.level(b) - pool.coming(b));
    const known = new Set(pool.kinds.map(kindName));
    for (const name of this.#failures.keys()) if (!known.has(name)) this.#failures.delete(name);
    if (lowest !== undefined) {
      void this.#refill(lowest);
      this.refillIfDue();
    } else if (poolsToRefill.length > 0) this.#checkAgainLater();
    else if (this.#own.size === 0) void this.#workAhead();
  }

  /** Records that a session of this party has started `count` signatures of this kind. */
  used(kind: PresignatureTarget, count: number): void {
    const { pool, pipelineDepth, settings, cluster } = this.#context;
    const maxSize = cluster.multiplication === 'paillier' ? MAX_POOL_SIZE.paillier : MAX_POOL_SIZE.ot;
    if (settings.presignatures === undefined) pool.used(kind, count, maxSize);
    if (pipelineDepth.areFar(kind.quorum)) this.refillIfDue();
  }

  /** Records that a session of this party has found the pool empty. */
  ranDry(kind: PresignatureTarget): void {
    this.#context.pool.setRunDry(kind, true);
    if (this.#awaitsSetup(kind)) this.refillIfDue();
  }

  /**
   * Whether a session needs the first pairwise setup of its quorum. A refill then creates the setup, because
   * a session ends when its callers give up. Impatient callers would throw the work away again and again.
   */
  #awaitsSetup(kind: PresignatureTarget): boolean {
    const { pool, cluster } = this.#context;
    if (cluster.multiplication !== 'ot' || !pool.hasRunDry(kind) || pool.coming(kind) > 0) return false;
    try {
      return !signersOf(kind, this.#context).hasSetup;
    } catch {
      // The key is not usable any more, which the session reports.
      return false;
    }
  }

  /** Returns how many presignatures the pool will still lack after the running refills have finished. */
  #missing(kind: PresignatureTarget): number {
    const { pool, settings } = this.#context;
    return pool.size(kind, settings.presignatures) - pool.level(kind) - pool.coming(kind);
  }

  #shrink(): void {
    const { pool, post, self, clock } = this.#context;
    pool.shrink((quorum, presignatures) => {
      for (const peer of quorum) if (peer !== self) post(peer, 'discard', { presignatures });
    });
    if (!pool.hasGrown) return;
    this.#shrinkTimer ??= clock.after(SHRINK_MILLIS, () => {
      this.#shrinkTimer = undefined;
      this.refillIfDue();
    });
  }

  /**
   * Whether a pool should be refilled now. Refilling takes CPU time away from signing. So normally no
   * operation may be running, and the pool must be quiet or more than three quarters empty. A refill can
   * start earlier in three cases:
   *
   * - A request waits for the pairwise setup (`#awaitsSetup`).
   * - A request has found the pool empty (`hasRunDry`), and the pool has room for a full batch. Signing is
   *   then waiting for presignatures anyway.
   * - The network delay is high (`areFar`), and the pool is at least half empty. A refill then takes long,
   *   but leaves the CPU mostly idle.
   */
  #isDue(kind: PresignatureTarget): boolean {
    const { pool, pipelineDepth, settings, running, cluster } = this.#context;
    const size = pool.size(kind, settings.presignatures);
    const level = pool.level(kind);
    const missing = this.#missing(kind);
    const isSmall = missing < Math.min(MAX_BATCH_SIZE, size / 2);
    if (this.#awaitsSetup(kind) || (pool.hasRunDry(kind) && missing >= MAX_BATCH_SIZE)) return true;
    if (
      pipelineDepth.areFar(kind.quorum) &&
      2 * level <= size &&
      !isSmall &&
      (size >= MAX_BATCH_SIZE || !pool.hasRunDry(kind))
    )
      return true;
    if (!running.isIdle || this.#listeners.isBusy()) return false;
    // Postpone a small refill of a pool that has grown under load. More requests will probably come soon, and
    // then one larger batch can be made. With oblivious transfer (`ot`), a large batch costs much less per
    // presignature.
    const hasGrown = settings.presignatures === undefined && size > MIN_POOL_SIZE;
    const canWait = isSmall && hasGrown && cluster.multiplication === 'ot';
    return pool.quietFor(kind) >= (canWait ? LONG_QUIET_MILLIS : QUIET_MILLIS) || 4 * level < size;
  }

  #checkAgainLater(): void {
    this.#quietTimer ??= this.#context.clock.after(QUIET_MILLIS, () => {
      this.#quietTimer = undefined;
      this.refillIfDue();
    });
  }

  /**
   * Waits until this party holds its parts of the presignatures `names`, which `peer` owns. Gives up when the
   * batches that are in progress for `peer` at the time of the call have all ended.
   */
  async waitUntilHeld(peer: PartyName, names: readonly Uint8Array[]): Promise<void> {
    const batches = this.#helpingFor(peer);
    const isOver = (): boolean =>
      this.#context.pool.holds(peer, names) || !this.#helpingFor(peer).some((each) => batches.includes(each));
    await this.#condition.until(isOver, this.#shutdown.signal).catch(() => {});
  }

  /**
   * Wipes this party's parts of presignatures that `owner` has discarded. Waits first if they are still being
   * created.
   */
  async discard(owner: PartyName, names: readonly Uint8Array[]): Promise<void> {
    await this.waitUntilHeld(owner, names);
    this.#context.pool.dropHeld(owner, names);
  }

  #helpingFor(peer: PartyName): readonly PresignatureBatch[] {
    return this.#helping.get(peer) ?? [];
  }

  /**
   * Aborts the batch `id`, because the peer `from` has reported a failure. Either the peer cannot take part
   * in this party's batch, or it has abandoned its own batch.
   */
  failed(from: PartyName, id: string, report: ControlBody<'failed'>): void {
    for (const batch of [...this.#own, ...this.#helpingFor(from)])
      if (batch.id === id) batch.stop.abort(errorFromPeer(from, report));
  }

  /**
   * Aborts all batches that involve `peer`, because that peer has restarted or is unreachable. Otherwise a
   * batch whose session has not begun yet would wait for the peer until it times out.
   */
  lost(peer: PartyName, error: MpcError): void {
    for (const batch of [...this.#own, ...[...this.#helping.values()].flat()])
      if (batch.quorum.includes(peer)) batch.stop.abort(error);
  }

  /** Takes part in creating presignatures that `from` will own, and stores this party's parts of them. */
  async help(from: PartyName, { id, key: keyId, quorum, count }: ControlBody<'presign'>): Promise<void> {
    const { pool, post } = this.#context;
    const batch = { id: toHex(id), quorum, stop: new AbortController() };
    try {
      const before = this.#helpingFor(from);
      if (before.filter(({ stop }) => !stop.signal.aborted).length >= MAX_HELPING)
        throw new MpcError('DISAGREEMENT', 'too many presignatures at a time');
      if (before.some((other) => other.id === batch.id))
        throw new MpcError('DISAGREEMENT', 'these presignatures are being made already');
      this.#helping.set(from, [...before, batch]);
      try {
        await this.#condition.until(
          () => this.#helpingFor(from).indexOf(batch) < MAX_PIPELINE_DEPTH,
          batch.stop.signal,
        );
        const kind = { keyId, quorum };
        pool.hold(from, await this.#presign(from, kind, batch, count));
        this.#helped.add(kind);
      } finally {
        this.#helping.set(
          from,
          this.#helpingFor(from).filter((each) => each !== batch),
        );
        this.#condition.changed();
      }
    } catch (cause) {
      post(from, 'failed', { id, attempt: 0, ...failureForPeer(cause) });
      this.#listeners.failed(from, asMpcError(cause));
    }
  }

  /** Aborts all running batches, both for this party and for its peers. */
  [Symbol.dispose](): void {
    for (const timer of [...this.#pausing.values(), this.#quietTimer, this.#shrinkTimer])
      timer?.[Symbol.dispose]();
    for (const ahead of this.#precomputingSetups.values()) ahead[Symbol.dispose]();
    this.#precomputingSetups.clear();
    this.#shutdown.abort(new MpcError('INTERRUPTED', 'this daemon is stopping'));
  }

  async #refill(kind: PresignatureTarget): Promise<void> {
    const { pool, pipelineDepth, post, self, random, clock } = this.#context;
    const id = random(32);
    const { keyId: key, quorum } = kind;
    const batch = { id: toHex(id), quorum, stop: new AbortController() };
    // Do not make a session wait for a whole batch on top of the setup.
    const count = this.#awaitsSetup(kind) ? 1 : Math.min(MAX_BATCH_SIZE, this.#missing(kind));
    this.#own.add(batch);
    pool.setRunDry(kind, false);
    const peers = quorum.filter((name) => name !== self);
    try {
      using _coming = pool.expect(kind, count);
      using _turn = await pool.turnOf(kind, pipelineDepth.of(quorum)).enter(this.#shutdown.signal);
      let began = 0;
      const begin = (): void => {
        began = clock.millis();
        for (const peer of peers) post(peer, 'presign', { id, key, quorum: [...quorum], count });
      };
      pool.add(kind, await this.#presign(self, kind, batch, count, begin));
      pipelineDepth.took(count, clock.millis() - began);
      this.#failures.delete(kindName(kind));
    } catch (error) {
      for (const peer of peers) post(peer, 'failed', { id, attempt: 0, ...failureForPeer(error) });
      if (!this.#shutdown.signal.aborted) this.#pause(kind, asMpcError(error));
    } finally {
      this.#own.delete(batch);
    }
    this.refillIfDue();
  }

  #pause(kind: PresignatureTarget, error: MpcError): void {
    const name = kindName(kind);
    // Parallel batches fail together, so count only the first failure.
    if (this.#pausing.has(name)) return;
    const isBusy = error instanceof BusyError;
    const failures = this.#failures.get(name) ?? 0;
    if (!isBusy) this.#failures.set(name, failures + 1);
    const millis = isBusy ? BUSY_MILLIS : Math.min(PAUSE_MILLIS * 2 ** failures, LONGEST_PAUSE_MILLIS);
    const goOn = (): void => {
      this.#pausing.delete(name);
      this.refillIfDue();
    };
    this.#pausing.set(name, this.#context.clock.after(millis, goOn));
    if (!isBusy) this.#listeners.unfilled(error);
  }

  /**
   * Creates presignatures for `owner`, together with the rest of the quorum. Only the owner passes `begin`, a
   * callback that asks the peers to start. `begin` is called once this party has a shared lock on the key.
   */
  async #presign(
    owner: PartyName,
    kind: PresignatureTarget,
    batch: PresignatureBatch,
    count: number,
    begin?: () => void,
  ): Promise<readonly Presignature[]> {
    const { during, locks, keys, record, running, self, clock } = this.#context;
    const signers = signersOf(kind, this.#context);
    for (const name of [owner, self])
      if (!signers.parties.includes(name)) throw refused(`${name} is not in the quorum`);
    const { keyId, quorum } = kind;
    const key = printId(keyId);
    const { id, stop } = batch;
    using ending = anyOf(this.#shutdown.signal, stop.signal);
    const { signal } = ending;
    using _lock = begin ? await locks.of(key).share(signal) : locks.of(key).join();
    begin?.();
    using entry = running.enter({ id, operation: 'presign', key });
    return await during(signers, signal, async (session) => {
      const { progress } = entry;
      const context = {
        keys,
        session: { progress, ...session },
        name: `presign ${id}`,
        shared: true,
        emit: () => {},
        clock,
        backups: this.#context.backups,
      };
      const { presignatures, epoch } = await makePresignatures(context, kind, count);
      try {
        record({ event: 'presigned', key, epoch, quorum: [...quorum], count, by: owner });
        return presignatures;
      } catch (error) {
        for (const presignature of presignatures) presignature[Symbol.dispose]();
        throw error;
      }
    });
  }

  // The methods below use idle time to precompute the part of a presignature that needs no peer.

  /**
   * Wipes the precomputed values of a kind if its pairwise setup has been erased, or if no party needs that
   * kind any more.
   */
  #dropUseless(): void {
    const kinds = this.#kinds();
    for (const [name, ahead] of this.#precomputingSetups) {
      if (ahead.isOfUse() && kinds.has(name)) continue;
      this.#precomputingSetups.delete(name);
      ahead[Symbol.dispose]();
    }
  }

  /** Returns the kinds that this party or its peers need, by name. */
  #kinds(): ReadonlyMap<string, PresignatureTarget> {
    const helped = this.#helped.ofLast(UNUSED_MILLIS);
    return new Map([...this.#context.pool.kinds, ...helped].map((kind) => [kindName(kind), kind]));
  }

  /** Precomputes values for all needed kinds, but only if no operation is running. */
  async #workAhead(): Promise<void> {
    if (this.#isPreparing || !this.#context.running.isIdle) return;
    this.#isPreparing = true;
    try {
      // Errors are not reported here. The same cause also makes the next refill fail, and that failure is
      // reported.
      for (const kind of this.#kinds().values())
        await this.#prepare(kind).catch(() => this.#helped.delete(kind));
    } finally {
      this.#isPreparing = false;
    }
  }

  async #prepare(kind: PresignatureTarget): Promise<void> {
    const { during, keys, pool, settings } = this.#context;
    const { signal } = this.#shutdown;
    await during(signersOf(kind, this.#context), signal, async (session) => {
      signal.throwIfAborted();
      const name = kindName(kind);
      const ahead =
        this.#precomputingSetups.get(name) ?? keys.loadForPrecomputation(session, kind.keyId, kind.quorum);
      if (ahead === undefined) return;
      this.#precomputingSetups.set(name, ahead);
      await ahead.prepare(session, Math.min(pool.size(kind, settings.presignatures), MAX_PRECOMPUTED));
    });
  }
}
