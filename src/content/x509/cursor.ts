/** Reads DER element by element. Lists of revoked certificates are too long for the ASN.1 library. */
import { toHex } from '../../core/bytes.js';
import { type DerElement, firstElement } from '../../core/der.js';
import { refusal } from '../kind.js';
import { elementOf, isShortest, notDer, TAGS } from './values.js';

export const [ENUMERATED, UTC_TIME, GENERALIZED_TIME] = [0x0a, 0x17, 0x18];
export const TIMES: readonly number[] = [UTC_TIME, GENERALIZED_TIME];

/** The tag `[number]` around other elements. */
export const tagged = (number: number): number => 0xa0 + number;

/** RFC 5280 allows 20 bytes, and some authorities use a few more. */
const MAX_SERIAL_BYTES = 64;

/** The members of a structure. Each method throws `CONTENT`, in which `what` names the structure. */
export class Cursor {
  constructor(
    private rest: Uint8Array,
    readonly what: string,
  ) {}

  /** The members of the SEQUENCE that is all of `der`. */
  static of(der: Uint8Array, what: string): Cursor {
    const whole = new Cursor(der, what);
    return whole.last(whole.enter(TAGS.sequence));
  }

  get isAtEnd(): boolean {
    return this.rest.length === 0;
  }

  /** The next member, if it has one of these tags. */
  optional(...tags: readonly number[]): DerElement | undefined {
    if (!tags.includes(this.rest[0] ?? -1)) return undefined;
    const next = firstElement(this.rest);
    if (next === undefined) throw notDer(this.what);
    this.rest = this.rest.subarray(next.whole.length);
    return next;
  }

  take(...tags: readonly number[]): DerElement {
    const next = this.optional(...tags);
    if (next === undefined) throw notDer(this.what);
    return next;
  }

  enter(tag: number, what = this.what): Cursor {
    return new Cursor(this.take(tag).content, what);
  }

  /** Returns `value`, if no member is left. */
  last<T>(value: T): T {
    if (!this.isAtEnd) throw notDer(this.what);
    return value;
  }

  /** Whether the next member is a BOOLEAN with this tag. DER leaves out one that is false. */
  flag(tag: number): boolean {
    const content = this.optional(tag)?.content;
    if (content !== undefined && toHex(content) !== 'ff') throw notDer(this.what);
    return content !== undefined;
  }

  /** A serial number in hex, as the reader of certificates shows it. */
  serial(): string {
    const { content } = this.take(TAGS.integer);
    if (!isShortest(content)) throw notDer(`a serial number in ${this.what}`);
    if (content.length > MAX_SERIAL_BYTES)
      throw refusal(`a serial number has more than ${MAX_SERIAL_BYTES} bytes`, 'use at most 20 bytes');
    return `${toHex(content)}${content[0]! < 0x80 ? '' : ' (negative)'}`;
  }
}

const TIME = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(\.\d{1,3})?Z$/;

/** A UTCTime or GeneralizedTime in seconds since 1970 (RFC 5280 §4.1.2.5). Some responders add milliseconds. */
export function secondsOf({ tag, content }: DerElement, what: string): number {
  const text = String.fromCharCode(...content.subarray(0, 20));
  const century = tag !== UTC_TIME ? '' : text < '50' ? '20' : '19';
  const [, year, month, day, hour, minute, second, fraction = ''] = TIME.exec(century + text) ?? [];
  const written = `${year}-${month}-${day}T${hour}:${minute}:${second}`;
  const millis = Date.parse(`${written}${fraction}Z`);
  // `Date` takes 30 February for a day in March.
  const isReal = !Number.isNaN(millis) && new Date(millis).toISOString().startsWith(written);
  if (!TIMES.includes(tag) || !isReal || (tag === UTC_TIME && fraction !== ''))
    throw refusal(`${what} has a time that cannot be read`, 'write times in UTC, with seconds and a final Z');
  return millis / 1000;
}

/** The time that is all of `der`. */
export const secondsIn = (der: Uint8Array, what: string): number => secondsOf(elementOf(der, what), what);
