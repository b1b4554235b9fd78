/** Determines the request id that the approvers signed for a change of the approval policy. */
import { checkPasskeyApproval } from '../../approvals/assertion.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { toHex } from '../../core/bytes.js';
import { asMpcError } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import type { OperationRequest } from '../../party/operations/table.js';
import { describeRequest } from '../validate-request.js';
import type { PolicyChange } from './stored-changes.js';

/**
 * Returns the request id of `change`. `content` is the decoded form of `change.request`.
 *
 * Version 0.2 of ecdsa-mpc computed request ids with another formula. A peer may still send this party a
 * missed change from that version. So this function tries the old formula first. It returns the old id if the
 * first approval in `change` is a valid signature over that id.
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
