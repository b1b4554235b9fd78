/**
 * The in-memory index of durable requests, and the quotas that limit how much each owner (a client or the
 * operator) may store. A request is *open* until it has ended. After that, its result is kept until it
 * expires.
 *
 * The requests themselves are in the journal, the daemon's key-value store on disk. Each index entry is
 * encoded as text, and that text is the request's key in the journal. So the index can be rebuilt at startup
 * from the journal's keys, without reading any request.
 */

import { bisect } from '../../../../core/collections.js';
import { MpcError } from '../../../../core/errors.js';
import { type ResourceUsage, usageOfLargestUser } from '../../../../core/usage.js';
import type { RequestState } from '../states.js';

export interface CatalogueEntry {
  readonly id: string;
  /**
   * The id of the client that owns the request (its `accessKeyId`). Undefined if the operator owns the
   * request.
   */
  readonly owner: string | undefined;
  /** A sequence number. A request that became durable later has a higher one. */
  readonly number: number;
  /** The id of the key that the request uses, in hex. */
  readonly key: string | undefined;
  /**
   * A hash that identifies the API call which created the request. If the caller sends the same call again,
   * the daemon finds the request by this hash.
   */
  readonly name: string | undefined;
  /** `waiting` until the request has ended. */
  readonly state: RequestState;
  /** The size of the request's content while it is open, and the size of its result afterwards. */
  readonly bytes: number;
  /** When the result expires, in milliseconds since 1970. Undefined while the request is open. */
  readonly until: number | undefined;
  /** When the request ended. Missing while it is open. */
  readonly endedAt?: number;
}

export const journalKeyOf = ({
  id,
  owner,
  number,
  key,
  name,
  state,
  bytes,
  until,
  endedAt,
}: CatalogueEntry): string =>
  [id, owner, number, key, name, state, bytes, until].concat(endedAt ?? []).join(' ');

export function entryOf(journalKey: string): CatalogueEntry {
  const [id = '', owner, number, key, name, state, bytes, until, endedAt] = journalKey.split(' ');
  const entry: CatalogueEntry = {
    id,
    owner: owner || undefined,
    number: Number(number),
    key: key || undefined,
    name: name || undefined,
    state: state as RequestState,
    bytes: Number(bytes),
    until: until ? Number(until) : undefined,
  };
  return endedAt ? Object.assign(entry, { endedAt: Number(endedAt) }) : entry;
}

interface StorageUse {
  count: number;
  bytes: number;
}

/**
 * The limits for all owners together. `open` limits the open requests, and `kept` limits the stored results.
 * An open request already counts towards `kept` too, so that there will be room for its result.
 */
export type CatalogueLimits = Readonly<Record<'open' | 'kept', StorageUse>>;

const MIB = 1024 * 1024;

const LIMITS: CatalogueLimits = {
  open: { count: 40_000, bytes: 256 * MIB },
  kept: { count: 500_000, bytes: 2048 * MIB },
};

const emptyUsage = (): CatalogueLimits => ({ open: { count: 0, bytes: 0 }, kept: { count: 0, bytes: 0 } });

const QUOTA_ERROR_TEXTS = {
  open: ['open durable requests', 'ask again when some have ended, or cancel some'],
  kept: [
    'results of durable requests',
    'ask again when old results have expired, or shorten keepResults in the settings and reload',
  ],
} as const;

/**
 * The minimum interval between sweeps. A sweep frees the memory and quota of expired entries. Lookups do not
 * depend on sweeps: they ignore an entry as soon as it has expired.
 */
const SWEEP_MILLIS = 60_000;

/**
 * What the catalogue needs to apply the setting `keepResults` (how long results are kept) to existing
 * results. If the operator shortens that time, they expire earlier in the catalogue. The journal keeps them
 * until their original expiry, so the operator can undo a mistake.
 */
export interface Retention {
  readonly keepMillis: () => number;
  /**
   * The time by this party's system clock. The clock may be wrong, so this time can only free an entry's
   * quota. It never drops an entry from the index.
   */
  readonly now: () => number;
}

export class DurableCatalogue {
  readonly #retention: Retention;
  /** Expired entries whose quota has been freed, but which have not been dropped yet. */
  readonly #freed = new WeakSet<CatalogueEntry>();
  readonly #now: () => number;
  readonly #settled: () => number;
  readonly #limits: CatalogueLimits;
  readonly #byId = new Map<string, CatalogueEntry>();
  readonly #byName = new Map<string, CatalogueEntry>();
  /** All entries, sorted by `number`. */
  #entries: CatalogueEntry[] = [];
  readonly #all = emptyUsage();
  readonly #owners = new Map<string | undefined, CatalogueLimits>();
  #lastSweep = { at: -Infinity, keepMillis: 0 };

  /**
   * `now` and `settled` return times in milliseconds since 1970. Lookups ignore an entry that has expired by
   * `now`. The entry is dropped only when it has also expired by `settled`, which lags behind until the
   * daemon trusts its clock.
   *
   * If two of the `entries` have the same id, the later one is used.
   */
  constructor(
    entries: readonly CatalogueEntry[],
    now: () => number,
    limits: CatalogueLimits = LIMITS,
    settled = now,
    retention?: Retention,
  ) {
    this.#settled = settled;
    this.#now = now;
    this.#limits = limits;
    this.#retention = retention ?? { keepMillis: () => Infinity, now };
    for (const entry of entries.toSorted((one, other) => one.number - other.number)) this.set(entry);
  }

  /**
   * The number for a new entry. It is at least the current time in milliseconds. Otherwise the number of an
   * expired entry could be used again.
   */
  get nextNumber(): number {
    return Math.max((this.#entries.at(-1)?.number ?? 0) + 1, this.#now());
  }

  get(id: string): CatalogueEntry | undefined {
    return this.#unexpired(this.#byId.get(id));
  }

  /** Returns the latest entry with this `name`, unless it has expired. */
  named(name: string): CatalogueEntry | undefined {
    return this.#unexpired(this.#byName.get(name));
  }

  /** Yields the unexpired entries that come after `last`, oldest first. */
  *after(last?: CatalogueEntry): Generator<CatalogueEntry> {
    const entries = this.#entries;
    const now = this.#now();
    for (let at = last === undefined ? 0 : this.#indexOf(last) + 1; at < entries.length; at += 1)
      if (this.#expiry(entries[at]!) > now) yield entries[at]!;
  }

  /**
   * Throws `UNREACHABLE` unless `owner` may store another request of this size. An owner may use at most as
   * much as remains free. So one owner gets at most half of the limit.
   *
   * Results are never evicted to make space. Otherwise a retried API call would find no result, and would run
   * again.
   */
  checkQuota(owner: string | undefined, bytes: number): void {
    this.#sweep();
    const own = this.#owners.get(owner) ?? emptyUsage();
    for (const kind of ['open', 'kept'] as const) {
      const fits = (by: keyof StorageUse, more: number): boolean =>
        // This is `own + more <= limit - (all + more)`: the owner's new use must not exceed what stays free.
        own[kind][by] + this.#all[kind][by] + 2 * more <= this.#limits[kind][by];
      if (fits('count', 1) && fits('bytes', bytes)) continue;
      const [what, hint] = QUOTA_ERROR_TEXTS[kind];
      const who = owner === undefined ? 'the operator' : 'the client';
      throw new MpcError('UNREACHABLE', `${who} has too many ${what}`, { hint });
    }
  }

  usage(): Record<string, ResourceUsage> {
    this.#sweep();
    const of = (kind: keyof CatalogueLimits, by: keyof StorageUse): ResourceUsage =>
      usageOfLargestUser(
        Array.from(this.#owners.values(), (own) => own[kind][by]),
        this.#limits[kind][by],
      );
    return {
      durable_requests: of('open', 'count'),
      durable_request_bytes: of('open', 'bytes'),
      results: of('kept', 'count'),
      result_bytes: of('kept', 'bytes'),
    };
  }

  /**
   * Adds a new entry, whose number must come from {@link nextNumber}, or replaces the entry that has the same
   * id and number.
   */
  set(entry: CatalogueEntry): void {
    const { id, name } = entry;
    const old = this.#byId.get(id);
    if (old === undefined) this.#entries.push(entry);
    else {
      this.#entries[this.#indexOf(old)] = entry;
      this.#count(old, -1);
    }
    this.#byId.set(id, entry);
    if (name !== undefined && (this.#byName.get(name)?.number ?? 0) <= entry.number)
      this.#byName.set(name, entry);
    this.#count(entry, 1);
  }

  delete(entry: CatalogueEntry): void {
    this.#entries.splice(this.#indexOf(entry), 1);
    this.#forget(entry);
  }

  #unexpired(entry: CatalogueEntry | undefined): CatalogueEntry | undefined {
    return entry === undefined || this.#expiry(entry) <= this.#now() ? undefined : entry;
  }

  #indexOf({ number }: CatalogueEntry): number {
    const at = bisect(this.#entries, (entry) => entry.number >= number);
    return Math.min(at, Math.max(0, this.#entries.length - 1));
  }

  #expiry({ until = Infinity, endedAt = Infinity }: CatalogueEntry): number {
    return Math.min(until, endedAt + this.#retention.keepMillis());
  }

  #sweep(): void {
    const now = this.#retention.now();
    const keepMillis = this.#retention.keepMillis();
    if (
      Math.abs(now - this.#lastSweep.at) < Math.min(SWEEP_MILLIS, keepMillis) &&
      keepMillis === this.#lastSweep.keepMillis
    )
      return;
    this.#lastSweep = { at: now, keepMillis };
    const settled = this.#settled();
    this.#entries = this.#entries.filter((entry) => {
      const expiry = this.#expiry(entry);
      if (expiry <= settled) this.#forget(entry);
      else if (expiry <= now) {
        this.#count(entry, -1);
        this.#freed.add(entry);
      }
      return expiry > settled;
    });
  }

  #forget(entry: CatalogueEntry): void {
    this.#byId.delete(entry.id);
    if (entry.name !== undefined && this.#byName.get(entry.name) === entry) this.#byName.delete(entry.name);
    this.#count(entry, -1);
  }

  #count(entry: CatalogueEntry, sign: 1 | -1): void {
    if (this.#freed.has(entry)) return;
    const { owner, bytes, until } = entry;
    const own = this.#owners.get(owner) ?? emptyUsage();
    for (const { open, kept } of [own, this.#all])
      for (const use of until === undefined ? [open, kept] : [kept]) {
        use.count += sign;
        use.bytes += sign * bytes;
      }
    if (own.kept.count > 0) this.#owners.set(owner, own);
    else this.#owners.delete(owner);
  }
}
