/**
 * Two-party multiplication (docs/security/protocol.md §7). The receiver has a random χ, the sender two inputs
 * a_0 and a_1. They end with additive shares c_l + d_l = a_l·χ mod q.
 *
 * There are two implementations, paillier.ts and ot.ts. Nothing outside this folder may depend on which of
 * them runs. Keys for Schnorr signatures have none.ts.
 */
import type { z } from 'zod';
import { whenAborted } from '../../core/abort-signal.js';
import { bigintToBytes, bytesToBigint, type Random, Secret } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { type Curve, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import type { AnyRound, Compute, Run } from '../session/run.js';

/** Two scalars mod q, one for each input. */
export type ScalarPair = readonly [bigint, bigint];

/** A secret that a job has returned. If nobody disposes it before, it is wiped when the session fails. */
export function sessionSecret({ signal }: Pick<Run, 'signal'>, bytes: Uint8Array): Secret {
  const secret = Secret.own(bytes);
  whenAborted(signal, () => secret.dispose());
  return secret;
}

/**
 * Scalars as 32 big-endian bytes each: the form in which jobs take and return them. The caller wipes the
 * result.
 */
export function scalarBytes(scalars: readonly bigint[]): Uint8Array {
  const bytes = new Uint8Array(scalars.length * SCALAR_BYTES);
  for (const [k, scalar] of scalars.entries()) {
    const part = bigintToBytes(scalar, SCALAR_BYTES);
    bytes.set(part, k * SCALAR_BYTES);
    part.fill(0);
  }
  return bytes;
}

/** The scalars of {@link scalarBytes}. */
export const scalarsIn = (bytes: Uint8Array): bigint[] =>
  Array.from({ length: bytes.length / SCALAR_BYTES }, (_, k) =>
    bytesToBigint(bytes.subarray(k * SCALAR_BYTES, (k + 1) * SCALAR_BYTES)),
  );

/**
 * The scalars of {@link scalarBytes}, two for each χ; wipes `secret`. Call it late, because numbers cannot be
 * wiped. Throws `BUG` the second time, and after the session has failed.
 */
export function takePairs(secret: Secret): readonly ScalarPair[] {
  using taken = secret;
  const scalars = scalarsIn(taken.bytes);
  return Array.from({ length: scalars.length / 2 }, (_, b) => [scalars[2 * b]!, scalars[2 * b + 1]!]);
}

/** The receiver's state between its two messages. */
export interface Opened {
  /** Goes to the sender. */
  readonly message1: unknown;
  /** Uniform mod q, one for each presignature. */
  readonly chi: readonly bigint[];
}

/** Returns secret scalars, once: throws `BUG` the second time, and after the session has failed. */
export type TakeScalars = () => readonly ScalarPair[];

/** One use of the multiplication with one peer, for a batch of presignatures. */
export interface Use {
  readonly run: Run;
  /** At most one use with each peer in a step of a session. */
  readonly step: string;
  /** The sids of the presignatures. Every proof and hash is bound to its own, or to that of the session. */
  readonly sids: readonly Uint8Array[];
  readonly peer: PartyName;
}

/** What {@link MultiplicationSetup.prepare} needs, which runs outside of sessions. */
export interface IdleWork {
  readonly compute: Compute;
  readonly random: Random;
}

export interface Messages {
  readonly message1: z.ZodType;
  readonly message2: z.ZodType;
  /** At least the length of either message, encoded. */
  readonly maxBytes: number;
}

/** What one party keeps after the set-up with all its peers. Secret; wiped when disposed. */
export interface MultiplicationSetup extends Disposable {
  /** As receiver: draws the χ and makes message 1 for `use.peer`. */
  open(use: Use): Promise<Opened>;
  /**
   * As sender: checks the peer's message 1 and answers it, with the inputs a_0, a_1 mod q for each χ.
   * `undefined`: the check has failed, and the peer is at fault.
   */
  respond(
    use: Use,
    message1: unknown,
    inputs: readonly ScalarPair[],
  ): Promise<{ readonly message2: unknown; readonly c: TakeScalars } | undefined>;
  /**
   * As receiver: checks the peer's message 2 and computes d_0, d_1 for each χ. The function that it returns
   * gives the result, once; `undefined`: the check has failed, and the peer is at fault. A failure has
   * consequences ({@link voided}), so call the function only after all checks that come earlier in
   * docs/security/protocol.md §8 have passed for every peer.
   */
  finish(use: Use, opened: Opened, message2: unknown): Promise<() => readonly ScalarPair[] | undefined>;
  /**
   * Computes in advance what `count` uses with `peer` need and what does not depend on its messages. Kept in
   * memory, up to a limit. Absent unless {@link Multiplication.worksAhead}.
   */
  prepare?(work: IdleWork, peer: PartyName, count: number): Promise<void>;
  /** The stored form, for {@link Multiplication.restore}. The caller disposes it. */
  save(): Secret;
  /**
   * Aborted when a failed check has made this set-up void; the reason names the peer. Every session that uses
   * the set-up must then end. Happens only where a failed check reveals something about the secrets: with
   * `ot`, not with `paillier`.
   */
  readonly voided: AbortSignal;
  /**
   * Called with the peer at fault, before `voided` is aborted. It must see to it that a stored set-up is
   * never read again.
   */
  beforeVoid: ((peer: PartyName) => void) | undefined;
}

/**
 * Names the form in which the set-ups of a multiplication are stored. A form that changes gets a new name:
 * then a stored set-up of the old form is not used any more, and the next use of the key makes a new one.
 */
export const SETUP_FORMS = { paillier: 'paillier', ot: 'ot 2', none: 'none' } as const;

/** One kind of multiplication, for a curve and a security level. */
export interface Multiplication {
  readonly name: keyof typeof SETUP_FORMS;
  readonly curve: Curve;
  /** Whether something can be gained by preparing its uses. */
  readonly worksAhead: boolean;
  /** Rounds of the set-up, in order. */
  readonly setupRounds: readonly AnyRound[];
  /** Schemas of the two messages of a use for `count` presignatures. */
  messages(count: number): Messages;
  /** Set-up with every peer of `run`. The caller disposes it. */
  setup(run: Run): Promise<MultiplicationSetup>;
  /**
   * The set-up that {@link MultiplicationSetup.save} has saved. Throws `FILE` when `saved` is something else.
   */
  restore(saved: Secret): MultiplicationSetup;
}
