/** Determines the request id that the approvers signed for a change of the approval policy. */

import { toHex } from '../../../core/bytes.js';
import { asMpcError } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { checkPasskeyApproval } from '../../approvals/people/assertion.js';
import type { OperationRequest } from '../../party/operations/table.js';
import { describeRequest } from '../validate-request.js';
import type { PolicyChange } from './stored-changes.js';

/**
 * Returns the request id of `change`. `content` is the decoded form of `change.request`.
 *
 * A peer may send this party an old change from ecdsa-mpc 0.2, which computed ids with another formula
 * (`legacyId`). That id is returned if the first approval in `change` is valid for it.
 */
export function idOfChange(policy: ApprovalPolicy, change: PolicyChange, content: OperationRequest): string {
  const legacyId = toHex(hash('request', [change.from, change.request]));
  const [first] = change.approvals;
  try {
    if (first !== undefined && checkPasskeyApproval(policy, legacyId, first)) return legacyId;
  } catch (error) {
    if (asMpcError(error).code !== 'FORBIDDEN') throw error;
  }
  return describeRequest(change.from, content).id;
}
