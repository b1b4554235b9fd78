/**
 * The frames that parties send each other, and their encoding:
 *
 *     round message   = flags (1 byte) ‖ operation ‖ step ‖ round ‖ sid ‖ [echo] ‖ [length of broadcast part]
 *                       ‖ [length of direct part] ‖ [broadcast part] ‖ [direct part]
 *     control message = header length ‖ header ‖ body
 *     other frames    = header length ‖ header
 *
 * A length has 4 bytes, big-endian, and a name follows its length in one byte. The flags say which of the
 * fields in brackets are there. The receiver checks the size limit of a round before it decodes the parts.
 *
 * A header is canonical CBOR. All protocol versions have this form of the hello and the abort, so that
 * parties of different versions can tell their users why they cannot work together.
 */
import { z } from 'zod';
import { platform } from '#platform';
import { concatBytes } from '../../../core/bytes.js';
import { bytesField, compiled, decodeAs, encodePlain, UndecodableError } from '../../../core/codec.js';
import { invariant } from '../../../core/errors.js';
import { DIGEST_BYTES } from './run.js';

/**
 * The version of docs/security/protocol.md that daemons, commands and the library speak. Parties refuse peers
 * of other versions.
 */
export const PROTOCOL_VERSION = 8;

export const NONCE_BYTES = 32;

/** Maximum number of sharings in a hello. */
export const MAX_SHARINGS = 64;

export const MAX_PARTIES = 64;

/**
 * Maximum length of a name in a frame: an operation, step, round, party, descriptor field, or the round in
 * which a party waits (`place`). The name of an operation has the id of a request, the number of an attempt
 * with up to 16 digits, and some words.
 */
export const MAX_LABEL = 128;

/** Maximum length of the reason in an abort, in characters. */
export const MAX_REASON = 500;

/** Maximum size of a control message's body, in bytes. */
export const MAX_CONTROL = 2 * 1024 * 1024;

/**
 * Limit for each peer on the frames kept for one operation that is not open yet. An honest peer sends at most
 * three: hello, the first round with its hello echo, and abort. Further frames break the protocol, and some
 * are kept so that their sender can be named.
 */
export const EARLY_FRAMES = 5;

const HEADER_MAX_BYTES = 64 * 1024;
const LENGTH_BYTES = 4;

/** The flags of a round message. No header is so long that its length begins with the bit `ROUND`. */
const ROUND = 0x80;
const HAS_BROADCAST = 1;
const HAS_DIRECT = 2;
const HAS_ECHO = 4;

const PRINTABLE = /^[\x20-\x7e]+$/;
const isLabel = (text: string): boolean => text.length <= MAX_LABEL && PRINTABLE.test(text);
const label = z.string().max(MAX_LABEL).regex(PRINTABLE, 'not a printable name');
const names = z.array(label).max(MAX_PARTIES);

/**
 * The longest honest text in a descriptor has the derivation paths of 64 messages: about 7,000 characters.
 */
const MAX_DESCRIPTOR_TEXT = 16 * 1024;
/** Each of 64 signatures has up to four fields. */
const MAX_DESCRIPTOR_FIELDS = 512;

const descriptor = z
  .record(label, z.union([z.string().refine((text) => text.length <= MAX_DESCRIPTOR_TEXT), z.int()]))
  .refine((fields) => Object.keys(fields).length <= MAX_DESCRIPTOR_FIELDS);

/** Opens a session. Every protocol version keeps the fields `kind`, `operation` and `version`. */
const hello = z.strictObject({
  kind: z.literal('hello'),
  operation: label,
  version: z.int().min(0).max(0xffff),
  descriptor,
  sharings: z
    .array(z.strictObject({ epoch: z.int().min(0), shid: bytesField(DIGEST_BYTES) }))
    .max(MAX_SHARINGS),
  nonce: bytesField(NONCE_BYTES),
});

/**
 * H("hello echo"; …) of all hellos as the sender received them, for a peer that gets no message of the first
 * round.
 */
const helloEcho = z.strictObject({
  kind: z.literal('hello echo'),
  operation: label,
  digest: bytesField(DIGEST_BYTES),
});

/**
 * The sender has ended the operation. The receiver cannot verify the culprits and the reason. The code may
 * come from a later version.
 */
const abort = z.strictObject({
  kind: z.literal('abort'),
  operation: label,
  code: label,
  culprits: names,
  reason: z.string().max(MAX_REASON),
});

/** The peers that the sender waits for, and the round. The list is empty while the sender computes. */
const waiting = z.strictObject({
  kind: z.literal('waiting'),
  operation: label,
  place: label,
  peers: names,
});

/** A message outside of all sessions. */
const controlHeader = z.strictObject({
  kind: z.literal('control'),
  subject: label,
  /** Length of the body in bytes. */
  length: z.int().min(0).max(MAX_CONTROL),
});

/** The header of every frame but a round's. Exported for the tests, which derive attacks from its fields. */
export const header = z.discriminatedUnion('kind', [hello, helloEcho, abort, waiting, controlHeader]);
const foreignHello = z.object({ kind: z.literal('hello'), operation: label, version: z.int() });

export type HelloFrame = z.output<typeof hello>;
export type HelloEchoFrame = z.output<typeof helloEcho>;
export type AbortFrame = z.output<typeof abort>;
export type WaitingFrame = z.output<typeof waiting>;

/** The message of a round with its encoded parts. */
export interface RoundFrame {
  readonly kind: 'round';
  readonly operation: string;
  readonly sid: Uint8Array;
  readonly step: string;
  readonly round: string;
  /** In the first round the hello echo. Later the echo of the round before, if that echo `rides`. */
  readonly echo: Uint8Array | null;
  readonly broadcast: Uint8Array | null;
  readonly direct: Uint8Array | null;
}

export interface ControlFrame {
  readonly kind: 'control';
  readonly subject: string;
  readonly body: Uint8Array;
}

/** A hello of another protocol version, with other fields. Only those that all versions share are decoded. */
export interface ForeignHelloFrame {
  readonly kind: 'foreign hello';
  readonly operation: string;
  readonly version: number;
}

/** Frames of an operation that this party sends. */
export type SentFrame = HelloFrame | HelloEchoFrame | RoundFrame | AbortFrame | WaitingFrame;
/** Frames of an operation that this party receives. */
export type OperationFrame = SentFrame | ForeignHelloFrame;
export type Frame = OperationFrame | ControlFrame;

export const isHello = ({ kind }: OperationFrame): boolean => kind === 'hello' || kind === 'foreign hello';

/**
 * Encodes `frame`. Throws `BUG` when the header or a control message's body is too long, or a field is
 * invalid.
 */
export function encodeFrame(frame: SentFrame | ControlFrame): Uint8Array {
  if (frame.kind === 'control') {
    const { kind, subject, body } = frame;
    invariant(body.length <= MAX_CONTROL, `a control message of ${body.length} bytes`);
    return withHeader({ kind, subject, length: body.length }, [body]);
  }
  return frame.kind === 'round' ? encodeRound(frame) : withHeader(frame, []);
}

const lengthBytes = ({ length }: Uint8Array): Uint8Array =>
  Uint8Array.of(length >> 24, length >> 16, length >> 8, length);

function encodeRound({ operation, step, round, sid, echo, broadcast, direct }: RoundFrame): Uint8Array {
  const digests = echo ? [sid, echo] : [sid];
  const parts = [broadcast, direct].filter((part) => part !== null);
  const labels = [operation, step, round];
  invariant(labels.every(isLabel), 'a round message has an invalid name');
  invariant(
    digests.every(({ length }) => length === DIGEST_BYTES),
    'a round message has an invalid digest',
  );
  const head = [ROUND | (broadcast ? HAS_BROADCAST : 0) | (direct ? HAS_DIRECT : 0) | (echo ? HAS_ECHO : 0)];
  for (const text of labels) {
    head.push(text.length);
    for (let k = 0; k < text.length; k += 1) head.push(text.charCodeAt(k));
  }
  return concatBytes(new Uint8Array(head), ...digests, ...parts.map(lengthBytes), ...parts);
}

function decodeRound(bytes: Uint8Array): RoundFrame {
  const flags = bytes[0]! - ROUND;
  if (flags > (HAS_BROADCAST | HAS_DIRECT | HAS_ECHO)) throw new UndecodableError('has unknown flags');
  const textBetween = platform.textsIn(bytes);
  let at = 1;
  /** Moves past `length` bytes, and returns the position of the first. */
  const take = (length: number): number => {
    if (length > bytes.length - at) throw new UndecodableError('shorter than its header');
    at += length;
    return at - length;
  };
  const readBytes = (length: number): Uint8Array => bytes.subarray(take(length), at);
  const readLabel = (): string => {
    const text = textBetween(take(bytes[take(1)]!), at);
    if (!isLabel(text)) throw new UndecodableError('not a printable name');
    return text;
  };
  const operation = readLabel();
  const step = readLabel();
  const round = readLabel();
  const sid = readBytes(DIGEST_BYTES);
  const echo = flags & HAS_ECHO ? readBytes(DIGEST_BYTES) : null;
  const broadcastLength = flags & HAS_BROADCAST ? lengthAt(bytes, take(LENGTH_BYTES)) : 0;
  const directLength = flags & HAS_DIRECT ? lengthAt(bytes, take(LENGTH_BYTES)) : 0;
  if (at + broadcastLength + directLength !== bytes.length)
    throw new UndecodableError('the lengths of the parts differ from the header');
  const broadcast = flags & HAS_BROADCAST ? readBytes(broadcastLength) : null;
  const direct = flags & HAS_DIRECT ? readBytes(directLength) : null;
  return { kind: 'round', operation, sid, step, round, echo, broadcast, direct };
}

const lengthAt = (bytes: Uint8Array, at: number): number =>
  bytes[at]! * 2 ** 24 + (bytes[at + 1]! << 16) + (bytes[at + 2]! << 8) + bytes[at + 3]!;

function withHeader(fields: z.output<typeof header>, parts: readonly Uint8Array[]): Uint8Array {
  const head = encodePlain(header, fields);
  invariant(head.length <= HEADER_MAX_BYTES, `a header of ${head.length} bytes`);
  return concatBytes(lengthBytes(head), head, ...parts);
}

/**
 * Decodes the header of a frame; the parts of a message stay encoded. Throws {@link UndecodableError}. A
 * hello may have unknown fields only if its version is not {@link PROTOCOL_VERSION}.
 */
export function decodeFrame(bytes: Uint8Array): Frame {
  if (bytes.length < LENGTH_BYTES) throw new UndecodableError('shorter than a frame');
  if (bytes[0]! >= ROUND) return decodeRound(bytes);
  const headEnd = LENGTH_BYTES + lengthAt(bytes, 0);
  if (headEnd > bytes.length) throw new UndecodableError('shorter than its header');
  const head = bytes.subarray(LENGTH_BYTES, headEnd);
  try {
    return withParts(decodeAs(compiled(header), head, HEADER_MAX_BYTES), bytes.subarray(headEnd));
  } catch (error) {
    const foreign = asForeignHello(head);
    if (foreign) return foreign;
    throw error;
  }
}

/** Decodes a hello of another protocol version. Returns undefined if `head` is something else. */
function asForeignHello(head: Uint8Array): ForeignHelloFrame | undefined {
  try {
    const { operation, version } = decodeAs(foreignHello, head, HEADER_MAX_BYTES);
    return version === PROTOCOL_VERSION ? undefined : { kind: 'foreign hello', operation, version };
  } catch (error) {
    if (error instanceof UndecodableError) return undefined;
    throw error;
  }
}

function withParts(head: z.output<typeof header>, parts: Uint8Array): Frame {
  if (head.kind === 'control') {
    const { kind, subject, length } = head;
    if (parts.length !== length)
      throw new UndecodableError('the length of a control message differs from its header');
    return { kind, subject, body: parts };
  }
  if (parts.length > 0) throw new UndecodableError('bytes after the header');
  return head;
}
