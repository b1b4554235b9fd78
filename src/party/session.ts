/** Opens the sessions of this party's operations, with all that their participants must agree on (docs/security/protocol.md §1). */
import type { ClusterConfig } from '../config/cluster.js';
import { anyOf } from '../core/abort-signal.js';
import type { Random } from '../core/bytes.js';
import { type PartyName, throwIfAborted } from '../core/errors.js';
import { formatPolicy, type Policy } from '../crypto/access/policy.js';
import type { Curve } from '../crypto/curve/curve.js';
import { printId } from '../protocol/key-share.js';
import type { Multiplication } from '../protocol/multiplication/multiplication.js';
import type { AnyRound, Compute, HeldSharing, Progress, Run } from '../protocol/session/run.js';
import type { Descriptor, SessionOptions } from '../protocol/session/session.js';
import type { PairwiseSetup } from '../protocol/setup.js';

/** The curve and the policy of a key: a stored key may differ from what the cluster file says now. */
export interface KeyKind {
  readonly curve: Curve;
  readonly policy: Policy;
}

/** What the sessions of one operation work with. */
export interface SessionContext extends KeyKind {
  readonly cluster: ClusterConfig;
  /** SHA-256 of the certificate authority's certificate, hex. */
  readonly authority: string;
  readonly multiplication: Multiplication;
  /** `withSession` of protocol/session/session.ts, over the links of this party. */
  readonly withSession: <T>(options: SessionOptions, body: (run: Run) => Promise<T>) => Promise<T>;
  readonly compute: Compute;
  readonly random: Random;
  readonly signal: AbortSignal;
  readonly progress: Progress;
}

export interface SessionPlan {
  /** Unique in the life of the process, and the same at all participants. */
  readonly id: string;
  /** What is done: participants that do different things name the difference. */
  readonly operation: string;
  readonly parties: readonly PartyName[];
  readonly rounds: readonly AnyRound[];
  readonly keyId?: Uint8Array | undefined;
  /** The sharings of that key that this party holds, newest first. */
  readonly sharings?: readonly HeldSharing[] | undefined;
  /** The set-up that is used: the session ends when a failed check voids it. */
  readonly setup?: PairwiseSetup | undefined;
  /** What the participants must agree on besides. */
  readonly terms?: Descriptor | undefined;
}

/** Runs `body` in a session. Throws what ends it. */
export async function openSession<T>(
  context: SessionContext,
  { id, operation, parties, rounds, keyId, sharings = [], setup, terms }: SessionPlan,
  body: (run: Run) => Promise<T>,
): Promise<T> {
  const { cluster, authority, curve, policy, multiplication, random, compute, progress } = context;
  // Errors list differences in this order.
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
  const voided = setup?.multiplication.voided;
  using ending = voided && anyOf(context.signal, voided);
  const { signal } = ending ?? context;
  const options = { operation: id, parties, descriptor, sharings, rounds, signal, random, compute, progress };
  try {
    return await context.withSession(options, body);
  } catch (error) {
    // A failed check is reported even if the session failed for another reason first: the cheater may have caused that.
    throwIfAborted(voided);
    throw error;
  }
}

/** How a list of parties stands in a descriptor. */
export const listOf = (parties: readonly PartyName[]): string => parties.toSorted().join(',');
