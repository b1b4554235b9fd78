/**
 * Presignatures made ahead, in memory only (docs/security/protocol.md §8). Each belongs to the party that had it made. Only that
 * party names it when a signature begins, so no two signatures take the same one. The other members of the quorum hold
 * their parts of it for that party.
 */
import { equalBytes } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { Condition, Semaphore } from '../../core/condition.js';
import { invariant, type PartyName } from '../../core/errors.js';
import type { PresignatureKind } from '../../party/operations/operation.js';
import { printId } from '../../protocol/key-share.js';
import type { Presignature } from '../../protocol/presign.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { Demand, LEAST_SIZE, MOST_EXTRA } from './demand.js';

/** Most presignatures held for one peer. The oldest are given up; their owner learns that when it names them. */
export const MAX_HELD = 2048;

/** How many presignatures of a kind are ready. */
export interface PoolLevel {
  readonly key: string;
  readonly quorum: readonly PartyName[];
  readonly ready: number;
  readonly wanted: number;
}

/** Two kinds are the same if their names are. */
export const kindName = ({ keyId, quorum }: PresignatureKind): string =>
  `${printId(keyId)} ${quorum.join(',')}`;

interface Ready {
  readonly kind: PresignatureKind;
  presignatures: Presignature[];
  /** When one was last asked for, by {@link Clock.millis}. */
  wantedAt: number;
  /** Whether a session has found none since the last refill began. */
  hasRunDry: boolean;
  readonly demand: Demand;
}

export class PresignaturePool implements Disposable {
  readonly #clock: Clock;
  /** By the name of the kind, in the order in which they were last asked for. */
  readonly #ready = new Map<string, Ready>();
  readonly #turns = new Map<string, Semaphore>();
  /** How many presignatures refills are making, by the name of the kind. */
  readonly #coming = new Map<string, number>();
  readonly #condition = new Condition();
  /** By peer and name of the presignature, oldest first. */
  readonly #held = new Map<PartyName, Map<string, Presignature>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Presignatures of this kind are of use from now on. */
  want(kind: PresignatureKind): void {
    const name = kindName(kind);
    const ready = this.#ready.get(name) ?? {
      kind,
      presignatures: [],
      wantedAt: 0,
      hasRunDry: false,
      demand: new Demand(),
    };
    this.#ready.delete(name);
    this.#ready.set(name, ready);
    ready.wantedAt = this.#clock.millis();
  }

  /** So many signatures of the kind begin. Its pool may grow up to `most`, as far as the other pools leave room. */
  used(kind: PresignatureKind, count: number, most: number): void {
    const demand = this.#ready.get(kindName(kind))?.demand;
    if (demand === undefined) return;
    let all = 0;
    for (const ready of this.#ready.values()) all += ready.demand.size;
    const room = Math.min(LEAST_SIZE * this.#ready.size + MOST_EXTRA, MAX_HELD) - all;
    demand.add(count, this.#clock.millis(), Math.min(most, demand.size + room));
  }

  /** How many presignatures of the kind should be ready: the `setting`, or else what the demand needs. */
  size(kind: PresignatureKind, setting: number | undefined): number {
    return setting ?? this.#ready.get(kindName(kind))?.demand.size ?? LEAST_SIZE;
  }

  /** Whether the demand has made a pool grow. */
  get hasGrown(): boolean {
    for (const { demand } of this.#ready.values()) if (demand.size > LEAST_SIZE) return true;
    return false;
  }

  /** Shrinks the pools to the demand, and wipes the oldest of what is too much. `tell` gets the names, for the peers. */
  shrink(tell: (quorum: readonly PartyName[], names: Uint8Array[]) => void): void {
    const now = this.#clock.millis();
    for (const { kind, presignatures, demand } of this.#ready.values()) {
      demand.shrink(now);
      if (presignatures.length <= demand.size) continue;
      const spare = presignatures.splice(0, presignatures.length - demand.size);
      for (const presignature of spare) presignature[Symbol.dispose]();
      tell(
        kind.quorum,
        spare.map(({ binding }) => binding.sid),
      );
    }
  }

  /** A refill is making so many presignatures of the kind, until the result is disposed. */
  expect(kind: PresignatureKind, count: number): Disposable {
    const name = kindName(kind);
    const change = (by: number): void => {
      const sum = (this.#coming.get(name) ?? 0) + by;
      if (sum === 0) this.#coming.delete(name);
      else this.#coming.set(name, sum);
      this.#condition.changed();
    };
    change(count);
    return { [Symbol.dispose]: () => change(-count) };
  }

  /** How many presignatures of the kind refills are making. */
  coming(kind: PresignatureKind): number {
    return this.#coming.get(kindName(kind)) ?? 0;
  }

  /** Waits while the kind has none ready, and refills are making at least `count`. Rejects with the signal's reason. */
  refilled(kind: PresignatureKind, count: number, signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.level(kind) > 0 || this.coming(kind) < count, signal);
  }

  /** Lets so many sessions at a time make presignatures of a kind: many together cost half as much. Enter it at once. */
  turnOf(kind: PresignatureKind, places = 1): Semaphore {
    const name = kindName(kind);
    const known = this.#turns.get(name);
    known?.resize(places);
    if (known !== undefined) return known;
    // Clients choose key and quorum, so there is no end of kinds.
    for (const [other, { isUnused }] of this.#turns) if (isUnused) this.#turns.delete(other);
    const turn = new Semaphore(places);
    this.#turns.set(name, turn);
    return turn;
  }

  /** Whether a session has found none of the kind since its last refill began. */
  hasRunDry(kind: PresignatureKind): boolean {
    return this.#ready.get(kindName(kind))?.hasRunDry === true;
  }

  setRunDry(kind: PresignatureKind, hasRunDry: boolean): void {
    const ready = this.#ready.get(kindName(kind));
    if (ready !== undefined) ready.hasRunDry = hasRunDry;
  }

  /** For how many milliseconds nobody has asked for one of the kind. */
  quietFor(kind: PresignatureKind): number {
    return this.#clock.millis() - (this.#ready.get(kindName(kind))?.wantedAt ?? 0);
  }

  /** Gives up the kinds that nobody has asked for during so many milliseconds, and all but the last `most`. */
  forget(millis: number, most: number): void {
    for (const [name, { presignatures, wantedAt }] of this.#ready) {
      if (this.#ready.size <= most && this.#clock.millis() - wantedAt < millis) break;
      for (const presignature of presignatures) presignature[Symbol.dispose]();
      this.#ready.delete(name);
    }
  }

  /** The kinds that are of use. */
  get kinds(): readonly PresignatureKind[] {
    return [...this.#ready.values()].map(({ kind }) => kind);
  }

  /** How many presignatures of the kind are ready. */
  level(kind: PresignatureKind): number {
    return this.#ready.get(kindName(kind))?.presignatures.length ?? 0;
  }

  /** `setting` is as for {@link size}. */
  levels(setting?: number): readonly PoolLevel[] {
    return this.kinds.map((kind) => ({
      key: printId(kind.keyId),
      quorum: kind.quorum,
      ready: this.level(kind),
      wanted: this.size(kind, setting),
    }));
  }

  /** How many parts of presignatures of `owner` are held here. */
  heldFor(owner: PartyName): number {
    return this.#held.get(owner)?.size ?? 0;
  }

  /** Takes over presignatures that this party has had made. Wipes them if their kind is of no use any more. */
  add(kind: PresignatureKind, presignatures: readonly Presignature[]): void {
    const ready = this.#ready.get(kindName(kind));
    if (ready === undefined) for (const presignature of presignatures) presignature[Symbol.dispose]();
    else ready.presignatures.push(...presignatures);
  }

  /**
   * The `count` oldest presignatures of the kind that were made with one sharing, which the caller disposes. None if there
   * are fewer.
   */
  take(kind: PresignatureKind, count: number): readonly Presignature[] {
    const ready = this.#ready.get(kindName(kind));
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

  /** Takes over this party's parts of presignatures that `owner` has had made. */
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

  /** This party's part of the presignature `name` of `owner`. The caller disposes it. */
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

  /** Wipes everything that was made with `peer`, who has lost its parts. */
  dropPeer(peer: PartyName): void {
    this.#drop(({ binding }) => binding.quorum.includes(peer));
  }

  /** Wipes the presignatures of a key that were made with other sharings than `kept`. */
  keep(keyId: Uint8Array, kept: readonly Uint8Array[]): void {
    this.#drop(
      ({ binding }) =>
        equalBytes(binding.keyId, keyId) && !kept.some((shid) => equalBytes(shid, binding.shid)),
    );
  }

  /** The key `keyId` is `key` from now on: wipes what that has made useless. */
  keyChanged(keyId: Uint8Array, key: StoredKey | undefined): void {
    const isOfUse = key?.terms.state === 'enabled';
    this.keep(keyId, isOfUse ? key.sharings.map(({ sharing }) => sharing.shid) : []);
    if (isOfUse) return;
    for (const [name, { kind }] of this.#ready) if (equalBytes(kind.keyId, keyId)) this.#ready.delete(name);
  }

  [Symbol.dispose](): void {
    this.#drop(() => true);
    this.#ready.clear();
  }

  #drop(isUseless: (presignature: Presignature) => boolean): void {
    for (const ready of this.#ready.values()) {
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
