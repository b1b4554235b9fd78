/**
 * A person's freeze of a key, and the lifting of that freeze (docs/operate/incidents.md). Both prove themselves by passkeys: whoever has the
 * approval policy can check them.
 */

import { z } from 'zod';
import { fromHex } from '../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../core/errors.js';
import { hash } from '../core/transcript.js';
import { gateRecords, personalAssertion, request, shortId } from '../storage/audit/fields.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import { hashOfContent, requestId } from '../storage/audit/request-id.js';
import {
  checkAssertion,
  checkPersonalApproval,
  InvalidAssertion,
  personalApprovalSchema,
} from './assertion.js';
import type { ApprovalPolicy } from './policy.js';
import type { Given } from './rules.js';

const { person, ...assertion } = personalAssertion;

/** The name of a freeze. The person is part of it, so that nobody can have another's freeze lifted by using its id. */
export const freezeNameSchema = z.strictObject({ key: shortId, person, id: shortId });
export type FreezeName = z.output<typeof freezeNameSchema>;

/** A freeze as it travels and is stored. `policy` is the hash of the approval policy under which the person has signed. */
export const personalFreezeSchema = freezeNameSchema.extend(assertion);
export type PersonalFreeze = z.output<typeof personalFreezeSchema>;

/** The request that has lifted a freeze, and the approvals of people for it. */
export const liftingSchema = freezeNameSchema.extend({
  from: request.from,
  nonce: shortId,
  client: request.client.unwrap().nullable(),
  noteHash: assertion.policy.nullable(),
  approvals: z.array(personalApprovalSchema).min(1).max(64),
  /** Version 0.3 had none. */
  gateRecords: gateRecords.exactOptional(),
});
export type Lifting = z.output<typeof liftingSchema>;

export const textOfName = ({ key, person, id }: FreezeName): string => `${key} ${person} ${id}`;

/** What the passkey signs: 32 bytes. */
export function freezeChallenge({
  key,
  policy,
  id,
}: Pick<PersonalFreeze, 'key' | 'policy' | 'id'>): Uint8Array {
  const fields = [key, policy, id].flatMap((each) => fromHex(each) ?? []);
  invariant(fields.length === 3, 'a freeze names no key, no file or no id');
  return hash('freeze', fields);
}

/**
 * Checks a freeze by the passkeys of this file, whichever file the freeze names: a freeze outlives changes of the file. Throws
 * `FORBIDDEN`, which says what is wrong.
 */
export function checkFreeze(policy: ApprovalPolicy, freeze: PersonalFreeze): void {
  try {
    checkAssertion(policy, freeze, freezeChallenge(freeze));
  } catch (error) {
    throw error instanceof InvalidAssertion
      ? new InvalidAssertion(freeze.person, error.problem, 'freeze')
      : error;
  }
}

/** The line by which a request `unfreeze` names the freeze. */
export function unfreezeItem(name: FreezeName): string {
  const text = textOfName(name);
  return `unfreeze ${hashOfContent(text)} ${text.length}`;
}

/** The id of the request that has lifted the freeze. */
export const requestIdOf = (lifting: Lifting): string =>
  requestId({
    from: lifting.from,
    operation: 'unfreeze',
    nonce: lifting.nonce,
    client: lifting.client ?? undefined,
    key: lifting.key,
    items: [unfreezeItem(lifting)],
    noteHash: lifting.noteHash ?? undefined,
  });

/** An approval of a lifting that was checked. */
export interface CheckedGiven extends Given {
  readonly until: number;
  readonly policy: string;
}

/** The approvals of a lifting that passkeys of this file have signed, whichever file they name. */
export function approvalsOf(policy: ApprovalPolicy, lifting: Lifting): readonly CheckedGiven[] {
  const id = requestIdOf(lifting);
  return lifting.approvals.flatMap((approval) => {
    if (approval.decision !== 'approved') return [];
    const console = unlessForbidden(() =>
      checkPersonalApproval({ ...policy, hash: approval.policy }, id, approval),
    );
    const { person, until } = approval;
    return console === undefined ? [] : [{ person, console, until, policy: approval.policy }];
  });
}

/** The result of `check`, or `undefined` if it throws `FORBIDDEN`. */
export function unlessForbidden<T>(check: () => T): T | undefined {
  try {
    return check();
  } catch (error) {
    if (error instanceof MpcError && error.code === 'FORBIDDEN') return undefined;
    throw error;
  }
}

/** The audit record of a person's freeze. `parties`: on whose word this party takes a freeze that it cannot check. */
export const freezeRecord = (
  { id, ...signed }: PersonalFreeze,
  parties?: readonly PartyName[],
): AuditEventOf<'freeze'> => ({
  event: 'freeze',
  by: 'person',
  freeze: id,
  ...signed,
  parties: parties && [...parties],
});

/** The audit record of a lifting. `parties`: who has told of a request in which this party has taken no part. */
export function liftingRecord(lifting: Lifting, parties?: readonly PartyName[]): AuditEventOf<'unfreeze'> {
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
