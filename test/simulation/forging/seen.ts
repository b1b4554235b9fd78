/**
 * Collects every value that a party has sent or received, so that the forger can replay it in other messages.
 */
import { toHex } from '#src/core/bytes.js';
import { decode, type PlainData, UndecodableError } from '#src/core/codec.js';

export type Fields = { readonly [key: string]: PlainData };

export const isFields = (value: PlainData | undefined): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

export const plainOf = (bytes: Uint8Array): PlainData => decode(bytes, bytes.length);

/** Returns the list or map that a byte string encodes, or undefined if it encodes neither. */
export function encodedIn(value: PlainData | undefined): PlainData | undefined {
  // A quick check before decoding: the first byte must start a short CBOR list or map, and the second byte a
  // text string. All encoded lists and maps here begin with a text string.
  if (!(value instanceof Uint8Array) || value[0]! >> 6 !== 2 || value[1]! >> 5 !== 3) return undefined;
  try {
    return plainOf(value);
  } catch (error) {
    if (error instanceof UndecodableError) return undefined;
    throw error;
  }
}

const kindOf = (value: PlainData): string =>
  value instanceof Uint8Array ? `${value.length} bytes` : typeof value;

export class Seen {
  /** The distinct values seen for each field name and for each type. */
  readonly #lists = new Map<string, PlainData[]>();
  readonly #known = new Set<string>();

  /** Returns the values that have appeared in fields with this name. */
  named(name: string): readonly PlainData[] {
    return this.#lists.get(`field ${name}`) ?? [];
  }

  /** Returns the values of the same type from any field. Byte strings must also have the same length. */
  like(value: PlainData): readonly PlainData[] {
    return this.#lists.get(kindOf(value)) ?? [];
  }

  /**
   * Records `value` and all of its parts. Returns a string that identifies the value, for detecting
   * duplicates.
   */
  note(name: string, value: PlainData): string {
    let text: string;
    if (Array.isArray(value)) text = `[${value.map((item) => this.note(`${name} item`, item))}]`;
    else if (isFields(value))
      text = `{${Object.entries(value).map(([key, part]) => key + this.note(key, part))}}`;
    else {
      text = value instanceof Uint8Array ? toHex(value) : JSON.stringify(value);
      this.#add(kindOf(value), text, value);
    }
    const encoded = this.#add(`field ${name}`, text, value) ? encodedIn(value) : undefined;
    if (encoded !== undefined) this.note(`${name} inside`, encoded);
    return text;
  }

  /** Returns whether the value is new in this list. */
  #add(list: string, text: string, value: PlainData): boolean {
    if (this.#known.has(`${list} ${text}`)) return false;
    this.#known.add(`${list} ${text}`);
    if (this.#lists.has(list)) this.#lists.get(list)!.push(value);
    else this.#lists.set(list, [value]);
    return true;
  }
}
