/** What the parts of `PolicyApprovals` share. */
import type { People } from '../../approvals/people.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { Clock } from '../../core/clock.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { PolicyFile, PolicyFileContext } from './policy-file.js';

export interface PolicyContext extends PolicyFileContext {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly clock: Clock;
}

export interface PolicyState {
  readonly file: PolicyFile;
  readonly people: People;
  /** The file in force. Throws `CONFIG` when there is none. */
  readonly policy: () => ApprovalPolicy;
}
