/**
 * docs/security/protocol.md §0, written from the text alone: the transcript hash, canonical CBOR, scalars and
 * points.
 */
import { createCipheriv, createHash } from 'node:crypto';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import type { CurveName } from './vectors.js';

export const bytesOf = (hex: string): Buffer => Buffer.from(hex, 'hex');
export const integerOf = (bytes: Uint8Array): bigint => BigInt(`0x0${Buffer.from(bytes).toString('hex')}`);
export const scalarOf = (hex: string): bigint => BigInt(`0x${hex}`);
export const fixed = (n: bigint, length = 32): Buffer => bytesOf(n.toString(16).padStart(2 * length, '0'));
const minimal = (n: bigint): Buffer =>
  n === 0n ? Buffer.of() : fixed(n, Math.ceil(n.toString(16).length / 2));

export const range = (count: number): number[] => [...new Array(count).keys()];
export const sum = (values: readonly bigint[]): bigint => values.reduce((a, b) => a + b, 0n);
export const sha256 = (bytes: Uint8Array): Buffer => createHash('sha256').update(bytes).digest();

export type Point = typeof p256.Point.BASE;
export type Field = Uint8Array | string | bigint | Point | readonly Field[];

/** SP 800-185 §2.3.1: a length in at least one byte, which the count of those bytes precedes or follows. */
const lengthOf = (bits: number): Buffer => (bits === 0 ? Buffer.of(0) : minimal(BigInt(bits)));

function encoded(field: Field): Buffer {
  if (typeof field === 'string') return encoded(Buffer.from(field));
  if (typeof field === 'bigint') return encoded(minimal(field));
  if (field instanceof Uint8Array) {
    const length = lengthOf(8 * field.length);
    return Buffer.concat([Buffer.of(length.length), length, field]);
  }
  if ('toBytes' in field) return encoded(field.toBytes(true));
  return Buffer.concat([BigInt(field.length), ...field].map(encoded));
}

export function H(tag: string, fields: readonly Field[], length = 32): Buffer {
  const bits = lengthOf(8 * length);
  const input = [...[`ecdsa-mpc/v1/${tag}`, ...fields].map(encoded), bits, Buffer.of(bits.length)];
  return createHash('shake256', { outputLength: length }).update(Buffer.concat(input)).digest();
}

export const stream = (tag: string, fields: readonly Field[], length: number): Buffer =>
  createCipheriv('aes-256-ctr', H(tag, fields), Buffer.alloc(16)).update(Buffer.alloc(length));

/** RFC 8949 §4.2.1, for lengths and numbers below 256. */
export function cbor(value: unknown): Buffer {
  const head = (major: number, n: number): Buffer =>
    n < 24 ? Buffer.of(32 * major + n) : Buffer.of(32 * major + 24, n);
  if (typeof value === 'number') return head(0, value);
  if (value instanceof Uint8Array) return Buffer.concat([head(2, value.length), value]);
  if (typeof value === 'string') return Buffer.concat([head(3, value.length), Buffer.from(value)]);
  if (Array.isArray(value)) return Buffer.concat([head(4, value.length), ...value.map(cbor)]);
  const entries = Object.entries(value as object).map((entry) => Buffer.concat(entry.map(cbor)));
  return Buffer.concat([head(5, entries.length), ...entries.sort(Buffer.compare)]);
}

export class Group {
  readonly noble: typeof p256;
  readonly q: bigint;

  constructor(readonly name: CurveName) {
    this.noble = name === 'P-256' ? p256 : secp256k1;
    this.q = this.noble.Point.Fn.ORDER;
  }

  mod = (n: bigint): bigint => ((n % this.q) + this.q) % this.q;
  over = (a: bigint, b: bigint): bigint => this.mod(a * this.noble.Point.Fn.inv(this.mod(b)));
  timesG = (k: bigint): Point => this.noble.Point.BASE.multiplyUnsafe(this.mod(k));
  /** 48 bytes mod q each. */
  scalars = (bytes: Buffer): bigint[] =>
    range(bytes.length / 48).map((k) => this.mod(integerOf(bytes.subarray(48 * k, 48 * k + 48))));
  hash = (tag: string, fields: readonly Field[]): bigint => this.scalars(H(tag, fields, 48))[0]!;
}

/** `value` as the file has it. */
export function shown(value: unknown): unknown {
  if (typeof value === 'bigint') return shown(fixed(value));
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (Array.isArray(value)) return value.map(shown);
  if (typeof value !== 'object' || value === null) return value;
  if ('toBytes' in value) return shown((value as Point).toBytes(true));
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, shown(each)]));
}
