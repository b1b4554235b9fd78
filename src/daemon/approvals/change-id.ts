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
 * Version 0.2 computed request ids differently: as the hash of the initiator and the encoded request. A peer
 * may still send a change that version 0.2 made, if this party has missed that change. So this function first
 * computes the id as version 0.2 did, and returns it if the first approval is a valid signature over it.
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
