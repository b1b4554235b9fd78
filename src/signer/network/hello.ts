/**
 * The hello is the first message that each side of a connection sends. It names the sender, and says which
 * messages the sender has already received. After a reconnection, the other side can then send only the
 * missing messages again.
 */
import { z } from 'zod';
import { bytesField, decodeAs, encodeAs } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { MAX_HELLO_BYTES } from './limits.js';

/**
 * The version of the protocol between parties. Daemons with different versions refuse to connect. Increase it
 * after any change to the format or the meaning of what parties send each other: the hello, the frames of
 * `src/signer/network/frame.ts`, or the messages inside them. Then add the previous version to `RELEASES`.
 */
export const TRANSPORT_VERSION = 7;

/** The releases that speak each earlier version of the transport. A hello says nothing more precise. */
const RELEASES: Readonly<Record<number, string>> = {
  1: '0.1',
  2: '0.2',
  3: '0.3 or 0.4',
  4: '0.5',
  5: '0.6',
  6: '0.7',
};

/** The error for a peer that speaks the version `theirs` of the transport, and so cannot connect. */
export class OtherVersionError extends MpcError {
  /** The peer's version of ecdsa-mpc, as far as it can be told. */
  readonly release: string;

  constructor(peer: PartyName, theirs: number) {
    const release = RELEASES[theirs] ?? 'later than this one';
    super(
      'DISAGREEMENT',
      `${peer} (version ${release}) speaks version ${theirs} of the transport, this party version ${TRANSPORT_VERSION}`,
      { hint: `upgrade ecdsa-mpc ${theirs < TRANSPORT_VERSION ? `at ${peer}` : 'here'}` },
    );
    this.release = release;
  }
}

export const INCARNATION_BYTES = 16;

/** A party name. It has the same restrictions as in cluster.json, so that it is safe to show to the user. */
const name = z.string().regex(/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/);
const incarnation = bytesField(INCARNATION_BYTES);
const number = z
  .int()
  .min(0)
  .max(2 ** 48 - 1);

export const helloSchema = z.strictObject({
  version: z.literal(TRANSPORT_VERSION),
  from: name,
  /**
   * A random id of the sender's state for this peer. A new id tells the peer that the sender has forgotten
   * all earlier messages between them. The id changes when the sender restarts, or gives up on the peer, for
   * example after a long silence.
   */
  incarnation,
  /**
   * Where the peer should continue sending. In a hello from alice to bob:
   *
   * - `incarnation` is the last `incarnation` that alice got from bob.
   * - `received` is the number of the last message that alice got from that incarnation.
   *
   * Null if alice knows no incarnation of bob.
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
