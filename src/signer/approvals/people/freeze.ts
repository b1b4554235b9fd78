/**
 * The data of an approver's freeze of a key, and of the *lifting* that ends such a freeze
 * (docs/operate/incidents.md). A lifting is an `unfreeze` request that enough approvers have approved.
 * Freezes and liftings are signed with passkeys, so anyone who has the approval policy can verify them.
 */

import { z } from 'zod';
import { fromHex } from '../../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import type { VerifiedApproval } from '../../../policy/rules/rules.js';
import { gateRecords, passkeyAssertion, request, shortId } from '../../storage/audit/fields.js';
import type { AuditEventOf } from '../../storage/audit/record.js';
import { hashOfContent, requestId } from '../../storage/audit/request-id.js';
import {
  checkAssertion,
  checkPasskeyApproval,
  InvalidAssertion,
  passkeyApprovalSchema,
} from './assertion.js';

const { person, ...assertion } = passkeyAssertion;

/**
 * The fields that identify a freeze. They include the approver (`person`). Otherwise approver bea could make
 * a freeze with the same `id` as ann's freeze. Lifting bea's freeze would then also end ann's.
 */
export const freezeNameSchema = z.strictObject({ key: shortId, person, id: shortId });
export type FreezeName = z.output<typeof freezeNameSchema>;

/**
 * A freeze in the form in which it is sent and stored. `policy` is the hash of the approval policy under
 * which the approver signed it.
 */
export const approverFreezeSchema = freezeNameSchema.extend(assertion);
export type ApproverFreeze = z.output<typeof approverFreezeSchema>;

/** A lifting: the request that lifted a freeze, together with its approvals. */
export const liftingSchema = freezeNameSchema.extend({
  from: request.from,
  nonce: shortId,
  client: request.client.unwrap().nullable(),
  noteHash: assertion.policy.nullable(),
  approvals: z.array(passkeyApprovalSchema).min(1).max(64),
  /**
   * Each party's signed confirmation that the request passed its final check before taking effect (see
   * gate-records.ts). Liftings from version 0.3 do not have this field.
   */
  gateRecords: gateRecords.exactOptional(),
});
export type FreezeLifting = z.output<typeof liftingSchema>;

export const textOfName = ({ key, person, id }: FreezeName): string => `${key} ${person} ${id}`;

export function freezeChallenge({
  key,
  policy,
  id,
}: Pick<ApproverFreeze, 'key' | 'policy' | 'id'>): Uint8Array {
  const fields = [key, policy, id].flatMap((each) => fromHex(each) ?? []);
  invariant(fields.length === 3, 'a freeze names no key, no file or no id');
  return hash('freeze', fields);
}

/**
 * Verifies a freeze against the passkeys in `policy`. The hash in `freeze.policy` need not match `policy`,
 * because a freeze survives policy changes. Throws `FORBIDDEN` with the reason if the freeze is invalid.
 */
export function checkFreeze(policy: ApprovalPolicy, freeze: ApproverFreeze): void {
  try {
    checkAssertion(policy, freeze, freezeChallenge(freeze));
  } catch (error) {
    throw error instanceof InvalidAssertion
      ? new InvalidAssertion(freeze.person, error.problem, 'freeze')
      : error;
  }
}

/**
 * Returns the line of text that identifies the freeze in an `unfreeze` request. It is the request's only
 * item, so the request id depends on it.
 */
export function unfreezeItem(name: FreezeName): string {
  const text = textOfName(name);
  return `unfreeze ${hashOfContent(text)} ${text.length}`;
}

export const requestIdOf = (lifting: FreezeLifting): string =>
  requestId({
    from: lifting.from,
    operation: 'unfreeze',
    nonce: lifting.nonce,
    client: lifting.client ?? undefined,
    key: lifting.key,
    items: [unfreezeItem(lifting)],
    noteHash: lifting.noteHash ?? undefined,
  });

export interface VerifiedLiftingApproval extends VerifiedApproval {
  readonly until: number;
  readonly policy: string;
}

/**
 * Returns the approvals of a lifting that were signed with passkeys in `policy`. An approval counts even if
 * it was given while another policy was in force.
 */
export function approvalsOf(
  policy: ApprovalPolicy,
  lifting: FreezeLifting,
): readonly VerifiedLiftingApproval[] {
  const id = requestIdOf(lifting);
  return lifting.approvals.flatMap((approval) => {
    if (approval.decision !== 'approved') return [];
    const console = unlessForbidden(() =>
      checkPasskeyApproval({ ...policy, hash: approval.policy }, id, approval),
    );
    const { person, until } = approval;
    return console === undefined ? [] : [{ person, console, until, policy: approval.policy }];
  });
}

function unlessForbidden<T>(check: () => T): T | undefined {
  try {
    return check();
  } catch (error) {
    if (error instanceof MpcError && error.code === 'FORBIDDEN') return undefined;
    throw error;
  }
}

/**
 * Builds the audit record of an approver's freeze. If this party cannot verify the freeze itself, `parties`
 * lists the peers whose reports it relies on.
 */
export const freezeRecord = (
  { id, ...signed }: ApproverFreeze,
  parties?: readonly PartyName[],
): AuditEventOf<'freeze'> => ({
  event: 'freeze',
  by: 'person',
  freeze: id,
  ...signed,
  parties: parties && [...parties],
});

/**
 * Builds the audit record of a lifting. If this party took no part in the `unfreeze` request, `parties` lists
 * the peers that reported the lifting.
 */
export function liftingRecord(
  lifting: FreezeLifting,
  parties?: readonly PartyName[],
): AuditEventOf<'unfreeze'> {
  const { id, client, noteHash, ...rest } = lifting;
  return {
    event: 'unfreeze',
    by: 'people',
    freeze: id,
    ...rest,
    request: requestIdOf(lifting),
    client: client ?? undefined,
    noteHash: noteHash ?? undefined,
    parties: parties && [...parties],
  };
}
