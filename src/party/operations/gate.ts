/**
 * The gate, as operations see it. Each operation has a commit point: the last moment before this party sends or stores what lets
 * others complete it, or else before it uses the result. The gate runs there. Daemons and commands each supply their own.
 */

import type { PartyName } from '../../core/errors.js';
import { invariant } from '../../core/errors.js';

/** The partial signatures that this party is about to give out. */
export interface SigningFacts {
  readonly keyId: Uint8Array;
  readonly epoch: number;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
  readonly digests: readonly Uint8Array[];
  /** The names of the presignatures: the sids that they were made with. Of Schnorr signatures: the names of their nonces. */
  readonly presignatures: readonly Uint8Array[];
}

/** Resolves when this party may go on, and the record of that is on the disk. A signing names its partial signatures. */
export type Gate = (signing?: SigningFacts) => Promise<void>;

/** The gate for keys that never reach a disk. They have neither rules nor an audit log. */
export const EPHEMERAL_GATE: Gate = () => Promise.resolve();

/** The run of an operation. Only {@link gated} creates one. */
export type GatedRun<Context, Request, Made> = ((context: Context, request: Request) => Promise<Made>) & {
  readonly commitPoint: string;
};

/** Declares the commit point of `run`, which must await `context.gate` there. Without that, `run` has no result. */
export function gated<Context extends { readonly gate: Gate }, Request, Made>(
  commitPoint: string,
  run: (context: Context, request: Request) => Promise<Made>,
): GatedRun<Context, Request, Made> {
  const checked = async (context: Context, request: Request): Promise<Made> => {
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
