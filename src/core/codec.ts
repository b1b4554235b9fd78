/**
 * The encoding of all messages and files: canonical CBOR (RFC 8949 §4.2.1) of plain data, and schema fields for integers
 * and lists.
 *
 * Every value has exactly one encoding. The decoder refuses all others.
 */
import * as cborg from 'cborg';
import { z } from 'zod';
import { bigintToBytes, bitLength, bytesToBigint, signedToBytes } from './bytes.js';
import { MpcError } from './errors.js';
import { memoized } from './memoized.js';

/** Data that can be encoded. Numbers are integers below 2^53 in magnitude; larger ones are encoded as byte strings. */
export type Plain =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Plain[]
  | { readonly [key: string]: Plain };

/** How deep arrays and maps may be nested. */
const MAX_DEPTH = 8;

/**
 * The input is not a canonical encoding, or does not fit its schema. The caller knows who sent it and whom to blame.
 * `reason` may quote the input, for example a map key. So control characters are replaced and the length is limited.
 */
export class UndecodableError extends Error {
  constructor(reason: string) {
    super(reason.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?').slice(0, 200));
    this.name = 'UndecodableError';
  }
}

/** `value` in canonical CBOR. cborg sorts keys as RFC 7049 does, which is the same order for texts, and twice as fast. */
export function encode(value: Plain): Uint8Array {
  const bytes = cborg.encode(value);
  // It may be a view of Node's shared buffer pool, which must not be kept or transferred.
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}

/** Throws {@link UndecodableError} unless `value` is plain data within the depth limit. */
function checkPlain(value: unknown, depth: number): asserts value is Plain {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return;
  if (typeof value === 'number' && Number.isSafeInteger(value) && !Object.is(value, -0)) return;
  if (value instanceof Uint8Array) return;
  if (typeof value !== 'object') throw new UndecodableError('contains a value that is not plain data');
  if (depth >= MAX_DEPTH) throw new UndecodableError('nested too deeply');
  for (const item of Array.isArray(value) ? value : Object.values(value)) checkPlain(item, depth + 1);
}

/**
 * The plain data that `bytes` encode.
 * Throws {@link UndecodableError} when they are longer than `maxBytes` or not a canonical encoding.
 */
export function decode(bytes: Uint8Array, maxBytes: number): Plain {
  if (bytes.length > maxBytes)
    throw new UndecodableError(`${bytes.length} bytes, at most ${maxBytes} allowed`);
  try {
    const value: unknown = cborg.decode(bytes, {
      strict: true,
      allowIndefinite: false,
      allowUndefined: false,
      allowInfinity: false,
      allowNaN: false,
      allowBigInt: false,
      rejectDuplicateMapKeys: true,
    });
    checkPlain(value, 0);
    if (Buffer.compare(cborg.encode(value), bytes) !== 0)
      throw new UndecodableError('not the canonical encoding');
    return value;
  } catch (error) {
    if (error instanceof UndecodableError) throw error;
    throw new UndecodableError(error instanceof Error ? error.message : 'undecodable');
  }
}

const byteString = z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'not a byte string');

/** A byte string of exactly `length` bytes. */
export const bytesField = (length: number) =>
  byteString.refine((value) => value.length === length, `not ${length} bytes long`);

/** An integer 0 ≤ x < 2^bits, encoded as a byte string: big-endian, as short as possible, empty for 0. */
export const naturalField = (bits: number) =>
  z.codec(
    byteString.refine(
      (value) => value.length <= Math.ceil(bits / 8) && value[0] !== 0,
      'not minimal or too long',
    ),
    z.bigint().refine((value) => value >= 0n && bitLength(value) <= bits, `not in 0 … 2^${bits} − 1`),
    { decode: (bytes) => bytesToBigint(bytes), encode: (value) => bigintToBytes(value) },
  );

/** An integer |x| < 2^bits, encoded as a byte string: a sign byte (0 or 1), then |x| as in {@link naturalField}. */
export const integerField = (bits: number) =>
  z.codec(
    byteString.refine(
      (value) =>
        value.length <= 1 + Math.ceil(bits / 8) &&
        value[1] !== 0 &&
        (value[0] === 0 || (value[0] === 1 && value.length > 1)),
      'not a sign byte and a minimal magnitude, or too long',
    ),
    z.bigint().refine((value) => bitLength(value) <= bits, `not within ±2^${bits}`),
    {
      decode: (bytes) => (bytes[0] === 1 ? -1n : 1n) * bytesToBigint(bytes.subarray(1)),
      encode: signedToBytes,
    },
  );

/**
 * A list of exactly `length` items. Read-only for the type checker only: zod's `readonly()` freezes any input, even if it
 * is not a list, and throws a TypeError for a byte string.
 */
export const listField = <T extends z.ZodType>(
  item: T,
  length: number,
): z.ZodType<readonly z.output<T>[], readonly z.input<T>[]> => z.array(item).length(length);

/** `schema`, compiled by zod at the first call. That takes milliseconds, and pays for what is parsed for every signature. */
export const compiled = memoized((schema: z.ZodType) => z.compile(schema)) as <S extends z.ZodType>(
  schema: S,
) => S;

/** The value that `bytes` encode, checked by `schema`. Throws {@link UndecodableError}. */
export function decodeAs<S extends z.ZodType>(schema: S, bytes: Uint8Array, maxBytes: number): z.output<S> {
  const result = parse(schema, decode(bytes, maxBytes));
  if (result.success) return result.data;
  const issue = result.error.issues[0];
  throw new UndecodableError(`${issue?.path.join('.') || 'message'}: ${issue?.message ?? 'does not fit'}`);
}

/**
 * The result of zod. For some data of a wrong type, such as bytes instead of a list, zod throws instead of reporting an
 * issue. An {@link MpcError} comes from a field of ours and is passed on.
 */
function parse<S extends z.ZodType>(schema: S, value: Plain) {
  try {
    return schema.safeParse(value);
  } catch (error) {
    if (error instanceof MpcError) throw error;
    throw new UndecodableError('message: has a wrong type');
  }
}

/**
 * What zod would add to a copy of its context, for every field. Node.js 20 makes a new hidden class for each such copy, which doubles
 * the time of encoding.
 */
const ENCODING: z.core.ParseContextInternal<z.core.$ZodIssue> = {
  direction: 'backward',
  async: false,
  skipChecks: false,
};

/** Whether `schema` is known to check values only, and to convert none. Then encoding is the same as parsing, which is faster. */
const onlyChecks = memoized((schema: z.core.$ZodType): boolean => {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  const all = (parts: readonly (z.core.$ZodType | undefined)[]) =>
    parts.every((part) => part === undefined || onlyChecks(part));
  switch (def.type) {
    case 'object':
      return all([...Object.values(def.shape), def.catchall]);
    case 'record':
      return all([def.keyType, def.valueType]);
    case 'union':
      return all(def.options);
    case 'array':
      return onlyChecks(def.element);
    case 'nullable':
      return onlyChecks(def.innerType);
    default:
      return ['boolean', 'custom', 'enum', 'literal', 'never', 'number', 'string'].includes(def.type);
  }
});

/** The encoding of `value` by `schema`. Throws when `value` does not fit. */
export const encodeAs = <S extends z.ZodType>(schema: S, value: z.output<S>): Uint8Array =>
  encode((onlyChecks(schema) ? schema.parse(value) : z.encode(schema, value, ENCODING)) as Plain);
