/**
 * The frames, which are the units of data that two parties send each other over a TLS connection:
 *
 *     length (4 bytes, of what follows) ‖ kind (1 byte) ‖ sequence number (6 bytes) ‖ body
 *
 * Only some kinds have a sequence number or a body (see `LAYOUTS`). All integers are big-endian.
 *
 * The decoder checks the kind and the length before it waits for the body. So a peer cannot make it buffer
 * more than the maximum size for that kind of frame.
 */
import { invariant } from '../../core/errors.js';
import { MAX_FRAME_BYTES, MAX_HELLO_BYTES, MAX_MESSAGE_BYTES } from './limits.js';

const HEADER_BYTES = 5;
const NUMBER_BYTES = 6;

/**
 * The types of frames:
 *
 * - `hello`: names the sender, and says which messages it has already received (hello.ts). It is sent only as
 *   the first frame.
 * - `refusal`: says why the connection cannot be used (refusal.ts). It is the sender's last frame.
 * - `message`: carries one application message. Messages are numbered from 1 in each direction.
 * - `ack`: confirms that all messages up to this number were delivered.
 * - `ping`, `pong`: the peer answers each ping with a pong of the same number.
 * - `bye`: says that the sender is shutting down on purpose. It is the sender's last frame.
 */
export type Frame =
  | { readonly kind: 'hello'; readonly body: Uint8Array }
  | { readonly kind: 'refusal'; readonly body: Uint8Array }
  | { readonly kind: 'message'; readonly number: number; readonly body: Uint8Array }
  | { readonly kind: 'ack'; readonly number: number }
  | { readonly kind: 'ping'; readonly number: number }
  | { readonly kind: 'pong'; readonly number: number }
  | { readonly kind: 'bye' };

type FrameKind = Frame['kind'];

interface FrameLayout {
  readonly code: number;
  readonly numbered: boolean;
  /** The minimum and maximum size of the body, not counting the sequence number. */
  readonly body: readonly [least: number, most: number];
}

/**
 * The layout of each type of frame. The codes of `hello` and `refusal` must never change. Parties with
 * incompatible versions need these two frames to tell each other why they cannot connect.
 */
const LAYOUTS: Readonly<Record<FrameKind, FrameLayout>> = {
  hello: { code: 1, numbered: false, body: [1, MAX_HELLO_BYTES] },
  refusal: { code: 2, numbered: false, body: [1, 64] },
  message: { code: 3, numbered: true, body: [1, MAX_MESSAGE_BYTES] },
  ack: { code: 4, numbered: true, body: [0, 0] },
  ping: { code: 5, numbered: true, body: [0, 0] },
  pong: { code: 6, numbered: true, body: [0, 0] },
  bye: { code: 7, numbered: false, body: [0, 0] },
};

const KIND_BY_CODE: ReadonlyMap<number, FrameKind> = new Map(
  (Object.keys(LAYOUTS) as FrameKind[]).map((kind) => [LAYOUTS[kind].code, kind]),
);

/** Thrown for bytes that are not a valid frame. Their sender has a bug, or is not a party. */
export class FrameError extends Error {
  constructor(reason: string) {
    super(reason);
    this.name = 'FrameError';
  }
}

/** Encodes `frame` as parts that must be written in order. The body of a message is not copied. */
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
 * Splits a byte stream into frames. The decoder holds at most one incomplete frame and the latest chunk. It
 * copies them into one buffer, so a peer cannot waste memory by sending many tiny chunks.
 */
export class FrameDecoder {
  #buffer = Buffer.alloc(0);
  /** The unread bytes are those from `#start` up to `#end` in the buffer. */
  #start = 0;
  #end = 0;
  #first = true;

  push(chunk: Uint8Array): void {
    if (this.#end + chunk.length > this.#buffer.length) this.#compactOrGrow(chunk.length);
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /**
   * Returns the next complete frame, or undefined if more bytes are needed. Throws {@link FrameError} for an
   * invalid frame, and again on every later call.
   */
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

  #compactOrGrow(length: number): void {
    const held = this.#buffer.subarray(this.#start, this.#end);
    const size = 2 * (held.length + length);
    if (size > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(size);
    this.#buffer.set(held);
    this.#start = 0;
    this.#end = held.length;
  }

  /**
   * Returns the frame type for the code in a header. Throws if the type is unknown, or if the length is not
   * allowed for that type. Also throws if the order is wrong: the first frame must be a `hello` or a
   * `refusal`, and no later frame may be a `hello`.
   */
  #checkHeader(code: number, length: number): FrameKind {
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

/** Parses the bytes that follow a checked header. The body of the returned frame is a copy. */
function parse(kind: FrameKind, bytes: Buffer): Frame {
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
