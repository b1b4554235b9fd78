/**
 * The parts of the daemon that the classes in this folder depend on. These classes handle the signed
 * decisions of approvers and operators, which daemons relay to each other.
 */

import { fromHex, type Random } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import type { Enrolments } from '../../approvals/people/enrolments.js';
import { type ClusterConfig, partiesOf } from '../../config/cluster.js';
import type { longestLifetimeOf } from '../../config/settings.js';
import type { PartyIdentity } from '../../network/party-signature.js';
import type { EventSink } from '../../party/events.js';
import type { KeyRing } from '../../party/key-ring.js';
import type { Journal } from '../../storage/journal/journal.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { PeerLinks } from '../peer-states.js';
import type { Recording } from '../recorder.js';
import type { DecisionOf } from './decision-messages.js';

export interface DecisionsContext extends Recording, PeerLinks {
  readonly cluster: ClusterConfig;
  readonly settings: Parameters<typeof longestLifetimeOf>[0];
  readonly identity: PartyIdentity;
  readonly store: Keystore;
  readonly keys: Pick<KeyRing, 'freezer'>;
  readonly journal: Pick<Journal, 'table'>;
  readonly policyApprovals: {
    readonly file: { readonly policy: ApprovalPolicy | undefined };
    readonly people: Enrolments;
  };
  readonly emit: EventSink;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly random: Random;
}

export interface DecidedRequests {
  /** Returns the peers at which the request may be open. */
  readonly peersOf: (id: string) => readonly PartyName[];
  /**
   * Writes an open request to the audit log, unless it is already there. Returns undefined if the request is
   * not open. Otherwise returns the fields that determine the request's id (`request`), and all parties that
   * could take part (`holders`).
   */
  readonly record: (
    id: string,
  ) => { readonly request: RequestIdentity; readonly holders: readonly PartyName[] } | undefined;
  /** Whether `from` has reported the cancellation of a request that the audit log does not have. */
  readonly isCancelled: (from: PartyName, id: string) => boolean;
  readonly review: (id: string) => void;
  /**
   * Ends the request because an approver rejected it. Throws `USAGE` if that is too late, because this party
   * has already committed to the operation.
   */
  readonly refuse: (id: string, rejection: PasskeyApproval) => void;
}

export type RequestIdentity = NonNullable<DecisionOf<'rejection'>['request']>;

/** Returns the approval policy in force. Throws `CONFIG` if none is installed. */
export function policyOf({ self, policyApprovals }: DecisionsContext): ApprovalPolicy {
  const { policy } = policyApprovals.file;
  if (policy !== undefined) return policy;
  throw new MpcError('CONFIG', `${self} has no approval policy`, {
    hint: 'begin with: ecdsa-mpc approvals setup',
  });
}

/**
 * Returns the holders of the key. If this party stores several sharings of the key, the holders of all of
 * them are included.
 */
export const holdersOfKey = ({ store }: DecisionsContext, key: string): readonly PartyName[] => [
  ...new Set(
    store.list([fromHex(key) ?? new Uint8Array()])[0]?.sharings.flatMap(({ sharing }) => sharing.parties),
  ),
];

/**
 * Returns the other parties of the cluster. A stored sharing or rejection may name parties that have since
 * left the cluster, so use this list to filter such names.
 */
export const peersIn = ({ self, cluster }: DecisionsContext): readonly PartyName[] =>
  partiesOf(cluster).filter((name) => name !== self);
