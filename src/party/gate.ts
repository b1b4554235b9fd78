/**
 * The gate, from the point of view of an operation. Each operation has a commit point, where it calls the
 * gate. That is the last moment before this party sends or stores anything that lets others complete the
 * operation or, if there is no such moment, before it uses the result. Daemons and one-shot commands each
 * supply their own gate.
 */

import type { PartyName } from '../core/errors.js';
import { invariant } from '../core/errors.js';

/** Describes the partial signatures that this party is about to release. */
export interface SigningDetails {
  readonly keyId: Uint8Array;
  readonly epoch: number;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
  readonly digests: readonly Uint8Array[];
  /**
   * The names of the presignatures, which are the ids (`sid`) of the sessions that created them. For Schnorr
   * signatures, the names of their nonces.
   */
  readonly presignatures: readonly Uint8Array[];
}

/**
 * Resolves once this party may continue and the audit record of that is on the disk. A signing operation
 * passes a description of its partial signatures.
 */
export type Gate = (signing?: SigningDetails) => Promise<void>;

/** The gate for keys that are never stored. No rules apply to them, and they have no audit log. */
export const EPHEMERAL_GATE: Gate = () => Promise.resolve();

/** The `run` function of an operation. Only {@link gated} can create one. */
export type GatedRun<Context, Request, TOutcome> = ((
  context: Context,
  request: Request,
) => Promise<TOutcome>) & {
  readonly commitPoint: string;
};

/**
 * Wraps `run`, and declares its commit point. `run` must await `context.gate` at that point. If it finishes
 * without having passed the gate, the wrapper throws `BUG` instead of returning the result.
 */
export function gated<Context extends { readonly gate: Gate }, Request, TOutcome>(
  commitPoint: string,
  run: (context: Context, request: Request) => Promise<TOutcome>,
): GatedRun<Context, Request, TOutcome> {
  const checked = async (context: Context, request: Request): Promise<TOutcome> => {
    let hasPassed = false;
    const gate: Gate = async (signing) => {
      await context.gate(signing);
      hasPassed = true;
    };
    const made = await run(Object.assign({}, context, { gate }), request);
    invariant(hasPassed, `an operation did not pass the gate ${commitPoint}`);
    return made;
  };
  return Object.assign(checked, { commitPoint });
}
