/**
 * An index in memory for millions of texts. It keeps a 48-bit hash of each text and a few numbers, in a typed
 * array. A `Map` of the texts would take ten times the memory. Rarely, a search finds another text's numbers.
 */

const BUCKETS = 2 ** 16;

/** A hash of 32 bits that is quick, and not secure. A collision can only add to the results of a search. */
export function quickHash(text: string, factor = 0x9e3779b1): number {
  let hash = text.length;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), factor);
    hash ^= hash >>> 15;
  }
  return hash >>> 0;
}

const bucketOf = (text: string): number => quickHash(text, 0x85ebca6b) % BUCKETS;

export class HashIndex {
  /** For each bucket, the position at which its latest entry ends, or 0. */
  readonly #ends = new Uint32Array(BUCKETS);
  /** An entry has its numbers, the rest of its hash, and the end of the bucket's previous entry. */
  #entries = new Uint32Array(256);
  #size = 0;

  /** Each entry has `width` unsigned numbers of 32 bits. */
  constructor(private readonly width: number) {}

  add(text: string, numbers: readonly number[]): void {
    const bucket = bucketOf(text);
    const end = this.#size + this.width + 2;
    if (end > this.#entries.length) {
      const larger = new Uint32Array(Math.ceil(1.5 * end));
      larger.set(this.#entries);
      this.#entries = larger;
    }
    this.#entries.set([...numbers, quickHash(text), this.#ends[bucket]!], this.#size);
    this.#ends[bucket] = this.#size = end;
  }

  /** Yields the numbers of the text's entries, the last added first. */
  *find(text: string): Generator<number[]> {
    const rest = quickHash(text);
    for (let end = this.#ends[bucketOf(text)]!; end > 0; end = this.#entries[end - 1]!)
      if (this.#entries[end - 2] === rest) yield [...this.#entries.subarray(end - 2 - this.width, end - 2)];
  }
}
