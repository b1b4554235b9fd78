/**
 * Reads DER one element at a time. Revocation lists and OCSP responses are parsed in this way, because a list
 * of revoked certificates can be too long for the ASN.1 library.
 */
import { toHex } from '../../../core/bytes.js';
import { type DerElement, firstElement } from '../../../core/der.js';
import { refusal } from '../message-type.js';
import { elementOf, isShortest, notDerError, TAGS } from './values.js';

export const [ENUMERATED, UTC_TIME, GENERALIZED_TIME] = [0x0a, 0x17, 0x18];
export const TIMES: readonly number[] = [UTC_TIME, GENERALIZED_TIME];

/** Returns the constructed context-specific tag `[number]`. */
export const tagged = (number: number): number => 0xa0 + number;

/** The maximum size of a serial number. RFC 5280 allows 20 bytes, but some CAs use a few more. */
const MAX_SERIAL_BYTES = 64;

/**
 * Reads the members of a DER structure in order. The methods throw `CONTENT` for malformed input. `what`
 * names the structure in error messages.
 */
export class DerCursor {
  constructor(
    private rest: Uint8Array,
    readonly what: string,
  ) {}

  /** Returns a cursor over the members of `der`, which must be exactly one SEQUENCE. */
  static of(der: Uint8Array, what: string): DerCursor {
    const whole = new DerCursor(der, what);
    return whole.last(whole.enter(TAGS.sequence));
  }

  get isAtEnd(): boolean {
    return this.rest.length === 0;
  }

  /** Reads the next member if it has one of these tags, and returns undefined otherwise. */
  optional(...tags: readonly number[]): DerElement | undefined {
    if (!tags.includes(this.rest[0] ?? -1)) return undefined;
    const next = firstElement(this.rest);
    if (next === undefined) throw notDerError(this.what);
    this.rest = this.rest.subarray(next.whole.length);
    return next;
  }

  take(...tags: readonly number[]): DerElement {
    const next = this.optional(...tags);
    if (next === undefined) throw notDerError(this.what);
    return next;
  }

  enter(tag: number, what = this.what): DerCursor {
    return new DerCursor(this.take(tag).content, what);
  }

  /**
   * Asserts that the structure has been read completely, and returns `value`. Wrap the last read in this
   * call, as in `cursor.last(cursor.take(tag))`.
   */
  last<T>(value: T): T {
    if (!this.isAtEnd) throw notDerError(this.what);
    return value;
  }

  /**
   * Reads an optional BOOLEAN with this tag, and returns false if it is absent. An explicit false is
   * rejected, because DER requires a default value to be omitted.
   */
  flag(tag: number): boolean {
    const content = this.optional(tag)?.content;
    if (content !== undefined && toHex(content) !== 'ff') throw notDerError(this.what);
    return content !== undefined;
  }

  /** Reads a certificate's serial number, and returns it in hex. */
  serial(): string {
    const { content } = this.take(TAGS.integer);
    if (!isShortest(content)) throw notDerError(`a serial number in ${this.what}`);
    if (content.length > MAX_SERIAL_BYTES)
      throw refusal(`a serial number has more than ${MAX_SERIAL_BYTES} bytes`, 'use at most 20 bytes');
    return `${toHex(content)}${content[0]! < 0x80 ? '' : ' (negative)'}`;
  }
}

const TIME = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(\.\d{1,3})?Z$/;

/**
 * Converts a UTCTime or GeneralizedTime to seconds since 1970 (RFC 5280 §4.1.2.5). Milliseconds are accepted,
 * because some OCSP responders add them.
 */
export function secondsOf({ tag, content }: DerElement, what: string): number {
  const text = String.fromCharCode(...content.subarray(0, 20));
  const century = tag !== UTC_TIME ? '' : text < '50' ? '20' : '19';
  const [, year, month, day, hour, minute, second, fraction = ''] = TIME.exec(century + text) ?? [];
  const written = `${year}-${month}-${day}T${hour}:${minute}:${second}`;
  const millis = Date.parse(`${written}${fraction}Z`);
  // Check that the date exists, because `Date` turns 30 February into a day in March.
  const isReal = !Number.isNaN(millis) && new Date(millis).toISOString().startsWith(written);
  if (!TIMES.includes(tag) || !isReal || (tag === UTC_TIME && fraction !== ''))
    throw refusal(`${what} has a time that cannot be read`, 'write times in UTC, with seconds and a final Z');
  return millis / 1000;
}

/** Parses `der`, which must be exactly one time value, as seconds since 1970. */
export const secondsIn = (der: Uint8Array, what: string): number => secondsOf(elementOf(der, what), what);
