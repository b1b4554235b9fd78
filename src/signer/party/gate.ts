/**
 * Defines the gate: a callback that every operation must await at its commit point. The gate decides whether
 * this party may continue, and writes an audit record. A daemon supplies one gate, and a command that runs
 * without a daemon supplies another.
 *
 * The commit point is just before this party sends or stores something that lets others complete the
 * operation, such as a partial signature. If there is no such step, the commit point is just before the party
 * uses the operation's result.
 */

import type { PartyName } from '../../core/errors.js';
import { invariant } from '../../core/errors.js';

/** Describes the partial signatures that this party is about to release. */
export interface SigningDetails {
  readonly keyId: Uint8Array;
  readonly epoch: number;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
  readonly digests: readonly Uint8Array[];
  /**
   * For each presignature, the id (`sid`) of the session that created it. Schnorr signatures have no
   * presignatures, and list the ids of their nonces here.
   */
  readonly presignatures: readonly Uint8Array[];
}

/**
 * Resolves once this party may continue, and the audit record of that decision is on the disk. A signing
 * operation passes a description of its partial signatures, and the signal of its session, because the gate
 * may wait for the other signers.
 */
export type Gate = (signing?: SigningDetails, signal?: AbortSignal) => Promise<void>;

/**
 * The gate for keys that are never stored, such as the key of the demo. No rules apply to such keys, and they
 * have no audit log.
 */
export const EPHEMERAL_GATE: Gate = () => Promise.resolve();

/** The `run` function of an operation. Only {@link gated} can create one. */
export type GatedRun<Context, Request, TOutcome> = ((
  context: Context,
  request: Request,
) => Promise<TOutcome>) & {
  readonly commitPoint: string;
};

/**
 * Wraps `run`. `commitPoint` describes in words where `run` must await `context.gate`. If `run` finishes
 * without having passed the gate, the wrapper throws `BUG` instead of returning the result. An operation that
 * does not sign may reach the gate at several points, of which the first counts.
 */
export function gated<Context extends { readonly gate: Gate }, Request, TOutcome>(
  commitPoint: string,
  run: (context: Context, request: Request) => Promise<TOutcome>,
): GatedRun<Context, Request, TOutcome> {
  const checked = async (context: Context, request: Request): Promise<TOutcome> => {
    let hasPassed = false;
    const gate: Gate = async (signing, signal) => {
      if (hasPassed && signing === undefined) return;
      await context.gate(signing, signal);
      hasPassed = true;
    };
    const made = await run(Object.assign({}, context, { gate }), request);
    invariant(hasPassed, `an operation did not pass the gate ${commitPoint}`);
    return made;
  };
  return Object.assign(checked, { commitPoint });
}
