/**
 * Encodes and decodes the binary messages and files of ecdsa-mpc. The format is canonical CBOR (RFC 8949
 * §4.2.1). This file also has zod schemas for fields that hold bytes, large integers and lists.
 *
 * Every value has exactly one valid encoding. The decoder refuses all other encodings of it.
 */
import * as cborg from 'cborg';
import { z } from 'zod';
import { bigintToBytes, bitLength, bytesToBigint, signedToBytes } from './bytes.js';
import { MpcError } from './errors.js';
import { memoized } from './memoized.js';
import { misplacedBytes } from './misplaced-bytes.js';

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

/** How deep arrays and maps may be nested. */
const MAX_DEPTH = 8;

/**
 * The maximum number of values in a message. Each list, map and map key counts as a value too. A limit on
 * bytes would not be enough, because a value that is encoded in one byte can take hundreds of bytes of
 * memory. No message from an honest party has more than 6,000 values.
 */
const MAX_VALUES = 16_384;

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

/**
 * Encodes `value` in canonical CBOR. The library cborg sorts map keys by the rule of the older RFC 7049,
 * unless told otherwise. That default is kept: for string keys it gives the same order as RFC 8949, and it is
 * twice as fast.
 */
export function encode(value: PlainData): Uint8Array {
  const bytes = cborg.encode(value);
  // The result may be a view into Node's shared buffer pool. Copy it in that case. Otherwise a caller that
  // keeps the result would keep the whole pool in memory, and a caller that transfers it to another thread
  // would transfer the whole pool.
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}

const DECODING: cborg.DecodeOptions = {
  strict: true,
  allowIndefinite: false,
  allowUndefined: false,
  allowBigInt: false,
};

/** Checks each value as it is read, before objects are built from it. Throws {@link UndecodableError}. */
class PlainTokenizer extends cborg.Tokenizer {
  #valuesLeft: number;
  /** The lists and maps that enclose the next value, each with the number of values that it still expects. */
  readonly #open: { readonly isMap: boolean; lacks: number }[] = [];

  constructor(bytes: Uint8Array, maxValues: number) {
    // Pass a plain `Uint8Array`, even if `bytes` is a `Buffer`. cborg extracts byte strings with `slice`, and
    // they must be copies. The `slice` method of a `Buffer` does not copy.
    super(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length), DECODING);
    this.#valuesLeft = maxValues;
  }

  override next(): cborg.Token {
    if (this.#valuesLeft-- === 0) throw new UndecodableError('has too many values');
    const start = this.pos();
    const token = super.next();
    if (token.type === cborg.Type.string) this.#keepByteOrderMark(token, start);
    const { type, value } = token;
    if (type === cborg.Type.float) throw new UndecodableError('has a floating-point number');

    while (this.#open.at(-1)?.lacks === 0) this.#open.pop();
    const around = this.#open.at(-1);
    const isKey = around?.isMap && around.lacks % 2 === 0;
    // V8 treats a key of digits as an array index, and allocates memory for all lower indices. Even the tiny
    // map {"999": 0} would take 12 kB.
    if (isKey && typeof value === 'string' && /^\d+$/.test(value))
      throw new UndecodableError('has a key of digits only');
    // zod silently drops the key `__proto__` from a map. The encodings with and without that key would then
    // give the same value, but each value must have only one encoding.
    if (isKey && value === '__proto__') throw new UndecodableError('has the key __proto__');
    if (around !== undefined) around.lacks -= 1;

    const isMap = type === cborg.Type.map;
    if (isMap || type === cborg.Type.array) this.#open.push({ isMap, lacks: isMap ? 2 * value : value });
    if (this.#open.length > MAX_DEPTH) throw new UndecodableError('nested too deeply');
    return token;
  }

  /**
   * Restores a byte order mark (U+FEFF) at the start of a string, which cborg drops. Otherwise such a string
   * could be stored but never read: `decode` encodes its result again, and would get different bytes.
   */
  #keepByteOrderMark(token: cborg.Token, start: number): void {
    const { data } = this;
    // The low five bits of the first byte are the string's length if they are below 24. The values 24 to 27
    // mean that the length follows in 1, 2, 4 or 8 bytes.
    const minor = data[start]! & 31;
    const first = start + 1 + (minor < 24 ? 0 : 1 << (minor - 24));
    if (minor > 0 && data[first] === 0xef)
      token.value = Buffer.from(data.subarray(first, this.pos())).toString();
  }
}

/**
 * Decodes `bytes` into plain data. Throws {@link UndecodableError} if the input is longer than `maxBytes`,
 * has more than `maxValues` values, or is not a canonical encoding. A higher `maxValues` than the default is
 * needed only for a party's own encrypted files.
 */
export function decode(bytes: Uint8Array, maxBytes: number, maxValues = MAX_VALUES): PlainData {
  if (bytes.length > maxBytes)
    throw new UndecodableError(`${bytes.length} bytes, at most ${maxBytes} allowed`);
  try {
    const tokenizer = new PlainTokenizer(bytes, maxValues);
    const value: PlainData = cborg.decode(bytes, { tokenizer, rejectDuplicateMapKeys: true });
    if (Buffer.compare(cborg.encode(value), bytes) !== 0)
      throw new UndecodableError('not the canonical encoding');
    return value;
  } catch (error) {
    if (error instanceof UndecodableError) throw error;
    throw new UndecodableError(error instanceof Error ? error.message : 'undecodable');
  }
}

/**
 * Decodes the output of {@link encode} without checks or limits. Use it only for bytes that this party has
 * encrypted and authenticated itself.
 */
export const decodeOwn = ({ buffer, byteOffset, length }: Uint8Array): unknown =>
  cborg.decode(new Uint8Array(buffer, byteOffset, length));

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

/**
 * An integer |x| < 2^bits, encoded as a byte string: a sign byte (0 or 1), then |x| as in
 * {@link naturalField}.
 */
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
 * A list of exactly `length` items. The list is read-only for the type checker, but is not frozen. zod's
 * `readonly()` is not used, because it tries to freeze even invalid input. If that input is a byte string,
 * freezing it throws a TypeError.
 */
export const listField = <T extends z.ZodType>(
  item: T,
  length: number,
): z.ZodType<readonly z.output<T>[], readonly z.input<T>[]> => z.array(item).length(length);

/**
 * Compiles `schema` with zod for faster validation, and caches the result. Compiling takes milliseconds. That
 * is worthwhile for schemas that are used each time a signature is made.
 */
export const compiled = memoized((schema: z.ZodType) => z.compile(schema)) as <S extends z.ZodType>(
  schema: S,
) => S;

/**
 * Decodes `bytes` and validates the value against `schema`. Throws {@link UndecodableError} if the value does
 * not fit, or if {@link decode} fails.
 */
export function decodeAs<S extends z.ZodType>(
  schema: S,
  bytes: Uint8Array,
  maxBytes: number,
  maxValues?: number,
): z.output<S> {
  const result = parse(schema, decode(bytes, maxBytes, maxValues));
  if (result.success) return result.data;
  const issue = result.error.issues[0];
  throw new UndecodableError(`${issue?.path.join('.') || 'message'}: ${issue?.message ?? 'does not fit'}`);
}

/**
 * Validates `value` with zod. For some data of the wrong type, such as bytes instead of a list, zod throws
 * instead of reporting an issue. Such an exception becomes an {@link UndecodableError}. But an
 * {@link MpcError} is rethrown unchanged, because it comes from one of this project's own schemas and not
 * from zod.
 */
function parse<S extends z.ZodType>(schema: S, value: PlainData) {
  const path = misplacedBytes(schema, value);
  if (path !== undefined)
    throw new UndecodableError(`${path.join('.') || 'message'}: bytes instead of a map`);
  try {
    return schema.safeParse(value);
  } catch (error) {
    if (error instanceof MpcError) throw error;
    throw new UndecodableError('message: has a wrong type');
  }
}

/** Encodes `value` according to `schema`. Throws if `value` does not fit. */
export const encodeAs = <S extends z.ZodType>(schema: S, value: z.output<S>): Uint8Array =>
  encode(z.encode(schema, value) as PlainData);

/** Returns a copy of plain data without the fields that are undefined, which a peer would refuse. */
export function withoutUndefined(value: unknown): PlainData {
  if (Array.isArray(value)) return value.map(withoutUndefined);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value as PlainData;
  const fields = Object.entries(value).filter(([, each]) => each !== undefined);
  return Object.fromEntries(fields.map(([name, each]) => [name, withoutUndefined(each)]));
}

/** Whether the schema only validates. Types that are not listed may convert. */
export const isPlain = memoized((schema: z.core.$ZodType): boolean => {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if (def.type === 'object') return Object.values(def.shape).every((each) => isPlain(each));
  if (def.type === 'union') return def.options.every((each) => isPlain(each));
  if (def.type === 'array') return isPlain(def.element);
  if (def.type === 'optional' || def.type === 'nullable') return isPlain(def.innerType);
  return ['string', 'number', 'boolean', 'literal', 'enum', 'null', 'custom'].includes(def.type);
});

/**
 * A faster {@link encodeAs} for a value that is already plain data. Such a value needs only validation, and
 * no conversion. zod can compile validation into fast code, but cannot compile conversion. Using this
 * function for the network messages of signing saves about 6 % of the daemons' CPU time.
 */
export const encodePlain = <T extends PlainData>(schema: z.ZodType<T>, value: T): Uint8Array =>
  encode(compiled(schema).parse(value));
