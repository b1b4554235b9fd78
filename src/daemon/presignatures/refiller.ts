/** Refills the pool with presignatures for the requests of this party, and helps its peers to refill theirs. */

import { anyOf } from '../../core/abort-signal.js';
import { toHex } from '../../core/bytes.js';
import { Condition } from '../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import type { WorkAhead } from '../../party/key-ring.js';
import { refused } from '../../party/operations/fields.js';
import type { PresignatureKind } from '../../party/operations/operation.js';
import { makePresignatures, signersOf } from '../../party/operations/presign.js';
import { printId } from '../../protocol/key-share.js';
import type { Presignature } from '../../protocol/presign.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, failureAt, failureToTell } from '../control-messages.js';
import { BusyError } from '../requests/key-lock.js';
import type { FailureListener } from '../requests/participant.js';
import { LEAST_SIZE, MOST_SIZE, SHRINK_MILLIS } from './demand.js';
import { HelpedKinds } from './helped-kinds.js';
import { BATCH, MAX_PIPELINE_DEPTH } from './pipeline-depth.js';
import { kindName, MAX_HELD } from './pool.js';

/** For how many presignatures work is done ahead: Paillier takes long. */
const AHEAD = 8;

/** A kind is quiet when nobody has asked for a signature for so long. */
const QUIET_MILLIS = 250;

/** The same for a refill that is worth postponing. Longer than the average gap between requests that make a pool grow. */
const LONG_QUIET_MILLIS = 5_000;

/** Batches that a peer may ask for at a time: half of them wait while this party finishes the others. */
const MAX_HELPING = 2 * MAX_PIPELINE_DEPTH;

/** Pause when another operation has the key alone at a peer. */
const BUSY_MILLIS = 1_000;

/** Pause after a failure to make presignatures of a kind. Each further failure doubles it. */
const PAUSE_MILLIS = 5_000;
const LONGEST_PAUSE_MILLIS = 300_000;

/** Presignatures of a kind that nobody has asked for during this time are given up. */
const UNUSED_MILLIS = 6 * 3_600_000;

type RefillerContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'random')
  | ('record' | 'isUp' | 'post' | 'during' | 'pipelineDepth')
>;

interface RefillerListeners {
  /** Told why this party's pool could not be refilled. */
  readonly unfilled: (error: MpcError) => void;
  readonly failed: FailureListener;
  /** Whether a request of this party runs or is about to begin. */
  readonly isBusy: () => boolean;
}

/** A batch in the making, and what ends it. */
interface Batch {
  readonly id: string;
  readonly quorum: readonly PartyName[];
  readonly stop: AbortController;
}

export class PoolRefiller implements Disposable {
  readonly #context: RefillerContext;
  readonly #listeners: RefillerListeners;
  readonly #over = new AbortController();
  /** The batches for this party, and those for each peer, of which the first {@link MAX_PIPELINE_DEPTH} are being made. */
  readonly #own = new Set<Batch>();
  readonly #helping = new Map<PartyName, readonly Batch[]>();
  readonly #condition = new Condition();
  /** How often in a row each kind could not be made, and which kinds wait for their timer. */
  readonly #failures = new Map<string, number>();
  readonly #pausing = new Map<string, Disposable>();
  /** Looks again when it may have become quiet. */
  #later: Disposable | undefined;
  /** Looks again when a pool may shrink. */
  #shrinking: Disposable | undefined;
  readonly #helped: HelpedKinds;
  /** Set-ups kept loaded for work ahead, by the kind that they serve. */
  readonly #ahead = new Map<string, WorkAhead>();
  #isPreparing = false;

  constructor(context: RefillerContext, listeners: RefillerListeners) {
    this.#context = context;
    this.#listeners = listeners;
    this.#helped = new HelpedKinds(context.clock);
  }

  /** Refills the lowest level that can be refilled now. Called whenever there may be something to do. */
  look(): void {
    const { settings, pool, pipelineDepth, isUp, self } = this.#context;
    if (this.#over.signal.aborted) return;
    // First, since refilling may wait for peers: what a refresh has erased must not stay in memory.
    this.#dropUseless();
    if (settings.presignatures === undefined) this.#shrink();
    if ([...this.#own].some(({ quorum }) => pipelineDepth.of(quorum) <= this.#own.size)) return;
    // Peers hold no more than that.
    pool.forget(UNUSED_MILLIS, Math.floor(MAX_HELD / Math.max(1, settings.presignatures ?? LEAST_SIZE)));
    const wanting = pool.kinds.filter(
      (kind) =>
        this.#missing(kind) > 0 &&
        !this.#pausing.has(kindName(kind)) &&
        kind.quorum.every((name) => name === self || isUp(name)),
    );
    const [lowest] = wanting
      .filter((kind) => this.#isDue(kind) && this.#own.size < pipelineDepth.of(kind.quorum))
      .toSorted((a, b) => pool.level(a) + pool.coming(a) - pool.level(b) - pool.coming(b));
    const known = new Set(pool.kinds.map(kindName));
    for (const name of this.#failures.keys()) if (!known.has(name)) this.#failures.delete(name);
    if (lowest !== undefined) {
      void this.#refill(lowest);
      this.look();
    } else if (wanting.length > 0) this.#lookLater();
    else if (this.#own.size === 0) void this.#workAhead();
  }

  /** A session of this party has begun so many signatures of the kind. */
  used(kind: PresignatureKind, count: number): void {
    const { pool, pipelineDepth, settings, cluster } = this.#context;
    const most = cluster.multiplication === 'paillier' ? MOST_SIZE.paillier : MOST_SIZE.ot;
    if (settings.presignatures === undefined) pool.used(kind, count, most);
    if (pipelineDepth.areFar(kind.quorum)) this.look();
  }

  /** How many presignatures of the kind are wanted, and neither ready nor being made. */
  #missing(kind: PresignatureKind): number {
    const { pool, settings } = this.#context;
    return pool.size(kind, settings.presignatures) - pool.level(kind) - pool.coming(kind);
  }

  #shrink(): void {
    const { pool, post, self, clock } = this.#context;
    pool.shrink((quorum, presignatures) => {
      for (const peer of quorum) if (peer !== self) post(peer, 'discard', { presignatures });
    });
    if (!pool.hasGrown) return;
    this.#shrinking ??= clock.after(SHRINK_MILLIS, () => {
      this.#shrinking = undefined;
      this.look();
    });
  }

  /**
   * Refilling takes the processors from signing. So a pool waits until nothing runs, and until it is quiet or three quarters are
   * used up. But if requests have had to wait for presignatures, making them is what holds the service back: a whole batch is made
   * at once, while these requests are signed. Where the pool has no room for that, sessions make their own. Between distant parties
   * the processors mostly wait, and a refill takes long: it begins when half of the pool is used up.
   */
  #isDue(kind: PresignatureKind): boolean {
    const { pool, pipelineDepth, settings, running, cluster } = this.#context;
    const [size, level, missing] = [
      pool.size(kind, settings.presignatures),
      pool.level(kind),
      this.#missing(kind),
    ];
    const isSmall = missing < Math.min(BATCH, size / 2);
    if (pool.hasRunDry(kind) && missing >= BATCH) return true;
    if (
      pipelineDepth.areFar(kind.quorum) &&
      2 * level <= size &&
      !isSmall &&
      (size >= BATCH || !pool.hasRunDry(kind))
    )
      return true;
    if (!running.isIdle || this.#listeners.isBusy()) return false;
    // With `ot`, a batch of one costs as much as several presignatures of a large batch. A pool that has grown expects more requests.
    const hasGrown = settings.presignatures === undefined && size > LEAST_SIZE;
    const canWait = isSmall && hasGrown && cluster.multiplication === 'ot';
    return pool.quietFor(kind) >= (canWait ? LONG_QUIET_MILLIS : QUIET_MILLIS) || 4 * level < size;
  }

  #lookLater(): void {
    this.#later ??= this.#context.clock.after(QUIET_MILLIS, () => {
      this.#later = undefined;
      this.look();
    });
  }

  /** Resolves when this party holds these presignatures of `peer`, or when all that is being made for `peer` now is over. */
  async made(peer: PartyName, names: readonly Uint8Array[]): Promise<void> {
    const batches = this.#helpingFor(peer);
    const isOver = (): boolean =>
      this.#context.pool.holds(peer, names) || !this.#helpingFor(peer).some((each) => batches.includes(each));
    await this.#condition.until(isOver, this.#over.signal).catch(() => {});
  }

  /** `owner` will never name these presignatures. */
  async discard(owner: PartyName, names: readonly Uint8Array[]): Promise<void> {
    await this.made(owner, names);
    this.#context.pool.dropHeld(owner, names);
  }

  #helpingFor(peer: PartyName): readonly Batch[] {
    return this.#helping.get(peer) ?? [];
  }

  /** A peer cannot take part in the batch `id`, or has given up its own. */
  failed(from: PartyName, id: string, told: ControlBody<'failed'>): void {
    for (const batch of [...this.#own, ...this.#helpingFor(from)])
      if (batch.id === id) batch.stop.abort(failureAt(from, told));
  }

  /** Ends what is made with `peer`, which has forgotten it. A session that has not begun would wait for its time-out. */
  lost(peer: PartyName, error: MpcError): void {
    for (const batch of [...this.#own, ...[...this.#helping.values()].flat()])
      if (batch.quorum.includes(peer)) batch.stop.abort(error);
  }

  /** Makes presignatures for `from` to use, and holds this party's parts of them. */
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
      post(from, 'failed', { id, attempt: 0, ...failureToTell(cause) });
      this.#listeners.failed(from, asMpcError(cause));
    }
  }

  /** Ends what is being made, here and for others. */
  [Symbol.dispose](): void {
    for (const timer of [...this.#pausing.values(), this.#later, this.#shrinking]) timer?.[Symbol.dispose]();
    for (const ahead of this.#ahead.values()) ahead[Symbol.dispose]();
    this.#ahead.clear();
    this.#over.abort(new MpcError('INTERRUPTED', 'this daemon is stopping'));
  }

  async #refill(kind: PresignatureKind): Promise<void> {
    const { pool, pipelineDepth, post, self, random, clock } = this.#context;
    const id = random(32);
    const { keyId: key, quorum } = kind;
    const batch = { id: toHex(id), quorum, stop: new AbortController() };
    const count = Math.min(BATCH, this.#missing(kind));
    this.#own.add(batch);
    pool.setRunDry(kind, false);
    const peers = quorum.filter((name) => name !== self);
    try {
      using _coming = pool.expect(kind, count);
      using _turn = await pool.turnOf(kind, pipelineDepth.of(quorum)).enter(this.#over.signal);
      let began = 0;
      const begin = (): void => {
        began = clock.millis();
        for (const peer of peers) post(peer, 'presign', { id, key, quorum: [...quorum], count });
      };
      pool.add(kind, await this.#presign(self, kind, batch, count, begin));
      pipelineDepth.took(count, clock.millis() - began);
      this.#failures.delete(kindName(kind));
    } catch (error) {
      for (const peer of peers) post(peer, 'failed', { id, attempt: 0, ...failureToTell(error) });
      if (!this.#over.signal.aborted) this.#pause(kind, asMpcError(error));
    } finally {
      this.#own.delete(batch);
    }
    this.look();
  }

  #pause(kind: PresignatureKind, error: MpcError): void {
    const name = kindName(kind);
    // Batches side by side fail together.
    if (this.#pausing.has(name)) return;
    const isBusy = error instanceof BusyError;
    const failures = this.#failures.get(name) ?? 0;
    if (!isBusy) this.#failures.set(name, failures + 1);
    const millis = isBusy ? BUSY_MILLIS : Math.min(PAUSE_MILLIS * 2 ** failures, LONGEST_PAUSE_MILLIS);
    const goOn = (): void => {
      this.#pausing.delete(name);
      this.look();
    };
    this.#pausing.set(name, this.#context.clock.after(millis, goOn));
    if (!isBusy) this.#listeners.unfilled(error);
  }

  /**
   * Presignatures of `owner`, made with the rest of the quorum. At the owner, `begin` has the others begin as soon as the
   * key can be shared.
   */
  async #presign(
    owner: PartyName,
    kind: PresignatureKind,
    batch: Batch,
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
    using ending = anyOf(this.#over.signal, stop.signal);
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

  // Work ahead: what the next multiplications need and what depends on no peer.

  /** Wipes what was made ahead for set-ups that are erased, and for kinds that nobody wants. */
  #dropUseless(): void {
    const kinds = this.#kinds();
    for (const [name, ahead] of this.#ahead) {
      if (ahead.isOfUse() && kinds.has(name)) continue;
      this.#ahead.delete(name);
      ahead[Symbol.dispose]();
    }
  }

  /** The kinds that this party or its peers want, by name. */
  #kinds(): ReadonlyMap<string, PresignatureKind> {
    const helped = this.#helped.ofLast(UNUSED_MILLIS);
    return new Map([...this.#context.pool.kinds, ...helped].map((kind) => [kindName(kind), kind]));
  }

  /** If nothing else runs. */
  async #workAhead(): Promise<void> {
    if (this.#isPreparing || !this.#context.running.isIdle) return;
    this.#isPreparing = true;
    try {
      // What fails here also makes refilling fail, which is reported.
      for (const kind of this.#kinds().values())
        await this.#prepare(kind).catch(() => this.#helped.delete(kind));
    } finally {
      this.#isPreparing = false;
    }
  }

  async #prepare(kind: PresignatureKind): Promise<void> {
    const { during, keys, pool, settings } = this.#context;
    const { signal } = this.#over;
    await during(signersOf(kind, this.#context), signal, async (session) => {
      signal.throwIfAborted();
      const name = kindName(kind);
      const ahead = this.#ahead.get(name) ?? keys.ahead(session, kind.keyId, kind.quorum);
      if (ahead === undefined) return;
      this.#ahead.set(name, ahead);
      await ahead.prepare(session, Math.min(pool.size(kind, settings.presignatures), AHEAD));
    });
  }
}
