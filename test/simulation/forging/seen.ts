/** Every value that a party has sent or received, to be replayed elsewhere. */
import { toHex } from '#src/core/bytes.js';
import { decode, type PlainData, UndecodableError } from '#src/core/codec.js';

export type Fields = { readonly [key: string]: PlainData };

export const isFields = (value: PlainData | undefined): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

export const plainOf = (bytes: Uint8Array): PlainData => decode(bytes, bytes.length);

/** The list or map that a byte string encodes, if it does. */
export function encodedIn(value: PlainData | undefined): PlainData | undefined {
  // The first byte of a short list or map in CBOR. Both begin with a text here.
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
  /** The values of each name or kind, each once. */
  readonly #lists = new Map<string, PlainData[]>();
  readonly #known = new Set<string>();

  /** The values that stood in fields of this name. */
  named(name: string): readonly PlainData[] {
    return this.#lists.get(`field ${name}`) ?? [];
  }

  /** The values of the same type and length, wherever they stood. */
  like(value: PlainData): readonly PlainData[] {
    return this.#lists.get(kindOf(value)) ?? [];
  }

  /** Notes `value` and all of its parts. Returns a text that tells it from other values. */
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
