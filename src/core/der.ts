/**
 * A minimal parser and encoder for DER (X.690). It does just enough to take apart a certificate, a
 * certificate request (CSR) or a revocation list (CRL), and to attach a signature to one.
 */
import { concatBytes } from './bytes.js';

export interface DerElement {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The complete encoding, including tag and length. */
  readonly whole: Uint8Array;
}

/**
 * Returns the elements of the SEQUENCE in `der`. Returns `undefined` unless `der` is exactly one valid
 * SEQUENCE.
 */
export function sequenceOf(der: Uint8Array): readonly DerElement[] | undefined {
  const sequence = firstElement(der);
  if (sequence?.tag !== 0x30 || sequence.whole.length !== der.length) return undefined;
  const elements: DerElement[] = [];
  for (let rest = sequence.content; rest.length > 0;) {
    const next = firstElement(rest);
    if (next === undefined) return undefined;
    elements.push(next);
    rest = rest.subarray(next.whole.length);
  }
  return elements;
}

/** Encodes an element with the given tag, whose content is the concatenation of `parts`. */
export function element(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = concatBytes(...parts);
  const digits: number[] = [];
  for (let rest = content.length; rest > 0; rest >>>= 8) digits.unshift(rest & 0xff);
  const length = content.length < 0x80 ? [content.length] : [0x80 + digits.length, ...digits];
  return concatBytes(Uint8Array.of(tag, ...length), content);
}

/**
 * Parses the element at the beginning of `der`. Returns undefined if the element is incomplete, or if its
 * content is 16 MiB or longer. Also returns undefined if the length field is not in the shortest form,
 * because DER requires that form.
 */
export function firstElement(der: Uint8Array): DerElement | undefined {
  const [tag, first] = der;
  if (tag === undefined || first === undefined) return undefined;
  let start = 2;
  let length = first;
  if (first > 0x83) return undefined;
  if (first >= 0x80) {
    start += first - 0x80;
    length = der.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0);
    if (length < 0x80 || der[2] === 0) return undefined;
  }
  const end = start + length;
  if (der.length < end) return undefined;
  return { tag, content: der.subarray(start, end), whole: der.subarray(0, end) };
}
