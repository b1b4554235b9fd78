/**
 * Version 0 of p11-kit's RPC protocol (its files rpc-transport.c and rpc-message.c). Each side first sends one byte, its version.
 * Frames follow: a tag that pairs a call with its answer, the lengths of options and body, and these two. A body has the number
 * of the function, a text that names the types of the fields, and the fields. All numbers are big-endian.
 */
import { concatBytes, viewOf } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import { CollectedBytes } from '../../core/collected-bytes.js';
import { CallError, CKR } from './constants.js';

/** The longest message that a daemon signs. */
export const MAX_MESSAGE_BYTES = 1024 * 1024;
/** Options and body of a frame together. */
export const MAX_FRAME_BYTES = MAX_MESSAGE_BYTES + 4096;

const HEADER_BYTES = 12;
/** Stands for a null pointer, in the place of a length or a mechanism. */
export const NULL = 0xffffffff;

/** The endpoint's first byte. Clients of all later versions go down to version 0. */
export const GREETING = Uint8Array.of(0);

export interface Frame {
  readonly tag: number;
  readonly body: Uint8Array;
}

/** Cuts what a client sends into frames. */
export class Frames {
  readonly #collected = new CollectedBytes();
  /** What is being collected, and its size. */
  #part: 'greeting' | 'header' | 'content' = 'greeting';
  #size = GREETING.length;
  #tag = 0;
  #optionBytes = 0;

  /** How many bytes wait for the rest of their frame. */
  get held(): number {
    return this.#collected.length;
  }

  /** The frames that `chunk` completes. Throws {@link UndecodableError} at the header of a frame that is too long. */
  *add(chunk: Uint8Array): Generator<Frame> {
    for (let rest = chunk; ; ) {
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

export const frameOf = ({ tag, body }: Frame): Uint8Array =>
  concatBytes(uint32(tag), uint32(0), uint32(body.length), body);

export const malformed = (why: string): CallError => new CallError(CKR.ARGUMENTS_BAD, `a call ${why}`);

/** Reads the fields of a call. Each method throws {@link CallError} when its field is cut off. */
export class Fields {
  #rest: Uint8Array;

  constructor(body: Uint8Array) {
    this.#rest = body;
  }

  /** How many bytes have not been read. */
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

  /** A `CK_ULONG`. Numbers beyond 2^53 are rounded: none of them means anything here. */
  ulong(): number {
    return Number(viewOf(this.take(8)).getBigUint64(0));
  }

  /** Bytes after their length. */
  sized(): Uint8Array {
    const length = this.uint32();
    return this.take(length === NULL ? 0 : length);
  }

  /** A field of the type `ay`. */
  bytes(): Uint8Array {
    if (this.byte() === 1) return this.sized();
    if (this.uint32() !== 0) throw malformed('has a length without its bytes');
    return new Uint8Array();
  }

  /** For how many items the caller's buffer has room. 0 when the caller asks for the length. */
  room(): number {
    const room = this.uint32();
    return room === NULL ? 0 : room;
  }

  /** Throws unless all has been read. */
  end(): void {
    if (this.left > 0) throw malformed('has bytes after its fields');
  }
}

/** A field of an answer. `type` is its part of the text that names the types. */
export interface Field {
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

const field = (type: string, ...parts: readonly Uint8Array[]): Field => ({
  type,
  bytes: concatBytes(...parts),
});

const [ABSENT, PRESENT] = [Uint8Array.of(0), Uint8Array.of(1)];

export const ulong = (value: number): Field => field('u', uint64(value));

/** `CK_UNAVAILABLE_INFORMATION`. */
export const UNAVAILABLE: Field = field('u', uint32(NULL), uint32(NULL));

export const version = (major: number, minor: number): Field => field('v', Uint8Array.of(major, minor));

/** ASCII, cut or filled with blanks to `size` bytes. */
export const padded = (text: string, size: number): Field =>
  field('s', sized(Buffer.from(text.padEnd(size).slice(0, size), 'latin1')));

/** The values, or their count alone when the caller has too little room. */
export const ulongs = (values: readonly number[], room: number): Field =>
  values.length > room
    ? field('au', ABSENT, uint32(values.length))
    : field('au', PRESENT, uint32(values.length), ...values.map(uint64));

export const byteArray = (bytes: Uint8Array): Field => field('ay', PRESENT, sized(bytes));

/** The answer to a caller who has too little room for so many bytes. */
export const lengthOnly = (length: number): Field => field('ay', ABSENT, uint32(length));

/** The value of an attribute: a `CK_BBOOL`, a `CK_ULONG`, or bytes. */
export type Value = boolean | number | Uint8Array;

/** The size of a value in the memory of a 64-bit client. */
export const sizeOf = (value: Value): number =>
  typeof value === 'boolean' ? 1 : typeof value === 'number' ? 8 : value.length;

const valueBytes = (value: Value): Uint8Array =>
  typeof value === 'boolean'
    ? Uint8Array.of(Number(value))
    : typeof value === 'number'
      ? uint64(value)
      : sized(value);

/** Attributes by their types. `undefined` is a value that the caller does not get. */
export const attributeArray = (attributes: readonly (readonly [number, Value | undefined])[]): Field =>
  field(
    'aA',
    uint32(attributes.length),
    ...attributes.map(([type, value]) =>
      value === undefined
        ? concatBytes(uint32(type), ABSENT)
        : concatBytes(uint32(type), PRESENT, uint32(sizeOf(value)), valueBytes(value)),
    ),
  );

/** The body of the answer to the function with that number. */
export const answerOf = (call: number, fields: readonly Field[]): Uint8Array =>
  concatBytes(
    uint32(call),
    sized(Buffer.from(fields.map(({ type }) => type).join(''))),
    ...fields.map(({ bytes }) => bytes),
  );

/** The body of an answer with a return value other than `CKR_OK`. */
export const failureOf = (code: number): Uint8Array => answerOf(0, [ulong(code)]);
