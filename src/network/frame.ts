/**
 * The frames inside a TLS connection.
 *
 *     length (4 bytes, of what follows) ‖ kind (1 byte) ‖ body
 *
 * Numbers have 6 bytes. All integers are big-endian. The decoder checks kind and length together before it waits for the
 * body. So a peer cannot make it hold more than that kind of frame may have.
 */
import { invariant } from '../core/errors.js';
import { MAX_FRAME_BYTES, MAX_HELLO_BYTES, MAX_MESSAGE_BYTES } from './limits.js';

const HEADER_BYTES = 5;
const NUMBER_BYTES = 6;

/**
 * - `hello`: who sends, and where to resume (hello.ts). Always the first frame, and only the first.
 * - `refusal`: why the connection cannot be used (refusal.ts). The last frame of its sender.
 * - `message`: one message of a caller, numbered from 1 in each direction.
 * - `ack`: all messages up to this number were delivered.
 * - `ping`, `pong`: the peer answers each ping with a pong of the same number.
 * - `bye`: the sender leaves on purpose. Its last frame.
 */
export type Frame =
  | { readonly kind: 'hello'; readonly body: Uint8Array }
  | { readonly kind: 'refusal'; readonly body: Uint8Array }
  | { readonly kind: 'message'; readonly number: number; readonly body: Uint8Array }
  | { readonly kind: 'ack'; readonly number: number }
  | { readonly kind: 'ping'; readonly number: number }
  | { readonly kind: 'pong'; readonly number: number }
  | { readonly kind: 'bye' };

type Kind = Frame['kind'];

interface Layout {
  readonly code: number;
  readonly numbered: boolean;
  /** The least and the most bytes after the number. */
  readonly body: readonly [least: number, most: number];
}

/** `hello` and `refusal` keep their codes for ever, so that different versions can still refuse each other. */
const LAYOUTS: Readonly<Record<Kind, Layout>> = {
  hello: { code: 1, numbered: false, body: [1, MAX_HELLO_BYTES] },
  refusal: { code: 2, numbered: false, body: [1, 64] },
  message: { code: 3, numbered: true, body: [1, MAX_MESSAGE_BYTES] },
  ack: { code: 4, numbered: true, body: [0, 0] },
  ping: { code: 5, numbered: true, body: [0, 0] },
  pong: { code: 6, numbered: true, body: [0, 0] },
  bye: { code: 7, numbered: false, body: [0, 0] },
};

const KIND_BY_CODE: ReadonlyMap<number, Kind> = new Map(
  (Object.keys(LAYOUTS) as Kind[]).map((kind) => [LAYOUTS[kind].code, kind]),
);

/** Bytes that are no frame. Their sender is faulty, or no party. */
export class FrameError extends Error {
  constructor(reason: string) {
    super(reason);
    this.name = 'FrameError';
  }
}

/** The bytes of `frame`, in parts to write one after the other. The body of a message is not copied. */
export function encodeFrame(frame: Frame): Uint8Array[] {
  const { code, numbered, body } = LAYOUTS[frame.kind];
  const rest = 'body' in frame ? frame.body : new Uint8Array(0);
  invariant(rest.length >= body[0] && rest.length <= body[1], `a ${frame.kind} of ${rest.length} bytes`);
  const head = Buffer.alloc(HEADER_BYTES + (numbered ? NUMBER_BYTES : 0));
  head.writeUInt32BE(head.length - 4 + rest.length, 0);
  head.writeUInt8(code, 4);
  if ('number' in frame) head.writeUIntBE(frame.number, HEADER_BYTES, NUMBER_BYTES);
  return rest.length === 0 ? [head] : [head, rest];
}

/**
 * Cuts a byte stream into frames. It holds at most one unfinished frame and the last chunk, in one buffer of at most twice
 * the size that they ever had. A peer that sends tiny pieces does not cost more.
 */
export class FrameDecoder {
  #buffer = Buffer.alloc(0);
  /** Where the held bytes begin and end in the buffer. */
  #start = 0;
  #end = 0;
  #first = true;

  push(chunk: Uint8Array): void {
    if (this.#end + chunk.length > this.#buffer.length) this.#makeRoom(chunk.length);
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** The next whole frame, or `undefined` until more is pushed. Throws {@link FrameError}, and then always. */
  next(): Frame | undefined {
    if (this.#end - this.#start < HEADER_BYTES) return undefined;
    const length = this.#buffer.readUInt32BE(this.#start);
    const kind = this.#checkHeader(this.#buffer.readUInt8(this.#start + 4), length);
    const end = this.#start + 4 + length;
    if (this.#end < end) return undefined;
    const frame = parse(kind, this.#buffer.subarray(this.#start + HEADER_BYTES, end));
    this.#start = end;
    this.#first = false;
    return frame;
  }

  #makeRoom(length: number): void {
    const held = this.#buffer.subarray(this.#start, this.#end);
    const size = 2 * (held.length + length);
    if (size > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(size);
    this.#buffer.set(held);
    this.#start = 0;
    this.#end = held.length;
  }

  /** The kind in a header. Throws when its length or its place in the stream does not fit. */
  #checkHeader(code: number, length: number): Kind {
    if (length > MAX_FRAME_BYTES) throw new FrameError(`a frame of ${length} bytes announced`);
    const kind = KIND_BY_CODE.get(code);
    if (kind === undefined) throw new FrameError(`a frame of unknown kind ${code}`);
    if ((kind === 'hello') !== this.#first && kind !== 'refusal') {
      throw new FrameError(this.#first ? `a ${kind} before the hello` : 'a second hello');
    }
    const { numbered, body } = LAYOUTS[kind];
    const rest = length - 1 - (numbered ? NUMBER_BYTES : 0);
    if (rest < body[0] || rest > body[1]) throw new FrameError(`a ${kind} of ${length} bytes announced`);
    return kind;
  }
}

/** The frame in the bytes after a checked header. Its body is a copy. */
function parse(kind: Kind, bytes: Buffer): Frame {
  switch (kind) {
    case 'hello':
    case 'refusal':
      return { kind, body: new Uint8Array(bytes) };
    case 'bye':
      return { kind };
    case 'message':
      return {
        kind,
        number: bytes.readUIntBE(0, NUMBER_BYTES),
        body: new Uint8Array(bytes.subarray(NUMBER_BYTES)),
      };
    default:
      return { kind, number: bytes.readUIntBE(0, NUMBER_BYTES) };
  }
}
