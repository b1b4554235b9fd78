/** The interfaces that `PolicyApprovals` shares with its helper classes. */

import type { Clock } from '../../../core/clock.js';
import type { PartyName } from '../../../core/errors.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import type { Enrolments } from '../../approvals/people/enrolments.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { Settings } from '../../config/settings.js';
import type { PartyIdentity } from '../../network/party-signature.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { SignedDecisions } from '../decisions/signed-decisions.js';
import type { ClusterLimits } from '../limits/cluster-limits.js';
import type { PaymentRows } from './payment-rows.js';
import type { PolicyFile, PolicyFileContext } from './policy-file.js';

export interface PolicyContext extends PolicyFileContext {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly identity: PartyIdentity;
  readonly clock: Clock;
  readonly limits: ClusterLimits;
  readonly rows: Pick<PaymentRows, 'basisOf'>;
  readonly approvalMode: () => Settings['approval']['by'] | undefined;
  /**
   * Whether this party's approval policy may be out of date, so that it could wrongly deny a request from
   * `initiator`. The answer depends on which policy `initiator` says that it has.
   */
  readonly isBehind: (initiator: PartyName) => boolean;
  /** Whether `peer` has announced another approval policy, which may follow this party's. */
  readonly mayHaveSuccessor: (peer: PartyName) => boolean;
  readonly decisions: () => SignedDecisions;
}

export interface PolicyState {
  readonly file: PolicyFile;
  readonly people: Enrolments;
  readonly decides: (operation: string) => boolean;
  /** Returns the approval policy in force. Throws `CONFIG` if none is installed. */
  readonly policy: () => ApprovalPolicy;
}
