/**
 * Measures a PSBT (BIP-174) before the library reads it. The library makes objects of all its parts, and a megabyte can have a
 * million of them. Whether the PSBT is well-formed is left to the library.
 */
import { refusal } from '../kind.js';

/** The most entries of all maps: the library needs up to half a millisecond for each. */
const MAX_ENTRIES = 2500;
/** The most inputs, outputs and witness items of all transactions. A megabyte of usual ones has 34,000. */
const MAX_PARTS = 40_000;
/** The most bytes outside of the transactions. */
const MAX_OTHER_BYTES = 256 * 1024;

/** Throws `CONTENT` if reading `psbt` would take too much time or memory. */
export function checkSize(psbt: Uint8Array): void {
  const cursor = new Cursor(psbt);
  let [entries, parts, otherBytes] = [0, 0, psbt.length];
  cursor.skip('psbt!'.length);
  while (!cursor.isAtEnd) {
    const key = cursor.bytes();
    // The end of a map
    if (key.length === 0) continue;
    const value = cursor.bytes();
    entries += 1;
    // Type 0 is the transaction, or a previous one. In an output it is a short script, which adds little.
    if (key[0] !== 0) continue;
    parts += partsOf(value);
    otherBytes -= value.length;
  }
  if (entries > MAX_ENTRIES) throw tooLarge(`${MAX_ENTRIES} entries`);
  if (parts > MAX_PARTS) throw tooLarge(`${MAX_PARTS} inputs, outputs and witness items in its transactions`);
  if (otherBytes > MAX_OTHER_BYTES) throw tooLarge(`${MAX_OTHER_BYTES} bytes beside its transactions`);
}

const tooLarge = (most: string) =>
  refusal(`the PSBT has more than ${most}`, 'spend fewer coins, or leave out what is not needed for signing');

/** How many inputs, outputs and witness items a transaction has (BIP-144). */
function partsOf(transaction: Uint8Array): number {
  const cursor = new Cursor(transaction);
  const hasWitnesses = transaction[4] === 0 && transaction[5] === 1;
  cursor.skip(hasWitnesses ? 6 : 4);
  // An input is outpoint, script and sequence number. An output is amount and script.
  const inputs = cursor.skipList(36, 4);
  let parts = inputs + cursor.skipList(8, 0);
  if (hasWitnesses) for (let i = 0; i < inputs; i += 1) parts += cursor.skipList(0, 0);
  return parts;
}

/** Goes through Bitcoin's encoding, and stops at the end of the data. */
export class Cursor {
  #at = 0;

  constructor(private readonly data: Uint8Array) {}

  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.data.length;
  }

  skip(length: number): void {
    this.#at += length;
  }

  /** Reads a length, and returns that many bytes. */
  bytes(): Uint8Array {
    const length = this.#size();
    const start = this.#at;
    this.skip(length);
    return this.data.subarray(start, this.#at);
  }

  /** Returns the number of items. Each has `before` bytes, then a byte string with its length, then `after` bytes. */
  skipList(before: number, after: number): number {
    let count = 0;
    for (const length = this.#size(); count < length && !this.isAtEnd; count += 1) {
      this.skip(before);
      this.skip(this.#size() + after);
    }
    return count;
  }

  /** A CompactSize: one byte, or 2, 4 or 8 after a byte from 253, the least significant first. */
  #size(): number {
    const first = this.data[this.#at++] ?? 0;
    if (first < 253) return first;
    let size = 0;
    for (let k = 0; k < 2 ** (first - 252); k += 1) size += (this.data[this.#at++] ?? 0) * 256 ** k;
    return size;
  }
}
