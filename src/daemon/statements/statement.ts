/** Statements: what approvers and operators have signed, as it travels between daemons (docs/security/protocol.md §12). */
import { z } from 'zod';
import { receivedApprovalSchema, receivedDecisionSchema } from '../../approvals/assertion.js';
import { liftingSchema, personalFreezeSchema } from '../../approvals/freeze.js';
import { personField } from '../../approvals/people.js';
import type { PartyName } from '../../core/errors.js';
import { MAX_TIME } from '../../core/time-fields.js';
import { partySignatureSchema } from '../../network/party-signature.js';
import { digest, request, shortId } from '../../storage/audit/fields.js';

/** The fields from which the id of a request is computed, as the audit log has them. */
export const identitySchema = z
  .strictObject(request)
  .pick({
    ...{ from: true, operation: true, nonce: true, client: true, key: true, items: true },
    ...{ receiver: true, quorum: true, receivers: true, noteHash: true, details: true },
  })
  .required({ nonce: true });

/** `number` grows with each prohibition of one subject by its author. */
const byParty = { author: request.from, number: z.int().min(1).max(MAX_TIME), signed: partySignatureSchema };

export const prohibitionSchema = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('suspension'), subject: personField, ...byParty }),
  z.strictObject({ type: z.literal('operator-freeze'), subject: shortId, ...byParty }),
]);

/** Lifts its author's prohibitions of the subject up to `number`. With the nonce, no approval can cover the lifting in advance. */
export const partyLiftingSchema = z.strictObject({
  type: z.literal('lifting'),
  of: z.enum(['suspension', 'operator-freeze']),
  subject: z.union([personField, shortId]),
  nonce: shortId,
  ...byParty,
});

export const statementSchema = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('approval'), id: digest, approval: receivedApprovalSchema }),
  /** With `request`, a party can store the rejection of a request that it has never seen. */
  z.strictObject({
    type: z.literal('rejection'),
    id: digest,
    approval: receivedDecisionSchema,
    request: identitySchema.exactOptional(),
  }),
  ...prohibitionSchema.options,
  /** A suspension whose signature the sender could not check, or has never had. */
  z
    .strictObject({ type: z.literal('relayed-suspension'), subject: personField, ...byParty })
    .omit({ signed: true }),
  partyLiftingSchema,
  z.strictObject({ type: z.literal('freeze'), freeze: personalFreezeSchema }),
  z.strictObject({
    type: z.literal('unfreeze'),
    lifting: liftingSchema.extend({ approvals: z.array(receivedApprovalSchema).min(1).max(64) }),
  }),
]);
export type Statement = z.output<typeof statementSchema>;
export type StatementOf<T extends Statement['type']> = Extract<Statement, { type: T }>;

/** Most statements in one message. */
export const MAX_STATEMENTS = 128;

/** Most suspended approvers that a party reports. No approval policy has room for more. */
export const MAX_REPORTED = 1_024;
const approvers = z.array(personField).max(MAX_REPORTED);

export const STATEMENT_SCHEMAS = {
  /** Statements that the sender holds. `first` and `last` mark the ends of a list of all that concern the receiver. */
  statements: z.strictObject({
    statements: z.array(statementSchema).max(MAX_STATEMENTS),
    first: z.boolean(),
    last: z.boolean(),
  }),
  /** The sender had no room to defer some statements, and asks for all of them again. */
  'statements-wanted': z.strictObject({}),
  /** The approvers who are suspended at the sender: those whom only the receiver has suspended, and the rest. */
  suspended: z.strictObject({ byReceiver: approvers, byOthers: approvers }),
} as const;

/** How the set treats one type of statement. */
export interface StatementRules<S> {
  /** The request, approver or key that the statement is about. */
  subject(statement: S): string;
  /** Of a peer's deferred statements of one type, subject and slot, only the last is kept. */
  slot(statement: S): string;
  /** Checks signature and quota, and stores the statement. Returns whether it is new. Throws `FORBIDDEN` if it does not count now. */
  take(statement: S, sender: PartyName): boolean;
  /** The parties to which the statement is relayed. */
  audience(statement: S, sender: PartyName): readonly PartyName[];
  /** Acts on the statement, after the relay. */
  apply?(statement: S, isNew: boolean): void;
}
