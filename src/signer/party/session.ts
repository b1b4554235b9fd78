/**
 * Opens the sessions of this party's operations. A session is one run of a protocol among some of the
 * parties. Each session gets a descriptor, which lists all parameters on which its participants must agree
 * (docs/security/protocol.md §1).
 */

import { anyOf, whenAborted } from '../../core/abort-signal.js';
import type { Random } from '../../core/bytes.js';
import { type PartyName, throwIfAborted } from '../../core/errors.js';
import { formatPolicy, type Policy } from '../../mpc/crypto/access/policy.js';
import type { Curve } from '../../mpc/crypto/curve/curve.js';
import { printId } from '../../mpc/protocol/key-share.js';
import type { Multiplication } from '../../mpc/protocol/multiplication/multiplication.js';
import type { AnyRound, Compute, HeldSharing, Progress, Run } from '../../mpc/protocol/session/run.js';
import type { Descriptor, SessionOptions } from '../../mpc/protocol/session/session.js';
import type { PairwiseSetup } from '../../mpc/protocol/setup.js';
import type { ClusterConfig } from '../config/cluster.js';

/**
 * The curve and the signing policy of a key. For a stored key, they may differ from the current defaults in
 * the cluster file.
 */
export interface CurveAndPolicy {
  readonly curve: Curve;
  readonly policy: Policy;
}

/** The resources and parameters that are common to all sessions of one operation. */
export interface SessionContext extends CurveAndPolicy {
  readonly cluster: ClusterConfig;
  /** SHA-256 of the certificate authority's certificate, hex. */
  readonly authority: string;
  readonly multiplication: Multiplication;
  /**
   * The function `withSession` of mpc/protocol/session/session.ts, bound to this party's peer connections.
   */
  readonly withSession: <T>(options: SessionOptions, body: (run: Run) => Promise<T>) => Promise<T>;
  readonly compute: Compute;
  readonly random: Random;
  readonly signal: AbortSignal;
  readonly progress: Progress;
}

export interface SessionPlan {
  /**
   * The session's name. It must be unique for the lifetime of the process, and the same at all participants.
   */
  readonly id: string;
  /** The name of the operation. All participants must give the same name. */
  readonly operation: string;
  readonly parties: readonly PartyName[];
  readonly rounds: readonly AnyRound[];
  readonly keyId?: Uint8Array | undefined;
  /** The sharings of that key that this party holds, newest first. */
  readonly sharings?: readonly HeldSharing[] | undefined;
  /**
   * The pairwise setup that the session uses. Other sessions may use the same setup. If a peer is caught
   * cheating in any of them, the setup becomes invalid, and this session is aborted too.
   */
  readonly setup?: PairwiseSetup | undefined;
  /** Further parameters on which the participants must agree. */
  readonly terms?: Descriptor | undefined;
}

/**
 * Runs `body` in a session. If the session fails, throws its error. A body that goes on after its last use of
 * the plan's pairwise setup calls `leaveSetup`. From then on, the session does not end with that setup.
 */
export async function openSession<T>(
  context: SessionContext,
  { id, operation, parties, rounds, keyId, sharings = [], setup, terms }: SessionPlan,
  body: (run: Run, leaveSetup: () => void) => Promise<T>,
): Promise<T> {
  const { cluster, authority, curve, policy, multiplication, random, compute, progress } = context;
  // If the participants' descriptors differ, the error lists the differences in the order of these fields.
  const descriptor: Record<string, string | number> = {
    operation,
    curve: curve.name,
    security: cluster.security,
    multiplication: multiplication.name,
    policy: formatPolicy(policy),
    authority,
  };
  if (keyId !== undefined) descriptor.key = printId(keyId);
  if (setup !== undefined) descriptor.setup = printId(setup.sid);
  Object.assign(descriptor, terms);
  let voided = setup?.multiplication.voided;
  using ending = voided && anyOf(context.signal);
  const stopListening = whenAborted(voided, (reason) => ending?.abort(reason));
  const leaveSetup = (): void => {
    stopListening();
    voided = undefined;
  };
  const { signal } = ending ?? context;
  const options = { operation: id, parties, descriptor, sharings, rounds, signal, random, compute, progress };
  try {
    return await context.withSession(options, (run) => body(run, leaveSetup));
  } catch (error) {
    // If the pairwise setup became invalid because a peer cheated, report that, even if the session first
    // failed for another reason. The peer may have caused the other failure in order to hide its cheating.
    throwIfAborted(voided);
    throw error;
  } finally {
    stopListening();
  }
}

/** Formats a list of parties for a descriptor. */
export const listOf = (parties: readonly PartyName[]): string => parties.toSorted().join(',');
