/**
 * The wire format of statements, which are the signed decisions of approvers and operators that daemons relay
 * to each other (docs/security/protocol.md §12).
 *
 * A *prohibition* is the suspension of an approver, or an operator's freeze of a key. Its *subject* is that
 * approver or key, and its *author* is the party that signed it.
 *
 * If a statement from a peer cannot be accepted yet, it is *deferred*: the daemon keeps it in memory and
 * tries it again later.
 */
import { z } from 'zod';
import type { PartyName } from '../../../core/errors.js';
import { receivedApprovalSchema, receivedDecisionSchema } from '../../approvals/people/assertion.js';
import { approverField } from '../../approvals/people/enrolments.js';
import { approverFreezeSchema, liftingSchema } from '../../approvals/people/freeze.js';
import { byParty, partyLiftingSchema, prohibitionSchema } from '../../party/freezes/prohibition-entry.js';
import { digest, request } from '../../storage/audit/fields.js';

/** The fields from which a request id is computed, in the format of the audit log. */
export const identitySchema = z
  .strictObject(request)
  .pick({
    ...{ from: true, operation: true, nonce: true, client: true, key: true, items: true },
    ...{ receiver: true, quorum: true, receivers: true, noteHash: true, details: true },
  })
  .required({ nonce: true });

export const statementSchema = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('approval'), id: digest, approval: receivedApprovalSchema }),
  /** The optional field `request` lets a party store the rejection of a request that it has never seen. */
  z.strictObject({
    type: z.literal('rejection'),
    id: digest,
    approval: receivedDecisionSchema,
    request: identitySchema.exactOptional(),
  }),
  ...prohibitionSchema.options,
  /**
   * A suspension that is relayed without a signature. The sender could not verify the signature, or never
   * received one.
   */
  z
    .strictObject({ type: z.literal('relayed-suspension'), subject: approverField, ...byParty })
    .omit({ signed: true }),
  partyLiftingSchema,
  z.strictObject({ type: z.literal('freeze'), freeze: approverFreezeSchema }),
  z.strictObject({
    type: z.literal('unfreeze'),
    lifting: liftingSchema.extend({ approvals: z.array(receivedApprovalSchema).min(1).max(64) }),
  }),
]);
export type Statement = z.output<typeof statementSchema>;
export type StatementOf<T extends Statement['type']> = Extract<Statement, { type: T }>;

/** The maximum number of statements in one message. */
export const MAX_STATEMENTS = 128;

/**
 * The maximum number of approvers in each of the two lists of a `suspended` message (see below). An approval
 * policy cannot contain more approvers than this.
 */
export const MAX_REPORTED = 1_024;
const approvers = z.array(approverField).max(MAX_REPORTED);

export const STATEMENT_SCHEMAS = {
  /**
   * Statements that the sender has stored. Sometimes the sender sends all statements that concern the
   * receiver, in a series of messages. `first` and `last` mark the start and the end of that series.
   */
  statements: z.strictObject({
    statements: z.array(statementSchema).max(MAX_STATEMENTS),
    first: z.boolean(),
    last: z.boolean(),
  }),
  /**
   * The sender dropped some statements because its buffer for deferred statements was full, and asks for all
   * statements again.
   */
  'statements-wanted': z.strictObject({}),
  /**
   * The approvers who are suspended at the sender. `byReceiver` lists the approvers that were suspended only
   * by the receiver of this message. `byOthers` lists the rest.
   */
  suspended: z.strictObject({ byReceiver: approvers, byOthers: approvers }),
} as const;

/** Defines how one type of statement is verified, stored and relayed. */
export interface StatementRules<S> {
  /** The request, approver or key that the statement is about. */
  subject(statement: S): string;
  /**
   * Returns a string for detecting duplicates among the deferred statements. Two statements from one peer are
   * duplicates if their type, `subject` and `slot` are equal. The daemon keeps only the later one.
   */
  slot(statement: S): string;
  /**
   * Verifies the signature, checks the limits on such statements, and stores the statement. Returns whether
   * the statement is new. Throws `FORBIDDEN` if it cannot be accepted at the moment.
   */
  take(statement: S, sender: PartyName): boolean;
  audience(statement: S, sender: PartyName): readonly PartyName[];
  /** Applies the effects of the statement. Called after the statement has been relayed. */
  apply?(statement: S, isNew: boolean): void;
}
