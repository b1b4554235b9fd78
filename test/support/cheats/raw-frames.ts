/**
 * Splits and reassembles frames without validating them. The format is defined in
 * src/mpc/protocol/session/frames.ts.
 */
import { z } from 'zod';
import { concatBytes } from '#src/core/bytes.js';
import { bytesField, decode, encode, type PlainData } from '#src/core/codec.js';
import { decodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';

const LENGTH_BYTES = 4;
const LIMIT = 1 << 24;

const name = z.string().max(255);
const partLength = z.uint32().nullable();

/** The values that the binary header of a round message can hold, with the lengths of the parts. */
export const roundHeader = z.strictObject({
  kind: z.literal('round'),
  operation: name,
  step: name,
  round: name,
  sid: bytesField(32),
  echo: bytesField(32).nullable(),
  broadcast: partLength,
  direct: partLength,
});

export interface RawFrame {
  readonly header: PlainData;
  /** The encoded parts of a round's message, one after the other. */
  readonly parts: Uint8Array;
}

export function takeApart(bytes: Uint8Array): RawFrame {
  if (bytes[0]! >= 0x80) {
    const { broadcast, direct, ...rest } = decodeFrame(bytes) as RoundFrame;
    const header = { ...rest, broadcast: broadcast?.length ?? null, direct: direct?.length ?? null };
    return { header, parts: concatBytes(...[broadcast, direct].filter((part) => part !== null)) };
  }
  const end = LENGTH_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  return { header: decode(bytes.subarray(LENGTH_BYTES, end), LIMIT), parts: bytes.subarray(end) };
}

/** A round's header that has no binary form is written in CBOR, like the others. */
export function putTogether({ header, parts }: RawFrame): Uint8Array {
  const { data } = roundHeader.safeParse(header);
  if (data === undefined) {
    const head = encode(header);
    return concatBytes(lengthOf(head.length), head, parts);
  }
  const { operation, step, round, sid, echo, broadcast, direct } = data;
  const flags = 0x80 + (broadcast === null ? 0 : 1) + (direct === null ? 0 : 2) + (echo === null ? 0 : 4);
  return concatBytes(
    Uint8Array.of(flags),
    ...[operation, step, round].map((text) => Uint8Array.of(Buffer.byteLength(text), ...Buffer.from(text))),
    sid,
    echo ?? new Uint8Array(),
    ...[broadcast, direct].filter((length) => length !== null).map(lengthOf),
    parts,
  );
}

function lengthOf(length: number): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES);
  new DataView(bytes.buffer).setUint32(0, length);
  return bytes;
}
