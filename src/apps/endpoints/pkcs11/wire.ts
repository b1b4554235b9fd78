/**
 * Version 0 of the RPC protocol with which the library p11-kit forwards an application's PKCS#11 calls to the
 * daemon. See rpc-transport.c and rpc-message.c in p11-kit. All numbers are big-endian.
 *
 * - Each side first sends its protocol version as one byte. After that, it sends each call or response as one
 *   frame.
 * - A frame starts with a header of three numbers: a tag, the length of the options, and the length of the
 *   body. The options and the body follow. The tag pairs a call with its response. The daemon ignores the
 *   options.
 * - A body has three parts: the function number, a "type string" that lists the types of the fields, and the
 *   fields.
 */
import { concatBytes, viewOf } from '../../../core/bytes.js';
import { UndecodableError } from '../../../core/codec.js';
import { CollectedBytes } from '../../../core/collected-bytes.js';
import { CKR, Pkcs11Error } from './constants.js';

/** The longest message that a daemon signs. */
export const MAX_MESSAGE_BYTES = 1024 * 1024;
/** The maximum combined size of a frame's options and body. */
export const MAX_FRAME_BYTES = MAX_MESSAGE_BYTES + 4096;

const HEADER_BYTES = 12;
/** The value that encodes a null pointer in a length or mechanism field. */
export const NULL = 0xffffffff;

/**
 * The protocol version that the endpoint sends as its first byte. Clients with a later version fall back to
 * version 0.
 */
export const GREETING = Uint8Array.of(0);

export interface Pkcs11Frame {
  readonly tag: number;
  readonly body: Uint8Array;
}

export class Pkcs11FrameSplitter {
  readonly #collected = new CollectedBytes();
  /** The part of the stream that is being collected. `#size` is its expected size. */
  #part: 'greeting' | 'header' | 'content' = 'greeting';
  #size = GREETING.length;
  #tag = 0;
  #optionBytes = 0;

  /** The number of buffered bytes of the incomplete frame. */
  get held(): number {
    return this.#collected.length;
  }

  /**
   * Yields the frames that `chunk` completes. Throws {@link UndecodableError} as soon as a header announces a
   * frame that is too long.
   */
  *add(chunk: Uint8Array): Generator<Pkcs11Frame> {
    for (let rest = chunk; ;) {
      const missing = this.#size - this.#collected.length;
      this.#collected.add(rest.subarray(0, missing));
      if (rest.length < missing) return;
      rest = rest.subarray(missing);
      const bytes = this.#collected.take();
      const part = this.#part;
      if (part === 'header') this.#expectContent(viewOf(bytes));
      else [this.#part, this.#size] = ['header', HEADER_BYTES];
      if (part === 'content') yield { tag: this.#tag, body: bytes.subarray(this.#optionBytes) };
    }
  }

  #expectContent(header: DataView): void {
    this.#part = 'content';
    this.#tag = header.getUint32(0);
    this.#optionBytes = header.getUint32(4);
    this.#size = this.#optionBytes + header.getUint32(8);
    if (this.#size > MAX_FRAME_BYTES)
      throw new UndecodableError(`a call has ${this.#size} bytes, and a message to sign has at most 1 MiB`);
  }
}

export const frameOf = ({ tag, body }: Pkcs11Frame): Uint8Array =>
  concatBytes(uint32(tag), uint32(0), uint32(body.length), body);

export const malformed = (why: string): Pkcs11Error => new Pkcs11Error(CKR.ARGUMENTS_BAD, `a call ${why}`);

/** Reads the fields of a call. Each method throws {@link Pkcs11Error} if its field is truncated. */
export class Pkcs11FieldReader {
  #rest: Uint8Array;

  constructor(body: Uint8Array) {
    this.#rest = body;
  }

  get left(): number {
    return this.#rest.length;
  }

  take(count: number): Uint8Array {
    if (count < 0 || count > this.left) throw malformed('is cut off');
    const part = this.#rest.subarray(0, count);
    this.#rest = this.#rest.subarray(count);
    return part;
  }

  byte(): number {
    return this.take(1)[0]!;
  }

  uint32(): number {
    return viewOf(this.take(4)).getUint32(0);
  }

  /**
   * Reads a `CK_ULONG`. Values above 2^53 are rounded, which is harmless because no such value is meaningful
   * here.
   */
  ulong(): number {
    return Number(viewOf(this.take(8)).getBigUint64(0));
  }

  /** Reads a length-prefixed byte string. */
  sized(): Uint8Array {
    const length = this.uint32();
    return this.take(length === NULL ? 0 : length);
  }

  /** Reads a byte array, which has the type `ay` in p11-kit's protocol. */
  bytes(): Uint8Array {
    // The first byte says whether the array's content is present. If it is not, only a length follows.
    if (this.byte() === 1) return this.sized();
    if (this.uint32() !== 0) throw malformed('has a length without its bytes');
    return new Uint8Array();
  }

  /**
   * Reads the capacity of the caller's output buffer, in items. Returns 0 if the caller only asks for the
   * required length.
   */
  bufferCapacity(): number {
    const capacity = this.uint32();
    return capacity === NULL ? 0 : capacity;
  }

  /** Throws if any bytes are left unread. */
  end(): void {
    if (this.left > 0) throw malformed('has bytes after its fields');
  }
}

/**
 * An encoded field of a response. `type` is the code for the field's type, such as `u`. The codes of all
 * fields together form the response's type string.
 */
export interface Pkcs11ResponseField {
  readonly type: string;
  readonly bytes: Uint8Array;
}

export function uint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  viewOf(bytes).setUint32(0, value);
  return bytes;
}

export const uint64 = (value: number): Uint8Array =>
  concatBytes(uint32(Math.floor(value / 2 ** 32)), uint32(value % 2 ** 32));

export const sized = (bytes: Uint8Array): Uint8Array => concatBytes(uint32(bytes.length), bytes);

const field = (type: string, ...parts: readonly Uint8Array[]): Pkcs11ResponseField => ({
  type,
  bytes: concatBytes(...parts),
});

const ABSENT = Uint8Array.of(0);
const PRESENT = Uint8Array.of(1);

export const ulong = (value: number): Pkcs11ResponseField => field('u', uint64(value));

/** `CK_UNAVAILABLE_INFORMATION`. */
export const UNAVAILABLE: Pkcs11ResponseField = field('u', uint32(NULL), uint32(NULL));

export const version = (major: number, minor: number): Pkcs11ResponseField =>
  field('v', Uint8Array.of(major, minor));

/** Encodes ASCII text, truncated or padded with spaces to `size` bytes. */
export const padded = (text: string, size: number): Pkcs11ResponseField =>
  field('s', sized(Buffer.from(text.padEnd(size).slice(0, size), 'latin1')));

/**
 * Encodes an array of `CK_ULONG`. `capacity` is the number of values that fit into the caller's buffer. If
 * the buffer is too small, encodes only the number of values.
 */
export const ulongs = (values: readonly number[], capacity: number): Pkcs11ResponseField =>
  values.length > capacity
    ? field('au', ABSENT, uint32(values.length))
    : field('au', PRESENT, uint32(values.length), ...values.map(uint64));

export const byteArray = (bytes: Uint8Array): Pkcs11ResponseField => field('ay', PRESENT, sized(bytes));

/** Encodes only the length of a byte array, for a caller whose buffer is too small. */
export const lengthOnly = (length: number): Pkcs11ResponseField => field('ay', ABSENT, uint32(length));

/** The value of an attribute: a `CK_BBOOL`, a `CK_ULONG`, or bytes. */
export type Pkcs11AttributeValue = boolean | number | Uint8Array;

/** The size of a value in the memory of a 64-bit client. */
export const sizeOf = (value: Pkcs11AttributeValue): number =>
  typeof value === 'boolean' ? 1 : typeof value === 'number' ? 8 : value.length;

const valueBytes = (value: Pkcs11AttributeValue): Uint8Array =>
  typeof value === 'boolean'
    ? Uint8Array.of(Number(value))
    : typeof value === 'number'
      ? uint64(value)
      : sized(value);

/** Encodes pairs of attribute type and value. An undefined value is encoded as unavailable. */
export const attributeArray = (
  attributes: readonly (readonly [number, Pkcs11AttributeValue | undefined])[],
): Pkcs11ResponseField =>
  field(
    'aA',
    uint32(attributes.length),
    ...attributes.map(([type, value]) =>
      value === undefined
        ? concatBytes(uint32(type), ABSENT)
        : concatBytes(uint32(type), PRESENT, uint32(sizeOf(value)), valueBytes(value)),
    ),
  );

/** Encodes the body of a successful response to the function with the number `call`. */
export const answerOf = (call: number, fields: readonly Pkcs11ResponseField[]): Uint8Array =>
  concatBytes(
    uint32(call),
    sized(Buffer.from(fields.map(({ type }) => type).join(''))),
    ...fields.map(({ bytes }) => bytes),
  );

/** Encodes the body of an error response with the PKCS#11 return value `code`. */
export const failureOf = (code: number): Uint8Array => answerOf(0, [ulong(code)]);
