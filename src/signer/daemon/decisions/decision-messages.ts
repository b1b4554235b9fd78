/**
 * The wire format of the signed decisions of approvers and operators, which daemons relay
 * to each other (docs/security/protocol.md §12).
 *
 * A *prohibition* is the suspension of an approver, or an operator's freeze of a key. Its *subject* is that
 * approver or key, and its *author* is the party that signed it.
 *
 * If a decision from a peer cannot be accepted yet, it is *deferred*: the daemon keeps it in memory and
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

export const signedDecisionSchema = z.discriminatedUnion('type', [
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
export type SignedDecision = z.output<typeof signedDecisionSchema>;
export type DecisionOf<T extends SignedDecision['type']> = Extract<SignedDecision, { type: T }>;

/** The maximum number of decisions in one message. */
export const MAX_DECISIONS = 128;

/**
 * The maximum number of approvers in each of the two lists of a `suspended` message (see below). An approval
 * policy cannot contain more approvers than this.
 */
export const MAX_REPORTED = 1_024;
const approvers = z.array(approverField).max(MAX_REPORTED);

export const DECISION_SCHEMAS = {
  /**
   * Decisions that the sender has stored. Sometimes the sender sends all decisions that concern the
   * receiver, in a series of messages. `first` and `last` mark the start and the end of that series.
   */
  decisions: z.strictObject({
    decisions: z.array(signedDecisionSchema).max(MAX_DECISIONS),
    first: z.boolean(),
    last: z.boolean(),
  }),
  /**
   * The sender dropped some decisions because its buffer for deferred decisions was full, and asks for all
   * decisions again.
   */
  'decisions-wanted': z.strictObject({}),
  /**
   * The approvers who are suspended at the sender. `byReceiver` lists the approvers that were suspended only
   * by the receiver of this message. `byOthers` lists the rest.
   */
  suspended: z.strictObject({ byReceiver: approvers, byOthers: approvers }),
} as const;

/** Defines how one type of decision is verified, stored and relayed. */
export interface DecisionRules<S> {
  /** The request, approver or key that the decision is about. */
  subject(decision: S): string;
  /**
   * Returns a string for detecting duplicates among the deferred decisions. Two decisions from one peer are
   * duplicates if their type, `subject` and `slot` are equal. The daemon keeps only the later one.
   */
  slot(decision: S): string;
  /**
   * Verifies the signature, checks the limits on such decisions, and stores the decision. Returns whether
   * the decision is new. Throws `FORBIDDEN` if it cannot be accepted at the moment.
   */
  take(decision: S, sender: PartyName): boolean;
  audience(decision: S, sender: PartyName): readonly PartyName[];
  /** Applies the effects of the decision. Called after the decision has been relayed. */
  apply?(decision: S, isNew: boolean): void;
}
