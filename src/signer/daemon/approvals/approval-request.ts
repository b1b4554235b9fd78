/**
 * The types that all approval modes share: a request as it is presented for a decision, and the decision
 * itself. The approval mode (the setting `approval`) says who decides at this party: the operator, an
 * approval hook, the approval policy, or the daemon automatically.
 */

import type { PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import { type RiskFlag, riskFlagsOf } from '../../../policy/content/risk-flags.js';
import type { OperationName } from '../../../policy/operations.js';
import type { DecodedItem } from '../../party/operation.js';
import type { PaymentRequestField } from '../../storage/audit/fields.js';
import { type Refusal, reasonOf } from './refusal.js';

/** A request in the form in which the operator, the approval hook or the approval policy decides on it. */
export interface ApprovalRequest {
  /** The request id, as 64 hex digits. It is a hash of the initiator's name and the whole request. */
  readonly id: string;
  readonly from: PartyName;
  /** The API client for which the request is made. This is only a claim of the initiator (`from`). */
  readonly client?: string | undefined;
  /** The claims of that client's OIDC token, also only the initiator's word. */
  readonly clientClaims?: string | undefined;
  /** A note from the requester. Its content is not verified. */
  readonly note?: string | undefined;
  readonly operation: OperationName;
  readonly summary: string;
  /** The total of each asset, in words, if the messages make several payments. */
  readonly total?: string | undefined;
  /** The id of the stored key that the request concerns, in hex. */
  readonly key?: string | undefined;
  /**
   * The name that the request gives the key, or `null` for no name. Undefined if the operation does not set a
   * name. In a resharing, only new holders store this name. Existing holders keep the name that they have.
   */
  readonly name?: string | null | undefined;
  /**
   * The id of the batch operation (one request for many keys) that this request belongs to. If the batch
   * operation is approved, that approval also counts for this request.
   */
  readonly lot?: string | undefined;
  readonly keys?: readonly { readonly key: string; readonly name?: string | undefined }[] | undefined;
  /** The parties whose consoles show the request. */
  readonly parties?: readonly PartyName[] | undefined;
  readonly quorum?: readonly PartyName[] | undefined;
  readonly receivers?: readonly PartyName[] | undefined;
  /** The messages to sign, as this party decoded them. */
  readonly messages: readonly DecodedItem[];
  /** Set for a payment request, whose messages are rows without nonces. */
  readonly paymentRequest?: PaymentRequestField | undefined;
  /** The people who have sent its payments at a console, according to the initiator. */
  readonly senders?: readonly string[] | undefined;
}

export interface Decision {
  readonly decision: 'approved' | 'rejected';
  /**
   * Who decided: the operator (`user`), the daemon's built-in logic (`rule`), the approval hook (`command`),
   * or the approval policy (`policy`). Despite its name, `rule` does not mean a rule of the approval policy.
   */
  readonly by: 'user' | 'rule' | 'command' | 'policy';
  /** The API client of this party that decided on behalf of the operator. */
  readonly client?: string | undefined;
  /** The rule of the approval policy that allows the request. */
  readonly rule?: string | undefined;
  /**
   * The names of all rules of the approval policy that are needed to allow the request. Set only if there are
   * several. For example, a transaction may contain several contract calls, and a different rule may allow
   * each call. The field `rule` has the first of these names.
   */
  readonly rules?: string[] | undefined;
  /**
   * If the request changes the name of the key: the name that the key loses, and the name that it gains. Set
   * only if the approval policy allowed the request.
   */
  readonly names?: string[] | undefined;
  /** The reason for the decision, escaped and limited in length. */
  readonly reason?: string | undefined;
  /**
   * The structured reason for a rejection, if `by` and `reason` do not describe it fully. See
   * {@link refusalOf}. Audit records and events omit this field.
   */
  readonly refusal?: Refusal | undefined;
}

export const rejectionDecision = (by: Decision['by'], refusal: Refusal): Decision => ({
  decision: 'rejected',
  by,
  reason: reasonOf(refusal),
  refusal,
});

const REFUSERS = { user: 'operator', command: 'hook', rule: 'check', policy: 'check' } as const;

/**
 * Returns the structured reason for a rejection. If the decision has no `refusal`, builds one from `by` and
 * `reason`.
 */
export const refusalOf = ({ refusal, by, reason = '' }: Decision): Refusal =>
  refusal ?? { type: REFUSERS[by], reason: legible(reason) };

/** Returns a decision in the form that the audit log and events use, which omits `refusal`. */
export const decisionForRecord = ({ refusal: _, ...fields }: Decision): Omit<Decision, 'refusal'> => fields;

/**
 * A function that decides on a request. If the caller does not need the decision any more, it aborts
 * `signal`. The promise then rejects with the abort reason.
 */
export type Approval = (request: ApprovalRequest, signal: AbortSignal) => Promise<Decision>;

/**
 * Returns the risk flags of all the messages, or undefined if there are none. A risk flag names something in
 * a message that makes it dangerous to sign.
 */
export function riskFlagsIn(messages: readonly DecodedItem[]): RiskFlag[] | undefined {
  const all = riskFlagsOf(...messages.map(({ riskFlags }) => riskFlags));
  return all.length === 0 ? undefined : [...all];
}

/** Converts a decoded message to plain data. */
export const describeDecoded = (read: DecodedItem) => ({
  summary: read.summary,
  grave: riskFlagsIn([read]),
  fields: read.fields.map(({ name, value }) => ({ name, value })),
  facts: { ...read.facts },
  calls: read.calls?.map(({ facts, riskFlags }) => ({ facts: { ...facts }, grave: [...riskFlags] })),
  signer: read.signer,
});

/** Converts a message to sign, with its decoded fields, to the JSON that hooks and applications receive. */
export const describeMessage = (read: DecodedItem) => ({
  kind: read.kind,
  path: read.path.length === 0 ? undefined : read.path.join('/'),
  message: Buffer.from(read.message).toString('base64'),
  ...describeDecoded(read),
});
