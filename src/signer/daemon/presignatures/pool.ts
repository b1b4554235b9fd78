/**
 * The pools of precomputed presignatures, which exist in memory only (docs/security/protocol.md §8). There is
 * one pool for each *kind*, which is a combination of key and quorum. A *refill* creates new presignatures
 * for a pool. A *session* is one run of a protocol among the parties of a quorum.
 *
 * Each presignature has an owner: the party that asked for its creation. Only the owner can choose the
 * presignature for a signature, so two parties cannot choose the same one at the same time. The other members
 * of the quorum *hold* their parts of the presignature on behalf of the owner.
 *
 * This folder stores and replenishes presignatures.
 */
import { equalBytes } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { Condition, Semaphore } from '../../../core/condition.js';
import { invariant, type PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { Presignature } from '../../../mpc/protocol/presign.js';
import type { PresignatureTarget } from '../../party/operation.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { MAX_EXTRA_PRESIGNATURES, MIN_POOL_SIZE, PoolDemand } from './demand.js';

/**
 * The maximum number of presignatures that this party holds for one peer. Above this limit, the oldest are
 * wiped. The peer is not told, and finds out only when it tries to use a wiped presignature.
 */
export const MAX_HELD = 2048;

/** How many presignatures are ready for one key and quorum, and how many there should be. */
export interface PoolLevel {
  readonly key: string;
  readonly quorum: readonly PartyName[];
  readonly ready: number;
  readonly wanted: number;
}

export const kindName = ({ keyId, quorum }: PresignatureTarget): string =>
  `${printId(keyId)} ${quorum.join(',')}`;

interface OwnPool {
  readonly kind: PresignatureTarget;
  presignatures: Presignature[];
  /** When a presignature of this kind was last requested, in the time of {@link Clock.millis}. */
  wantedAt: number;
  /** Whether a session has found this pool empty since the last refill began. */
  hasRunDry: boolean;
  readonly demand: PoolDemand;
}

export class PresignaturePool implements Disposable {
  readonly #clock: Clock;
  /** This party's own pools, by {@link kindName}, least recently requested first. */
  readonly #ownPools = new Map<string, OwnPool>();
  readonly #turns = new Map<string, Semaphore>();
  /** The number of presignatures that running refills are creating, by {@link kindName}. */
  readonly #inCreation = new Map<string, number>();
  readonly #condition = new Condition();
  /** This party's parts of the presignatures that peers own, by owner and presignature name, oldest first. */
  readonly #held = new Map<PartyName, Map<string, Presignature>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records that presignatures of this kind are needed, and creates their pool if necessary. */
  want(kind: PresignatureTarget): void {
    const name = kindName(kind);
    const ready = this.#ownPools.get(name) ?? {
      kind,
      presignatures: [],
      wantedAt: 0,
      hasRunDry: false,
      demand: new PoolDemand(),
    };
    this.#ownPools.delete(name);
    this.#ownPools.set(name, ready);
    ready.wantedAt = this.#clock.millis();
  }

  /**
   * Records that `count` signatures of this kind have started. This demand may enlarge the pool, up to the
   * size `limit`. The total size of all pools is limited too.
   */
  used(kind: PresignatureTarget, count: number, limit: number): void {
    const demand = this.#ownPools.get(kindName(kind))?.demand;
    if (demand === undefined) return;
    let all = 0;
    for (const ready of this.#ownPools.values()) all += ready.demand.size;
    const spareCapacity =
      Math.min(MIN_POOL_SIZE * this.#ownPools.size + MAX_EXTRA_PRESIGNATURES, MAX_HELD) - all;
    demand.add(count, this.#clock.millis(), Math.min(limit, demand.size + spareCapacity));
  }

  /**
   * Returns the target size of a pool. `setting` is the fixed size, if one is configured. Otherwise the size
   * depends on the demand.
   */
  size(kind: PresignatureTarget, setting: number | undefined): number {
    return setting ?? this.#ownPools.get(kindName(kind))?.demand.size ?? MIN_POOL_SIZE;
  }

  /** Whether any pool has grown beyond its minimum size. */
  get hasGrown(): boolean {
    for (const { demand } of this.#ownPools.values()) if (demand.size > MIN_POOL_SIZE) return true;
    return false;
  }

  /**
   * Shrinks the pools to match the demand. If a pool then has too many presignatures, wipes the oldest.
   * `onDiscarded` is called with the names of the wiped presignatures, so that the peers can be notified.
   */
  shrink(onDiscarded: (quorum: readonly PartyName[], names: Uint8Array[]) => void): void {
    const now = this.#clock.millis();
    for (const { kind, presignatures, demand } of this.#ownPools.values()) {
      demand.shrink(now);
      if (presignatures.length <= demand.size) continue;
      const surplus = presignatures.splice(0, presignatures.length - demand.size);
      for (const presignature of surplus) presignature[Symbol.dispose]();
      onDiscarded(
        kind.quorum,
        surplus.map(({ binding }) => binding.sid),
      );
    }
  }

  /**
   * Records that a refill is creating `count` presignatures of this kind. Dispose the result when the refill
   * ends.
   */
  expect(kind: PresignatureTarget, count: number): Disposable {
    const name = kindName(kind);
    const change = (by: number): void => {
      const sum = (this.#inCreation.get(name) ?? 0) + by;
      if (sum === 0) this.#inCreation.delete(name);
      else this.#inCreation.set(name, sum);
      this.#condition.changed();
    };
    change(count);
    return { [Symbol.dispose]: () => change(-count) };
  }

  /** Returns the number of presignatures of this kind that running refills are creating. */
  coming(kind: PresignatureTarget): number {
    return this.#inCreation.get(kindName(kind)) ?? 0;
  }

  /**
   * Waits for running refills to fill an empty pool. Resolves when the pool has a presignature, or when the
   * refills are creating fewer than `count` presignatures. If `signal` is aborted, rejects with its reason.
   */
  refilled(kind: PresignatureTarget, count: number, signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.level(kind) > 0 || this.coming(kind) < count, signal);
  }

  /**
   * Returns a semaphore that lets at most `maxSessions` sessions create presignatures of this kind at a time.
   * One session can then serve all signing requests that have queued up, which halves the cost of each
   * presignature.
   *
   * Enter the semaphore immediately, because a later call of this method may discard an unused semaphore.
   */
  turnOf(kind: PresignatureTarget, maxSessions = 1): Semaphore {
    const name = kindName(kind);
    const known = this.#turns.get(name);
    known?.resize(maxSessions);
    if (known !== undefined) return known;
    // Discard unused semaphores. Otherwise the map could grow without limit, because clients can ask for any
    // combination of key and quorum.
    for (const [other, { isUnused }] of this.#turns) if (isUnused) this.#turns.delete(other);
    const turn = new Semaphore(maxSessions);
    this.#turns.set(name, turn);
    return turn;
  }

  /** Whether a session has found this pool empty since its last refill began. */
  hasRunDry(kind: PresignatureTarget): boolean {
    return this.#ownPools.get(kindName(kind))?.hasRunDry === true;
  }

  setRunDry(kind: PresignatureTarget, hasRunDry: boolean): void {
    const ready = this.#ownPools.get(kindName(kind));
    if (ready !== undefined) ready.hasRunDry = hasRunDry;
  }

  /** Returns the number of milliseconds since a presignature of this kind was last requested. */
  quietFor(kind: PresignatureTarget): number {
    return this.#clock.millis() - (this.#ownPools.get(kindName(kind))?.wantedAt ?? 0);
  }

  /**
   * Wipes the pools from which no presignature has been requested for `millis` milliseconds. If more than
   * `limit` pools remain, also wipes the least recently requested ones.
   */
  forget(millis: number, limit: number): void {
    for (const [name, { presignatures, wantedAt }] of this.#ownPools) {
      if (this.#ownPools.size <= limit && this.#clock.millis() - wantedAt < millis) break;
      for (const presignature of presignatures) presignature[Symbol.dispose]();
      this.#ownPools.delete(name);
    }
  }

  get kinds(): readonly PresignatureTarget[] {
    return [...this.#ownPools.values()].map(({ kind }) => kind);
  }

  /** Returns the number of presignatures of this kind that are ready. */
  level(kind: PresignatureTarget): number {
    return this.#ownPools.get(kindName(kind))?.presignatures.length ?? 0;
  }

  /** Returns the level of every pool. `setting` is the fixed pool size, if one is configured. */
  levels(setting?: number): readonly PoolLevel[] {
    return this.kinds.map((kind) => ({
      key: printId(kind.keyId),
      quorum: kind.quorum,
      ready: this.level(kind),
      wanted: this.size(kind, setting),
    }));
  }

  heldFor(owner: PartyName): number {
    return this.#held.get(owner)?.size ?? 0;
  }

  /**
   * Adds presignatures that this party owns to the pool for `kind`. This object becomes responsible for
   * disposing them. If that pool has been removed in the meantime, wipes the presignatures.
   */
  add(kind: PresignatureTarget, presignatures: readonly Presignature[]): void {
    const ready = this.#ownPools.get(kindName(kind));
    if (ready === undefined) for (const presignature of presignatures) presignature[Symbol.dispose]();
    else ready.presignatures.push(...presignatures);
  }

  /**
   * Removes and returns `count` presignatures of this kind, oldest first. All of them belong to the same
   * sharing of the key. Returns an empty list if there are not enough. The caller must dispose them.
   */
  take(kind: PresignatureTarget, count: number): readonly Presignature[] {
    const ready = this.#ownPools.get(kindName(kind));
    const all = ready?.presignatures ?? [];
    const bySharing = new Map<string, Presignature[]>();
    for (const presignature of all) {
      const shid = printId(presignature.binding.shid);
      const taken = bySharing.get(shid) ?? [];
      bySharing.set(shid, taken);
      if (taken.push(presignature) < count) continue;
      ready!.presignatures = all.filter((each) => !taken.includes(each));
      return taken;
    }
    return [];
  }

  /**
   * Stores this party's parts of presignatures that `owner` owns. The pool becomes responsible for disposing
   * them.
   */
  hold(owner: PartyName, presignatures: readonly Presignature[]): void {
    const held = this.#held.get(owner) ?? new Map<string, Presignature>();
    this.#held.set(owner, held);
    for (const presignature of presignatures) {
      const name = printId(presignature.binding.sid);
      invariant(!held.has(name), 'a presignature is held twice');
      held.set(name, presignature);
    }
    for (const [name, presignature] of held) {
      if (held.size <= MAX_HELD) break;
      held.delete(name);
      presignature[Symbol.dispose]();
    }
  }

  /** Whether this party has its parts of all these presignatures of `owner`. */
  holds(owner: PartyName, names: readonly Uint8Array[]): boolean {
    const held = this.#held.get(owner);
    return names.every((name) => held?.has(printId(name)));
  }

  /**
   * Removes and returns this party's part of the presignature `name` of `owner`. The caller must dispose it.
   */
  takeHeld(owner: PartyName, name: Uint8Array): Presignature | undefined {
    const held = this.#held.get(owner);
    const presignature = held?.get(printId(name));
    held?.delete(printId(name));
    return presignature;
  }

  /** Wipes this party's parts of these presignatures of `owner`. */
  dropHeld(owner: PartyName, names: readonly Uint8Array[]): void {
    for (const name of names) this.takeHeld(owner, name)?.[Symbol.dispose]();
  }

  /**
   * Wipes all presignatures whose quorum includes `peer`. Called when that peer has lost its parts of them.
   */
  dropPeer(peer: PartyName): void {
    this.#drop(({ binding }) => binding.quorum.includes(peer));
  }

  /** Wipes the presignatures of a key, except those that belong to the sharings whose ids are in `kept`. */
  keep(keyId: Uint8Array, kept: readonly Uint8Array[]): void {
    this.#drop(
      ({ binding }) =>
        equalBytes(binding.keyId, keyId) && !kept.some((shid) => equalBytes(shid, binding.shid)),
    );
  }

  /**
   * Wipes the presignatures that a change of the key has made unusable. `key` is the new state of the key, or
   * undefined if this party does not store the key any more.
   */
  keyChanged(keyId: Uint8Array, key: StoredKey | undefined): void {
    const isOfUse = key?.terms.state === 'enabled';
    this.keep(keyId, isOfUse ? key.sharings.map(({ sharing }) => sharing.shid) : []);
    if (isOfUse) return;
    for (const [name, { kind }] of this.#ownPools)
      if (equalBytes(kind.keyId, keyId)) this.#ownPools.delete(name);
  }

  [Symbol.dispose](): void {
    this.#drop(() => true);
    this.#ownPools.clear();
  }

  #drop(isUseless: (presignature: Presignature) => boolean): void {
    for (const ready of this.#ownPools.values()) {
      for (const presignature of ready.presignatures.filter(isUseless)) presignature[Symbol.dispose]();
      ready.presignatures = ready.presignatures.filter((presignature) => !isUseless(presignature));
    }
    for (const held of this.#held.values()) {
      for (const [name, presignature] of held) {
        if (!isUseless(presignature)) continue;
        held.delete(name);
        presignature[Symbol.dispose]();
      }
    }
  }
}
