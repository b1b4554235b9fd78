/** The decisions of people on a request that goes on after a restart of this party or of a peer. */

import type { PersonalApproval } from '../../approvals/assertion.js';
import { asMpcError } from '../../core/errors.js';
import type { UnfinishedRequest } from '../../storage/audit/request-tracker.js';
import { personRefusal, reasonOf } from '../approvals/why-not.js';
import type { DaemonContext } from '../context.js';

type Context = Pick<DaemonContext, 'policyApprovals' | 'clock'>;

/** The approvals of an open request that a peer would count, too. A peer stops reading at the first one that it does not count. */
export function countingApprovals({ policyApprovals, clock }: Context, id: string): PersonalApproval[] {
  return policyApprovals
    .given(id)
    .map(({ approval }) => approval)
    .filter(
      ({ policy, until }) => policy === policyApprovals.file.policy?.hash && until > clock.now().getTime(),
    );
}

/** Checks and takes the decisions that the audit log has of the open request. Returns a rejection, if one counts. */
export function restoreDecisions(
  { policyApprovals }: Context,
  { request: { id }, approvals }: UnfinishedRequest,
): PersonalApproval | undefined {
  const decisions = approvals.map(decisionIn);
  for (const decision of decisions)
    try {
      policyApprovals.add(id, decision);
    } catch (error) {
      // The approval has expired, or another file is in force.
      if (!['FORBIDDEN', 'CONFIG'].includes(asMpcError(error).code)) throw error;
    }
  // A rejection holds also when its person has been removed. Only a suspension lets a change of the policy go on.
  return policyApprovals.isChange(id)
    ? policyApprovals.rejection(id)?.approval
    : decisions.find(({ decision }) => decision === 'rejected');
}

/** What the person has signed, without the other fields of the record. */
export function decisionIn(record: PersonalApproval): PersonalApproval {
  const { person, decision, until, policy, credential, authenticatorData, clientData, signature, reason } =
    record;
  const signed = { person, decision, until, policy, credential, authenticatorData, clientData, signature };
  return reason === undefined ? signed : { ...signed, reason };
}

/** The words for a person's rejection. */
export const rejectionReason = (rejection: PersonalApproval): string => reasonOf(personRefusal(rejection));
