/**
 * Collects bytes that arrive in chunks. They are copied into one buffer, which is always less than twice as
 * long as the data. Keeping a list of the chunks would be risky: if a sender sent one byte per chunk, the
 * list would need a hundred times as much memory as the data.
 */
export class CollectedBytes {
  #buffer = new Uint8Array(0);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** All bytes that were added so far, as a view and not a copy. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  add(part: Uint8Array): void {
    const length = this.#length + part.length;
    if (length > this.#buffer.length) {
      const larger = new Uint8Array(Math.max(length, 2 * this.#length));
      larger.set(this.bytes);
      this.#buffer = larger;
    }
    this.#buffer.set(part, this.#length);
    this.#length = length;
  }

  /** Returns all bytes that were added so far, and empties the collector. */
  take(): Uint8Array {
    const { bytes } = this;
    this.#buffer = new Uint8Array(0);
    this.#length = 0;
    return bytes;
  }
}
