/**
 * The catalogue of lasting requests: all that a daemon holds of them in memory, and the limits on what its users may have stored.
 * An entry is also the request's key in the journal, so that a start reads no request to learn of it.
 */
import { MpcError } from '../../../core/errors.js';
import { fullestShare, type Usage } from '../../../core/usage.js';
import type { RequestState } from '../states.js';

export interface Entry {
  readonly id: string;
  /** The access key id of the client. Undefined for the operator. */
  readonly owner: string | undefined;
  /** A request that began to last later has a higher number. */
  readonly number: number;
  /** The id of the request's key, hex. */
  readonly key: string | undefined;
  /** The hash by which a repeated order finds the request. */
  readonly name: string | undefined;
  /** `waiting` until the request has ended. */
  readonly state: RequestState;
  /** The size of the content or of the end. */
  readonly bytes: number;
  /** When the end is forgotten, milliseconds since 1970. Undefined while the request is open. */
  readonly until: number | undefined;
  /** When the request ended. Version 0.3 stored that only with the result. */
  readonly endedAt?: number;
}

/** The key of an entry in the journal. */
export const labelOf = ({ id, owner, number, key, name, state, bytes, until, endedAt }: Entry): string =>
  [id, owner, number, key, name, state, bytes, until].concat(endedAt ?? []).join(' ');

export function entryOf(label: string): Entry {
  const [id = '', owner, number, key, name, state, bytes, until, endedAt] = label.split(' ');
  const entry: Entry = {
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

interface Use {
  count: number;
  bytes: number;
}

/** What all owners together may have stored. `kept` counts open requests, too: so each end has a place. */
export type Limits = Readonly<Record<'open' | 'kept', Use>>;

const MIB = 1024 * 1024;

const LIMITS: Limits = {
  open: { count: 40_000, bytes: 256 * MIB },
  kept: { count: 500_000, bytes: 2048 * MIB },
};

const unused = (): Limits => ({ open: { count: 0, bytes: 0 }, kept: { count: 0, bytes: 0 } });

const FULL = {
  open: ['open durable requests', 'ask again when some have ended, or cancel some'],
  kept: [
    'results of durable requests',
    'ask again when old results have expired, or shorten keepResults in the settings and reload',
  ],
} as const;

/** Expired entries are invisible at once. Their memory and their room are freed at most once in this time. */
const SWEEP_MILLIS = 60_000;

/** The most results of version 0.3 that one sweep reads. */
const READS_PER_SWEEP = 5_000;

/** What applies a shorter `keepResults` to stored results. The journal keeps them as first planned, so a mistake can be undone. */
export interface Retention {
  readonly keepMillis: () => number;
  /** The time by which room is freed. It may be in doubt: nothing is forgotten by it. */
  readonly now: () => number;
  readonly readEnd: (entry: Entry) => number | undefined;
}

export class Catalogue {
  readonly #retention: Retention;
  /** Entries that take no room any more. */
  readonly #freed = new WeakSet<Entry>();
  readonly #readEnds = new WeakMap<Entry, number>();
  readonly #now: () => number;
  readonly #settled: () => number;
  readonly #limits: Limits;
  readonly #byId = new Map<string, Entry>();
  readonly #byName = new Map<string, Entry>();
  /** By their numbers. */
  #entries: Entry[] = [];
  readonly #all = unused();
  readonly #owners = new Map<string | undefined, Limits>();
  #swept = { at: -Infinity, keepMillis: 0 };

  /** `now` gives milliseconds since 1970, and `settled` the time by which entries are dropped. Of two entries with one id, the later one counts. */
  constructor(
    entries: readonly Entry[],
    now: () => number,
    limits: Limits = LIMITS,
    settled = now,
    retention?: Retention,
  ) {
    this.#settled = settled;
    this.#now = now;
    this.#limits = limits;
    this.#retention = retention ?? { keepMillis: () => Infinity, now, readEnd: () => undefined };
    for (const entry of entries.toSorted((one, other) => one.number - other.number)) this.set(entry);
  }

  /** The time keeps a number from being used twice when its entry has expired. */
  get nextNumber(): number {
    return Math.max((this.#entries.at(-1)?.number ?? 0) + 1, this.#now());
  }

  get(id: string): Entry | undefined {
    return this.#unexpired(this.#byId.get(id));
  }

  /** The latest entry of that name. */
  named(name: string): Entry | undefined {
    return this.#unexpired(this.#byName.get(name));
  }

  /** The entries that come after `last`, the oldest first. */
  *after(last?: Entry): Generator<Entry> {
    const [entries, now] = [this.#entries, this.#now()];
    for (let at = last === undefined ? 0 : this.#placeOf(last) + 1; at < entries.length; at += 1)
      if (this.#expiry(entries[at]!) > now) yield entries[at]!;
  }

  /**
   * Throws `UNREACHABLE` unless `owner` may have one more request of so many bytes. An owner gets at most as much as stays free: so
   * one owner gets half, and others find room. No result gives way, since its order would then be carried out a second time.
   */
  checkQuota(owner: string | undefined, bytes: number): void {
    this.#sweep();
    const own = this.#owners.get(owner) ?? unused();
    for (const kind of ['open', 'kept'] as const) {
      const fits = (by: keyof Use, more: number): boolean =>
        own[kind][by] + this.#all[kind][by] + 2 * more <= this.#limits[kind][by];
      if (fits('count', 1) && fits('bytes', bytes)) continue;
      const [what, hint] = FULL[kind];
      const who = owner === undefined ? 'the operator' : 'the client';
      throw new MpcError('UNREACHABLE', `${who} has too many ${what}`, { hint });
    }
  }

  usage(): Record<string, Usage> {
    this.#sweep();
    const of = (kind: keyof Limits, by: keyof Use): Usage =>
      fullestShare(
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

  /** Adds an entry with {@link nextNumber}, or replaces the entry of the same id and number. */
  set(entry: Entry): void {
    const { id, name } = entry;
    const old = this.#byId.get(id);
    if (old === undefined) this.#entries.push(entry);
    else {
      this.#entries[this.#placeOf(old)] = entry;
      this.#count(old, -1);
    }
    this.#byId.set(id, entry);
    if (name !== undefined && (this.#byName.get(name)?.number ?? 0) <= entry.number)
      this.#byName.set(name, entry);
    this.#count(entry, 1);
  }

  delete(entry: Entry): void {
    this.#entries.splice(this.#placeOf(entry), 1);
    this.#forget(entry);
  }

  #unexpired(entry: Entry | undefined): Entry | undefined {
    return entry === undefined || this.#expiry(entry) <= this.#now() ? undefined : entry;
  }

  #placeOf({ number }: Entry): number {
    let [low, high] = [0, this.#entries.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#entries[middle]!.number < number) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #expiry(entry: Entry): number {
    const endedAt = entry.endedAt ?? this.#readEnds.get(entry) ?? Infinity;
    return Math.min(entry.until ?? Infinity, endedAt + this.#retention.keepMillis());
  }

  #sweep(): void {
    const [now, keepMillis] = [this.#retention.now(), this.#retention.keepMillis()];
    if (
      Math.abs(now - this.#swept.at) < Math.min(SWEEP_MILLIS, keepMillis) &&
      keepMillis === this.#swept.keepMillis
    )
      return;
    this.#swept = { at: now, keepMillis };
    const settled = this.#settled();
    let reads = 0;
    this.#entries = this.#entries.filter((entry) => {
      // The number is about the time at which the request began.
      const mayBeOver =
        entry.endedAt === undefined && (entry.until ?? 0) > now && entry.number + keepMillis <= now;
      if (mayBeOver && !this.#readEnds.has(entry) && reads++ < READS_PER_SWEEP)
        this.#readEnds.set(entry, this.#retention.readEnd(entry) ?? Infinity);
      const expiry = this.#expiry(entry);
      if (expiry <= settled) this.#forget(entry);
      else if (expiry <= now) {
        this.#count(entry, -1);
        this.#freed.add(entry);
      }
      return expiry > settled;
    });
  }

  #forget(entry: Entry): void {
    this.#byId.delete(entry.id);
    if (entry.name !== undefined && this.#byName.get(entry.name) === entry) this.#byName.delete(entry.name);
    this.#count(entry, -1);
  }

  #count(entry: Entry, sign: 1 | -1): void {
    if (this.#freed.has(entry)) return;
    const { owner, bytes, until } = entry;
    const own = this.#owners.get(owner) ?? unused();
    for (const { open, kept } of [own, this.#all])
      for (const use of until === undefined ? [open, kept] : [kept]) {
        use.count += sign;
        use.bytes += sign * bytes;
      }
    if (own.kept.count > 0) this.#owners.set(owner, own);
    else this.#owners.delete(owner);
  }
}
