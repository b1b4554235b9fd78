/**
 * Verifies two types of audit records offline: an approver's freeze of a key, and the *lifting* that ends
 * such a freeze.
 */

import type { ApprovalPolicy } from '../../../policy/policy.js';
import { evaluateApprovals } from '../../../policy/rules/rules.js';
import type { AuditRecord } from '../../storage/audit/record.js';
import {
  approvalsOf,
  approverFreezeSchema,
  checkFreeze,
  liftingSchema,
  requestIdOf,
} from '../people/freeze.js';

type AuditRecordOfEvent<E extends AuditRecord['event']> = Extract<AuditRecord, { event: E }>;

/**
 * Returns a description of the record's problem, or undefined if it is valid. `policy` is the policy that was
 * in force. Throws `FORBIDDEN` for an invalid signature.
 */
export function problemOfFreeze(
  policy: ApprovalPolicy | undefined,
  record: AuditRecordOfEvent<'freeze' | 'unfreeze'>,
): string | undefined {
  if (record.by === 'operator') return undefined;
  // `parties` is set if the party that wrote the log could not verify this freeze. It then trusted the
  // reports of the peers in `parties`. Such a freeze cannot be verified here either.
  if (record.event === 'freeze' && record.parties !== undefined) return undefined;
  if (policy === undefined) return `is ${record.event} by approvers, and no approval policy is in force`;
  return record.event === 'freeze' ? problemOfSignature(policy, record) : problemOfLifting(policy, record);
}

function problemOfSignature(
  inForce: ApprovalPolicy,
  record: AuditRecordOfEvent<'freeze'>,
): string | undefined {
  const { key, freeze: id, person, policy, credential, authenticatorData, clientData, signature } = record;
  const signed = { key, id, person, policy, credential, authenticatorData, clientData, signature };
  const { data: freeze } = approverFreezeSchema.safeParse(signed);
  if (freeze === undefined) return 'is the freeze of an approver, and lacks the signature';
  checkFreeze(inForce, freeze);
  return undefined;
}

function problemOfLifting(
  policy: ApprovalPolicy,
  record: AuditRecordOfEvent<'unfreeze'>,
): string | undefined {
  const { key, freeze: id, person, from, nonce, client = null, noteHash = null, approvals } = record;
  const fields = { key, id, person, from, nonce, client, noteHash, approvals };
  const { data: lifting } = liftingSchema.safeParse(fields);
  if (lifting === undefined || requestIdOf(lifting) !== record.request)
    return 'lifts a freeze that its request does not name';
  const asked = { policy, request: { from: lifting.from }, given: approvalsOf(policy, lifting) };
  const isAllowed = policy.rules.some(
    (rule) => rule.operation === 'approvals' && evaluateApprovals(rule, asked).state === 'allows',
  );
  return isAllowed ? undefined : 'lifts a freeze without enough approvals';
}
