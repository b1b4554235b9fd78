/**
 * Limits the size of a partially signed Bitcoin transaction (PSBT, BIP-174) before the Bitcoin library parses
 * it. A PSBT is a sequence of maps with key-value entries, and some entries hold whole transactions.
 *
 * The library creates an object for every entry, and for every input, output and witness item. One megabyte
 * can contain a million of these elements. This file only counts the elements. It leaves it to the library to
 * check that the PSBT is well-formed.
 */
import { refusal } from '../message-type.js';

/**
 * The maximum number of entries in all maps together. The library needs up to half a millisecond for each
 * entry.
 */
const MAX_ENTRIES = 2500;
/**
 * The maximum number of inputs, outputs and witness items in all embedded transactions. One megabyte of
 * typical transactions has about 34,000.
 */
const MAX_PARTS = 40_000;
/** The maximum size of the PSBT in bytes, not counting its embedded transactions. */
const MAX_OTHER_BYTES = 256 * 1024;

/** Throws `CONTENT` if parsing `psbt` would take too much time or memory. */
export function checkSize(psbt: Uint8Array): void {
  const cursor = new BitcoinCursor(psbt);
  let entries = 0;
  let parts = 0;
  let otherBytes = psbt.length;
  cursor.skip('psbt!'.length);
  while (!cursor.isAtEnd) {
    const key = cursor.bytes();
    // An empty key marks the end of a map.
    if (key.length === 0) continue;
    const value = cursor.bytes();
    entries += 1;
    // The first byte of `key` is the entry's type. Type 0 holds a transaction: the unsigned one, or one that
    // an input spends. In the map of an output, type 0 holds a script instead. Counting that script as a
    // transaction is harmless, because it is too short to affect the limits.
    if (key[0] !== 0) continue;
    parts += partsOf(value);
    otherBytes -= value.length;
  }
  if (entries > MAX_ENTRIES) throw tooLarge(`${MAX_ENTRIES} entries`);
  if (parts > MAX_PARTS) throw tooLarge(`${MAX_PARTS} inputs, outputs and witness items in its transactions`);
  if (otherBytes > MAX_OTHER_BYTES) throw tooLarge(`${MAX_OTHER_BYTES} bytes beside its transactions`);
}

const tooLarge = (limit: string) =>
  refusal(
    `the PSBT has more than ${limit}`,
    'spend fewer coins, or leave out what is not needed for signing',
  );

/** Counts the inputs, outputs and witness items of a serialised transaction (BIP-144). */
function partsOf(transaction: Uint8Array): number {
  const cursor = new BitcoinCursor(transaction);
  const hasWitnesses = transaction[4] === 0 && transaction[5] === 1;
  cursor.skip(hasWitnesses ? 6 : 4);
  // An input is a 36-byte outpoint, a script and a 4-byte sequence number. An output is an 8-byte amount and
  // a script.
  const inputs = cursor.skipList(36, 4);
  let parts = inputs + cursor.skipList(8, 0);
  if (hasWitnesses) for (let i = 0; i < inputs; i += 1) parts += cursor.skipList(0, 0);
  return parts;
}

/**
 * Reads data in Bitcoin's serialisation format. It does not throw on truncated data, but stops at the end.
 */
export class BitcoinCursor {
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

  /** Reads a length prefix, and returns that many bytes. */
  bytes(): Uint8Array {
    const length = this.#size();
    const start = this.#at;
    this.skip(length);
    return this.data.subarray(start, this.#at);
  }

  /**
   * Skips a list, and returns the number of its items. Each item consists of `before` bytes, a
   * length-prefixed byte string, and `after` bytes.
   */
  skipList(before: number, after: number): number {
    let count = 0;
    for (const length = this.#size(); count < length && !this.isAtEnd; count += 1) {
      this.skip(before);
      this.skip(this.#size() + after);
    }
    return count;
  }

  /**
   * Reads a CompactSize integer. A first byte below 253 is the value itself. After a first byte of 253, 254
   * or 255, the value follows in 2, 4 or 8 bytes, little-endian.
   */
  #size(): number {
    const first = this.data[this.#at++] ?? 0;
    if (first < 253) return first;
    let size = 0;
    for (let k = 0; k < 2 ** (first - 252); k += 1) size += (this.data[this.#at++] ?? 0) * 256 ** k;
    return size;
  }
}
