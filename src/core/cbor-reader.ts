/**
 * Reads the subset of canonical CBOR (RFC 8949 §4.2.1) that codec.ts calls plain data, and refuses everything
 * else. Each value is checked as it is read. A general decoder would have to encode its result again to see
 * whether the input was canonical, which takes three times as long.
 */
import { platform } from '#platform';
import { equalBytes } from './bytes.js';

/**
 * Data that can be encoded. A number must be an integer whose absolute value is below 2^53. Larger integers
 * must be converted to byte strings. An object key must not be `__proto__`, and must not consist of digits
 * only.
 */
export type PlainData =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly PlainData[]
  | { readonly [key: string]: PlainData };

/**
 * The error for input that is not a canonical encoding or does not fit its schema. It does not say which
 * party is at fault, because only the caller knows who sent the input. `reason` may quote the input, for
 * example a map key. Therefore control characters in `reason` are replaced, and its length is limited.
 */
export class UndecodableError extends Error {
  constructor(reason: string) {
    super(reason.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?').slice(0, 200));
    this.name = 'UndecodableError';
  }
}

/** How deep arrays and maps may be nested. */
const MAX_DEPTH = 8;

/** The major types (§3.1), which are the three high bits of a value's first byte. */
const UNSIGNED = 0;
const NEGATIVE = 1;
const BYTES = 2;
const TEXT = 3;
const ARRAY = 4;
const MAP = 5;
/** The first bytes of the simple values (§3.3). */
const FALSE = 0xf4;
const TRUE = 0xf5;
const NULL = 0xf6;
/** The smallest arguments that need 1, 2, 4 and 8 more bytes. */
const SMALLEST = [24, 2 ** 8, 2 ** 16, 2 ** 32];

export class CborReader {
  readonly #bytes: Uint8Array;
  readonly #textBetween: (start: number, end: number) => string;
  #at = 0;
  #valuesLeft: number;

  /** Each list, map and map key counts towards `maxValues` too. */
  constructor({ buffer, byteOffset, length }: Uint8Array, maxValues: number) {
    this.#bytes = new Uint8Array(buffer, byteOffset, length);
    this.#textBetween = platform.textsIn(this.#bytes);
    this.#valuesLeft = maxValues;
  }

  /** Returns the one value of the input. Its byte strings are copies. Throws {@link UndecodableError}. */
  read(): PlainData {
    const value = this.#value(0);
    if (this.#at < this.#bytes.length) throw new UndecodableError('has bytes after its end');
    return value;
  }

  #value(depth: number): PlainData {
    if (this.#valuesLeft-- === 0) throw new UndecodableError('has too many values');
    const first = this.#bytes[this.#take(1)]!;
    if (first === NULL) return null;
    if (first === FALSE || first === TRUE) return first === TRUE;
    const major = first >> 5;
    if (major > MAP) throw new UndecodableError('has a tag, a floating-point number or a special value');
    const argument = this.#argument(first & 31);
    if (major === UNSIGNED) return safe(argument);
    if (major === NEGATIVE) return safe(-1 - argument);
    if (major === BYTES) return this.#bytes.slice(this.#take(argument), this.#at);
    if (major === TEXT) return this.#text(argument);
    if (depth === MAX_DEPTH) throw new UndecodableError('nested too deeply');
    return major === ARRAY ? this.#array(argument, depth + 1) : this.#map(argument, depth + 1);
  }

  /** Moves past `length` bytes, and returns the position of the first. */
  #take(length: number): number {
    const start = this.#at;
    if (length > this.#bytes.length - start) throw new UndecodableError('its end is missing');
    this.#at += length;
    return start;
  }

  /** Reads the integer or the length of a value whose first byte has the five low bits `minor`. */
  #argument(minor: number): number {
    if (minor < 24) return minor;
    if (minor > 27) throw new UndecodableError('has an indefinite or reserved length');
    let argument = 0;
    for (let at = this.#take(1 << (minor - 24)); at < this.#at; at += 1)
      argument = 256 * argument + this.#bytes[at]!;
    if (argument < SMALLEST[minor - 24]!) throw new UndecodableError('not the canonical encoding');
    return argument;
  }

  #text(length: number): string {
    const start = this.#take(length);
    const text = this.#textBetween(start, this.#at);
    // Invalid bytes become U+FFFD, but a valid text may have that character too.
    if (text.includes('\ufffd') && !equalBytes(platform.toUtf8(text), this.#bytes.subarray(start, this.#at)))
      throw new UndecodableError('has a text that is not UTF-8');
    return text;
  }

  #array(length: number, depth: number): PlainData {
    const items: PlainData[] = [];
    while (items.length < length) items.push(this.#value(depth));
    return items;
  }

  #map(size: number, depth: number): PlainData {
    const map: Record<string, PlainData> = {};
    for (let count = 0, previous = 0; count < size; count += 1) {
      const start = this.#at;
      const key = this.#value(depth);
      if (typeof key !== 'string') throw new UndecodableError('has a key that is not a text');
      if (count > 0 && !this.#isLaterKey(previous, start))
        throw new UndecodableError('has keys that are repeated or not in canonical order');
      // V8 treats a key of digits as an array index, and allocates memory for all lower indices. Even the
      // tiny map {"999": 0} would take 12 kB.
      if (/^\d+$/.test(key)) throw new UndecodableError('has a key of digits only');
      // This key would set the map's prototype, and zod would drop it.
      if (key === '__proto__') throw new UndecodableError('has the key __proto__');
      previous = start;
      map[key] = this.#value(depth);
    }
    return map;
  }

  /**
   * Whether the key just read, which begins at `start`, sorts after the one at `previous`. An encoding begins
   * with its length, so two different keys differ before either of them ends.
   */
  #isLaterKey(previous: number, start: number): boolean {
    for (let k = 0; start + k < this.#at; k += 1) {
      const difference = this.#bytes[start + k]! - this.#bytes[previous + k]!;
      if (difference !== 0) return difference > 0;
    }
    return false;
  }
}

function safe(integer: number): number {
  if (!Number.isSafeInteger(integer)) throw new UndecodableError('has an integer of more than 53 bits');
  return integer;
}
