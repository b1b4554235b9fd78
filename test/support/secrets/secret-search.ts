/** Searches texts and files for secrets, in several encodings. */
import { bytesToBigint } from '#src/core/bytes.js';

/**
 * For each encoding, the length of the substring to search for. These are long enough that two random values
 * do not match by chance.
 */
const HEX = 20;
const DECIMAL = 24;
const NUMBERS = 28;
const BASE64 = 14;
const RAW = 10;

/** Returns all substrings of `text` with this length. */
function piecesOf(text: string, length: number): ReadonlySet<string> {
  const pieces = new Set<string>();
  for (let at = 0; at + length <= text.length; at += 1) pieces.add(text.slice(at, at + length));
  return pieces;
}

/**
 * Returns a substring from the middle of `text`. The ends are unreliable, because their encoding depends on
 * neighbouring data or on leading zeros. Returns undefined if the text is too short, or too repetitive to be
 * distinguished from other text.
 */
function middle(text: string, length: number): string | undefined {
  const start = Math.floor((text.length - length) / 2);
  const piece = text.slice(start, start + length);
  return start < 0 || new Set(piece).size < length / 4 ? undefined : piece;
}

/**
 * A random number may be drawn with a few extra high bits, which are then masked off. So the search also
 * tries the number without those bits.
 */
const MASKED_BITS = 8;

/** Returns the base64 of `bytes` at each of the three alignments that they can have inside longer data. */
const base64Forms = (bytes: Uint8Array): string[] =>
  [0, 1, 2].map((shift) =>
    Buffer.concat([Buffer.alloc(shift), bytes])
      .toString('base64')
      .slice(4, -4),
  );

function decimalForms(bytes: Uint8Array): string[] {
  const value = bytesToBigint(bytes);
  const masks = Array.from({ length: MASKED_BITS }, (_, bits) =>
    BigInt.asUintN(8 * bytes.length - bits, value),
  );
  return [...new Set(masks)].map(String);
}

type Form = 'hex' | 'bytes' | 'base64' | 'decimal' | 'numbers';

/** The search patterns for one secret: a substring of each of its encodings. */
export type Sought = readonly (readonly [form: Form, piece: string])[];

export function soughtOf(secret: Uint8Array): Sought {
  const bytes = Buffer.from(secret);
  const forms: readonly (readonly [Form, string, number])[] = [
    ['hex', bytes.toString('hex'), HEX],
    ['bytes', bytes.toString('latin1'), RAW],
    ['numbers', bytes.join(), NUMBERS],
    ...base64Forms(bytes).map((form) => ['base64', form, BASE64] as const),
    ...decimalForms(bytes).map((form) => ['decimal', form, DECIMAL] as const),
  ];
  return forms.flatMap(([form, text, length]) => {
    const piece = middle(text, length);
    return piece === undefined ? [] : [[form, piece] as const];
  });
}

/** A piece of output, indexed so that it can be searched for any number of secrets. */
export class Searched {
  readonly #pieces: Readonly<Record<Form, ReadonlySet<string>>>;

  constructor(contents: Uint8Array | string) {
    const text = Buffer.from(contents as Uint8Array).toString('latin1');
    // Remove white space and JSON's `\n` escapes, because a value can be split across lines, for example in
    // PEM.
    const joined = text.replace(/\s|\\n/g, '');
    this.#pieces = {
      hex: piecesOf(joined.toLowerCase(), HEX),
      bytes: piecesOf(text, RAW),
      base64: piecesOf(joined.replaceAll('-', '+').replaceAll('_', '/'), BASE64),
      decimal: piecesOf(joined, DECIMAL),
      // Matches both [12, 34, …], as `inspect` prints a byte array, and {"0":12,"1":34,…}, as JSON encodes
      // it.
      numbers: piecesOf(joined.replace(/"\d+":/g, ''), NUMBERS),
    };
  }

  /** Returns the encoding in which the secret appears in this output, or undefined if it does not appear. */
  find(sought: Sought): Form | undefined {
    return sought.find(([form, piece]) => this.#pieces[form].has(piece))?.[0];
  }
}
