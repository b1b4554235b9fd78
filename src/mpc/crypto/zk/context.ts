/**
 * The context that every proof is bound to (`ctx` in docs/security/protocol.md §0). A proof is valid only in
 * one session and step, on one curve, and for one prover and verifier, so it cannot be replayed elsewhere.
 *
 * This folder has the non-interactive zero-knowledge proofs (docs/security/protocol.md §3), one in each file.
 */
import type { PartyName } from '../../../core/errors.js';
import type { HashField } from '../../../core/transcript.js';
import type { Curve, CurveName } from '../curve/curve.js';

export interface ProofContext {
  /** Session id. */
  readonly sid: Uint8Array;
  /** Step of the protocol. Different for each proof from one prover to one verifier in a session. */
  readonly step: string;
  readonly curve: CurveName;
  readonly prover: PartyName;
  /** The verifier, or `*` if the proof is for all parties. No party can have the name `*`. */
  readonly verifier: PartyName | '*';
  /** Further data that the proof is bound to, such as a joint coin. */
  readonly extra?: Uint8Array | undefined;
}

export const proofContext = (
  { sid }: Pick<ProofContext, 'sid'>,
  { step, curve }: { readonly step: string; readonly curve: Curve },
  prover: PartyName,
  verifier: PartyName | '*',
  extra?: Uint8Array,
): ProofContext => ({ sid, step, curve: curve.name, prover, verifier, extra });

/** The first fields of every proof's hash. */
export const contextFields = (ctx: ProofContext): readonly HashField[] => [
  ctx.sid,
  ctx.step,
  ctx.curve,
  ctx.prover,
  ctx.verifier,
  ctx.extra === undefined ? [] : [ctx.extra],
];
