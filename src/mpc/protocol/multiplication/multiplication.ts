/**
 * Two-party multiplication (docs/security/protocol.md §7). The receiver has a random χ, the sender two inputs
 * a_0 and a_1. They end with additive shares c_l + d_l = a_l·χ mod q.
 *
 * This folder implements it twice: with Paillier encryption, and with oblivious transfer. No code outside the
 * folder may depend on which implementation runs.
 */
import type { z } from 'zod';
import { whenAborted } from '../../../core/abort-signal.js';
import { bigintToBytes, bytesToBigint, type Random, Secret } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { type Curve, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import type { AnyRound, Compute, Run } from '../session/run.js';

/** Two scalars mod q, one for each input. */
export type ScalarPair = readonly [bigint, bigint];

/**
 * Wraps a secret that a job has returned. The secret is wiped when the session fails, unless it was disposed
 * earlier.
 */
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
  /** The message for the sender. */
  readonly message1: unknown;
  /** The values χ, uniform mod q, one for each presignature. */
  readonly chi: readonly bigint[];
}

/** Returns secret scalars, once: throws `BUG` the second time, and after the session has failed. */
export type TakeScalars = () => readonly ScalarPair[];

/** One use of the multiplication with one peer, for a batch of presignatures. */
export interface Use {
  readonly run: Run;
  /** The step of the session. Each step has at most one use with each peer. */
  readonly step: string;
  /** The sids of the presignatures. Every proof and hash is bound to its own, or to that of the session. */
  readonly sids: readonly Uint8Array[];
  readonly peer: PartyName;
}

/** The services that {@link MultiplicationSetup.prepare} needs, because it runs outside of sessions. */
export interface IdleWork {
  readonly compute: Compute;
  readonly random: Random;
}

/**
 * Called with a peer whose message has failed a check that depends on this party's secrets, before any peer
 * can learn of that. It must keep the peer from trying again unnoticed.
 */
export type OnFailedCheck = (peer: PartyName) => void;

export interface Messages {
  readonly message1: z.ZodType;
  readonly message2: z.ZodType;
  /** An upper bound on the encoded length of either message. */
  readonly maxBytes: number;
}

/**
 * The state that one party keeps after the pairwise setup with all its peers. It is secret, and is wiped when
 * disposed.
 */
export interface MultiplicationSetup extends Disposable {
  /** Runs at the receiver: draws the χ and creates message 1 for `use.peer`. */
  open(use: Use): Promise<Opened>;
  /**
   * Runs at the sender: checks the peer's message 1 and answers it, with the inputs a_0, a_1 mod q for each
   * χ. Returns undefined if the check fails, and then the peer is to blame.
   */
  respond(
    use: Use,
    message1: unknown,
    inputs: readonly ScalarPair[],
  ): Promise<{ readonly message2: unknown; readonly c: TakeScalars } | undefined>;
  /**
   * Runs at the receiver: checks the peer's message 2 and computes d_0, d_1 for each χ. Returns a function
   * that gives the result, once. That function returns undefined if the check has failed, and then the peer
   * is to blame. A failure can invalidate the setup ({@link voided}), so call the function only after all
   * checks that come earlier in docs/security/protocol.md §8 have passed for every peer.
   */
  finish(use: Use, opened: Opened, message2: unknown): Promise<() => readonly ScalarPair[] | undefined>;
  /**
   * Precomputes the values for `count` uses with `peer` that do not depend on the peer's messages. They are
   * kept in memory, up to a limit. This method exists only if {@link Multiplication.worksAhead} is true.
   */
  prepare?(work: IdleWork, peer: PartyName, count: number): Promise<void>;
  /** The stored form, for {@link Multiplication.restore}. The caller disposes it. */
  save(): Secret;
  /**
   * A signal that is aborted when a failed check has invalidated this setup. Its reason names the peer. Every
   * session that uses the setup must then end. This happens only where a failed check reveals something about
   * the secrets: with `ot`, not with `paillier`.
   */
  readonly voided: AbortSignal;
  /**
   * Called with the peer whose message failed the check, before `voided` is aborted. The callback must ensure
   * that the stored setup is never read again.
   */
  beforeVoid: OnFailedCheck | undefined;
}

/**
 * Names the form in which the setups of a multiplication are stored. A form that changes gets a new name. A
 * stored setup of the old form is then not used any more, and the next use of the key creates a new one.
 */
export const SETUP_FORMS = { paillier: 'paillier', ot: 'ot 2', none: 'none' } as const;

/** One kind of multiplication, for a curve and a security level. */
export interface Multiplication {
  readonly name: keyof typeof SETUP_FORMS;
  readonly curve: Curve;
  /** Whether something can be gained by preparing its uses. */
  readonly worksAhead: boolean;
  readonly setupRounds: readonly AnyRound[];
  /** Schemas of the two messages of a use for `count` presignatures. */
  messages(count: number): Messages;
  /** Runs the pairwise setup with every peer of `run`. The caller disposes the result. */
  setup(run: Run, onFailedCheck: OnFailedCheck): Promise<MultiplicationSetup>;
  /**
   * Restores a setup that {@link MultiplicationSetup.save} has saved. Throws `FILE` when `saved` is something
   * else.
   */
  restore(saved: Secret): MultiplicationSetup;
}
