/** A table of bounded size that many peers share, and that none of them can fill. */

export interface Limits {
  /** The size of one peer's entries. Beyond it, that peer's oldest entries are dropped. */
  readonly each: number;
  /** The size of all entries. Beyond it, the oldest ones are dropped. */
  readonly all: number;
}

interface Entry<V> {
  readonly peer: string;
  readonly name: string;
  readonly value: V;
  readonly size: number;
}

export class PeerTable<V> {
  readonly #limits: Limits;
  readonly #dropped: ((value: V, peer: string) => void) | undefined;
  /** The entries are in the order in which they were set, here and for each peer. */
  readonly #entries = new Set<Entry<V>>();
  readonly #peers = new Map<string, { readonly entries: Map<string, Entry<V>>; size: number }>();
  #size = 0;

  /** Calls `dropped` for each value that a limit removes. */
  constructor(limits: Limits, dropped?: (value: V, peer: string) => void) {
    this.#limits = limits;
    this.#dropped = dropped;
  }

  get(peer: string, name: string): V | undefined {
    return this.#peers.get(peer)?.entries.get(name)?.value;
  }

  set(peer: string, name: string, value: V, size = 1): void {
    this.take(peer, name);
    const entry = { peer, name, value, size };
    const own = this.#peers.get(peer) ?? { entries: new Map<string, Entry<V>>(), size: 0 };
    this.#peers.set(peer, own);
    own.entries.set(name, entry);
    this.#entries.add(entry);
    own.size += size;
    this.#size += size;
    while (own.size > this.#limits.each) this.#dropOldest(own.entries.values());
    while (this.#size > this.#limits.all) this.#dropOldest(this.#entries);
  }

  /** Removes an entry, and returns its value. */
  take(peer: string, name: string): V | undefined {
    const own = this.#peers.get(peer);
    const entry = own?.entries.get(name);
    if (!own || !entry) return undefined;
    own.entries.delete(name);
    this.#entries.delete(entry);
    own.size -= entry.size;
    this.#size -= entry.size;
    if (own.entries.size === 0) this.#peers.delete(peer);
    return entry.value;
  }

  #dropOldest([oldest]: Iterable<Entry<V>>): void {
    const { peer, name, value } = oldest!;
    this.take(peer, name);
    this.#dropped?.(value, peer);
  }
}
