/**
 * The hello is the first frame that each side of a connection sends. It names the sender, and says which
 * messages the sender has already received.
 */
import { z } from 'zod';
import { bytesField, decodeAs, encodeAs } from '../core/codec.js';
import type { PartyName } from '../core/errors.js';
import { MAX_HELLO_BYTES } from './limits.js';

/**
 * Increase this when the frames, the hello, their meaning or the protocol change. Daemons with different
 * versions must not connect.
 */
export const TRANSPORT_VERSION = 4;

export const INCARNATION_BYTES = 16;

/** A party name. It has the same restrictions as in cluster.json, so that it is safe to show to the user. */
const name = z.string().regex(/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/);
const incarnation = bytesField(INCARNATION_BYTES);
const number = z
  .int()
  .min(0)
  .max(2 ** 48 - 1);

/** The hello of this transport version. */
export const helloSchema = z.strictObject({
  version: z.literal(TRANSPORT_VERSION),
  from: name,
  /**
   * A random value. It changes when the sender's process starts, and each time that the sender declares the
   * receiver lost.
   */
  incarnation,
  /**
   * The receiver's incarnation as the sender knows it, and the number of the last message that the sender has
   * received from that incarnation.
   */
  resume: z.strictObject({ incarnation, received: number }).nullable(),
});

const versionSchema = z.object({ version: z.int() });

export interface ResumePoint {
  readonly incarnation: Uint8Array;
  readonly received: number;
}

export interface Hello {
  readonly version: number;
  readonly from: PartyName;
  readonly incarnation: Uint8Array;
  readonly resume: ResumePoint | null;
}

export const encodeHello = (hello: Omit<Hello, 'version'>): Uint8Array =>
  encodeAs(helloSchema, { version: TRANSPORT_VERSION, ...hello });

/** Returns the transport version of a hello, which may be of any version. Throws `UndecodableError`. */
export const helloVersion = (body: Uint8Array): number =>
  decodeAs(versionSchema, body, MAX_HELLO_BYTES).version;

/** Decodes a hello of this version. Throws `UndecodableError`. */
export const decodeHello = (body: Uint8Array): Hello => decodeAs(helloSchema, body, MAX_HELLO_BYTES);
