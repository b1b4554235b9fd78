/**
 * Encodes and decodes the binary messages and files of ecdsa-mpc. The format is canonical CBOR (RFC 8949
 * §4.2.1). This file also has zod schemas for fields that hold bytes, large integers and lists.
 *
 * Every value has exactly one valid encoding. The decoder refuses all other encodings of it.
 */
import * as cborg from 'cborg';
import { z } from 'zod';
import { compilesSchemas } from '#platform';
import { bigintToBytes, bitLength, bytesToBigint, exactText, signedToBytes } from './bytes.js';
import { CborReader, type PlainData, UndecodableError } from './cbor-reader.js';
import { writeCbor } from './cbor-writer.js';
import { MpcError } from './errors.js';
import { memoized } from './memoized.js';
import { misplacedBytes } from './misplaced-bytes.js';

export { type PlainData, UndecodableError };

/**
 * The maximum number of values in a message. Each list, map and map key counts as a value too. A limit on
 * bytes would not be enough, because a value that is encoded in one byte can take hundreds of bytes of
 * memory. No message from an honest party has more than 6,000 values, except a payment request.
 */
const MAX_VALUES = 16_384;

/**
 * Encodes `value` in canonical CBOR. The library cborg encodes what {@link writeCbor} cannot. It sorts map
 * keys by the rule of the older RFC 7049, which gives the same order as RFC 8949 for string keys.
 */
export function encode(value: PlainData): Uint8Array {
  const written = writeCbor(value);
  if (written) return written;
  const bytes = cborg.encode(value);
  // The result may be a view into Node's shared buffer pool. Copy it in that case. Otherwise a caller that
  // keeps the result would keep the whole pool in memory, and a caller that transfers it to another thread
  // would transfer the whole pool.
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}

/**
 * Decodes `bytes` into plain data. Throws {@link UndecodableError} if the input is longer than `maxBytes`,
 * has more than `maxValues` values, or is not a canonical encoding. A higher `maxValues` than the default is
 * needed only for payment requests, and for a party's own encrypted files.
 */
export function decode(bytes: Uint8Array, maxBytes: number, maxValues = MAX_VALUES): PlainData {
  if (bytes.length > maxBytes)
    throw new UndecodableError(`${bytes.length} bytes, at most ${maxBytes} allowed`);
  return new CborReader(bytes, maxValues).read();
}

/** The tokenizer of cborg, except that a text keeps a byte order mark at its start, which cborg drops. */
class ExactTokenizer extends cborg.Tokenizer {
  override next(): cborg.Token {
    const start = this.pos();
    const token = super.next();
    if (token.type !== cborg.Type.string) return token;
    // The five low bits of the first byte say how many further bytes hold the length (RFC 8949 §3).
    const minor = this.data[start]! & 31;
    const first = start + 1 + (minor < 24 ? 0 : 1 << (minor - 24));
    // In UTF-8, a byte order mark begins with this byte.
    if (this.data[first] !== 0xef) return token;
    return new cborg.Token(token.type, exactText(this.data.subarray(first, this.pos())), token.encodedLength);
  }
}

/**
 * Decodes the output of {@link encode} without checks or limits. Use it only for bytes that this party has
 * encrypted and authenticated itself. {@link decode} cannot replace it, because stored values may have what
 * that function refuses, such as fractions.
 */
export function decodeOwn({ buffer, byteOffset, length }: Uint8Array): unknown {
  const bytes = new Uint8Array(buffer, byteOffset, length);
  return cborg.decode(bytes, {
    tokenizer: new ExactTokenizer(bytes, { allowBigInt: true, allowUndefined: true }),
  });
}

export const byteString = z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'not a byte string');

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
export const compiled = memoized((schema: z.ZodType) => (compilesSchemas ? z.compile(schema) : schema)) as <
  S extends z.ZodType,
>(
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
