/**
 * Parses DER values (X.690) and formats them as text. This code handles the parts of X.509 for which the
 * ASN.1 library has no type.
 */
import { isUtf8 } from 'node:buffer';
import { bytesToBigint, toHex } from '../../../core/bytes.js';
import { type DerElement, element, sequenceOf } from '../../../core/der.js';
import type { MpcError } from '../../../core/errors.js';
import { refusal } from '../message-type.js';
import { IDENTIFIER_WORDS } from './identifiers.js';

export const TAGS = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  null: 0x05,
  identifier: 0x06,
  sequence: 0x30,
  set: 0x31,
} as const;

const UTF8 = 0x0c;
const TELETEX = 0x14;
const BMP = 0x1e;
/** NumericString, PrintableString, IA5String, UTCTime, GeneralizedTime, VisibleString and GeneralString. */
const ASCII = [0x12, 0x13, 0x16, 0x17, 0x18, 0x1a, 0x1b];
const CONSTRUCTED = 0x20;
const CLASS = 0xc0;
const CONTEXT = 0x80;
const NUMBER = 0x1f;

const MAX_DEPTH = 16;
/**
 * The maximum size of a number that is converted to decimal, because the conversion takes quadratic time.
 * Longer integers are shown in hex, and longer object identifiers are rejected.
 */
const MAX_NUMBER_BYTES = 128;

export const notDerError = (what: string): MpcError =>
  refusal(`${what} is not encoded in DER as X.509 describes it`, 'use an X.509 library for the encoding');

export function elementsIn(bytes: Uint8Array, what: string): readonly DerElement[] {
  const elements = sequenceOf(element(TAGS.sequence, bytes));
  if (elements === undefined || elements.some(({ tag }) => tag === 0 || (tag & NUMBER) === NUMBER))
    throw notDerError(what);
  return elements;
}

/** Parses `der` as exactly one element. If `tag` is given, the element must have that tag. */
export function elementOf(der: Uint8Array, what: string, tag?: number): DerElement {
  const [first, ...others] = elementsIn(der, what);
  if (first === undefined || others.length > 0 || first.tag !== (tag ?? first.tag)) throw notDerError(what);
  return first;
}

/** The members of a SEQUENCE. */
export function membersOf({ tag, content }: DerElement, what: string): readonly DerElement[] {
  if (tag !== TAGS.sequence) throw notDerError(what);
  return elementsIn(content, what);
}

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

/**
 * Returns the text of a string element. Returns undefined for other types, and for bytes that are not valid
 * for the string type.
 */
export function stringOf({ tag, content }: DerElement): string | undefined {
  if (tag === UTF8) return isUtf8(content) ? Buffer.from(content).toString('utf8') : undefined;
  if (tag === BMP)
    return content.length % 2 === 0 ? Buffer.from(content).swap16().toString('utf16le') : undefined;
  const isText = tag === TELETEX || (ASCII.includes(tag) && content.every((byte) => byte < 0x80));
  return isText ? latin1(content) : undefined;
}

export function textIn(der: Uint8Array, what: string): string {
  const text = stringOf(elementOf(der, what));
  if (text === undefined) throw notDerError(what);
  return text;
}

/** Returns an object identifier in dotted notation. */
export function identifierOf({ tag, content }: DerElement, what: string): string {
  if (tag !== TAGS.identifier || (content.at(-1) ?? 0x80) >= 0x80) throw notDerError(what);
  if (content.length > MAX_NUMBER_BYTES)
    throw refusal(
      `${what} has an object identifier of more than ${MAX_NUMBER_BYTES} bytes`,
      'use a shorter one',
    );
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of content) {
    if (arc === 0n && byte === 0x80) throw notDerError(what);
    arc = arc * 128n + BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    arcs.push(arc);
    arc = 0n;
  }
  const [first = 0n, ...others] = arcs;
  // The first two numbers X.Y are encoded together as 40 * X + Y, where X is at most 2.
  const root = first < 80n ? first / 40n : 2n;
  return [root, first - 40n * root, ...others].join('.');
}

/** Whether `content` is an INTEGER in as few bytes as possible. */
export function isShortest(content: Uint8Array): boolean {
  const [first, second] = content;
  return first !== undefined && (second === undefined || first !== (second < 0x80 ? 0 : 0xff));
}

/**
 * Returns the names of the bits that are set in a BIT STRING.
 *
 * DER requires the last bit of the string to be 1. Some CAs end it with zeros, so that is accepted too
 * (`isWhole`) if the string has 8, 9 or 16 bits. Nine is the number of flags in the extension "key usage".
 *
 * The unused bits of the last byte must be zero, because some verifiers read them as flags.
 */
export function flagsIn(der: Uint8Array, names: readonly string[], what: string): readonly string[] {
  const [unused, ...bytes] = elementOf(der, what, TAGS.bits).content;
  const last = bytes.at(-1) ?? 0;
  if (unused === 0 && bytes.every((byte) => byte === 0))
    throw refusal(`${what} is empty`, 'set a bit, or leave it out');
  const isWhole = unused === 0 || (unused === 7 && last === 0 && bytes.length === 2 && bytes[0] !== 0);
  // `31 - Math.clz32(last & -last)` is the number of trailing zero bits in `last`.
  if (bytes.length > 2 || !(isWhole || (last !== 0 && 31 - Math.clz32(last & -last) === unused)))
    throw notDerError(what);
  return Array.from({ length: 8 * bytes.length }, (_, bit) => names[bit] ?? `bit ${bit}`).filter(
    (_, bit) => bytes[bit >> 3]! & (0x80 >> (bit % 8)),
  );
}

function primitiveText(value: DerElement, what: string): string {
  const { tag, content } = value;
  if (tag === TAGS.identifier) {
    const id = identifierOf(value, what);
    return IDENTIFIER_WORDS.get(id) ?? id;
  }
  if (tag === TAGS.integer && !isShortest(content)) throw notDerError(what);
  if (tag === TAGS.integer && content.length <= MAX_NUMBER_BYTES)
    return String(BigInt.asIntN(8 * content.length, bytesToBigint(content)));
  if (tag === TAGS.null && content.length === 0) return 'null';
  if (tag === TAGS.boolean && content.length === 1 && [0, 0xff].includes(content[0]!))
    return String(content[0] !== 0);
  if (tag === TAGS.null || tag === TAGS.boolean) throw notDerError(what);
  const text = stringOf(value);
  if (text !== undefined) return JSON.stringify(text);
  const isText = /^[ -~]*$/.test(latin1(content));
  return `${tagText(tag)} ${isText ? JSON.stringify(latin1(content)) : toHex(content)}`;
}

function tagText(tag: number): string {
  if ((tag & CLASS) === CONTEXT) return `[${tag & NUMBER}]`;
  const words: Readonly<Record<number, string>> = { 3: 'bits', 4: 'bytes', 48: '', 49: 'set' };
  return words[tag] ?? `tag ${tag}`;
}

/**
 * Formats a whole value as one line, with the members of a structure in parentheses. The result must be
 * escaped before it is shown.
 */
export function valueText(value: DerElement, what: string, depth = 1): string {
  const { tag, content } = value;
  if ((tag & CONSTRUCTED) === 0) return primitiveText(value, what);
  if ((tag & CLASS) === 0 && tag !== TAGS.sequence && tag !== TAGS.set) throw notDerError(what);
  if (depth > MAX_DEPTH)
    throw refusal(`${what} is nested more than ${MAX_DEPTH} deep`, 'use a flatter value');
  const members = elementsIn(content, what).map((member) => valueText(member, what, depth + 1));
  return `${tagText(tag)}(${members.join(', ')})`;
}

/** Parses `der` as exactly one element, and formats it with {@link valueText}. */
export const derText = (der: Uint8Array | ArrayBuffer, what: string, tag?: number): string =>
  valueText(elementOf(new Uint8Array(der), what, tag), what);
