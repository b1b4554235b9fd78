/** The first frame of each side of a connection: who sends, and where to resume. */
import { z } from 'zod';
import { bytesField, decodeAs, encodeAs } from '../core/codec.js';
import type { PartyName } from '../core/errors.js';
import { MAX_HELLO_BYTES } from './limits.js';

/** Raise it when frames, the hello or their meaning change, and with the protocol: such daemons must not connect. */
export const TRANSPORT_VERSION = 4;

export const INCARNATION_BYTES = 16;

/** As in cluster.json: a name that can be shown to the user. */
const name = z.string().regex(/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/);
const incarnation = bytesField(INCARNATION_BYTES);
const number = z
  .int()
  .min(0)
  .max(2 ** 48 - 1);

/** The first frame of this version. */
export const helloSchema = z.strictObject({
  version: z.literal(TRANSPORT_VERSION),
  from: name,
  /** Random. New when the process starts, and each time it gives the receiver up. */
  incarnation,
  /** The receiver's incarnation as the sender knows it, and the number of the last message from it. */
  resume: z.strictObject({ incarnation, received: number }).nullable(),
});

const versionSchema = z.object({ version: z.int() });

export interface Resume {
  readonly incarnation: Uint8Array;
  readonly received: number;
}

export interface Hello {
  readonly version: number;
  readonly from: PartyName;
  readonly incarnation: Uint8Array;
  readonly resume: Resume | null;
}

export const encodeHello = (hello: Omit<Hello, 'version'>): Uint8Array =>
  encodeAs(helloSchema, { version: TRANSPORT_VERSION, ...hello });

/** The transport version of a hello of any version. Throws `UndecodableError`. */
export const helloVersion = (body: Uint8Array): number =>
  decodeAs(versionSchema, body, MAX_HELLO_BYTES).version;

/** A hello of this version. Throws `UndecodableError`. */
export const decodeHello = (body: Uint8Array): Hello => decodeAs(helloSchema, body, MAX_HELLO_BYTES);
