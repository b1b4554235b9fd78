/**
 * Describes why a party refuses a request. A refusal is sent between parties as structured data of limited
 * size. Only this file turns it into an error message and a hint.
 */

import { z } from 'zod';
import type { PasskeyApproval } from '../../approvals/assertion.js';
import { approverField } from '../../approvals/enrolments.js';
import { title } from '../../approvals/fields.js';
import type { ConditionFailure } from '../../approvals/refusals.js';
import type { PolicyEvaluation } from '../../approvals/rules.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { legible, quotedText } from '../../core/untrusted.js';
import type { DecodedItem } from '../../party/operation.js';

const MAX_TEXT = 300;
const MAX_RULES = 3;
const MAX_FAILURES = 5;

const PROPOSE = 'to change the rules: ecdsa-mpc approvals propose FILE';

const each = <F extends string>(remedy: string, ...fields: F[]): Record<F, string> =>
  Object.fromEntries(fields.map((field) => [field, remedy])) as Record<F, string>;

/** For each field of a rule, the hint that the requester gets when that condition fails. */
const REMEDIES: Readonly<Record<ConditionFailure['field'], string>> = {
  ...each('ask as a party and client that the rule names', 'from', 'client'),
  ...each('ask again during the hours of the rule', 'hours'),
  ...each('check the recipient', 'to'),
  ...each('ask for a smaller amount', 'amount', 'value'),
  ...each('lower the fee', 'fee'),
  ...each('ask for less, or wait until earlier requests have left the 24-hour limit', 'perDay', 'feesPerDay'),
  ...each('ask for a shorter lifetime', 'days', 'minutes'),
  ...each('create a stronger key, such as P-256 or RSA with 3072 bits', 'weakKey'),
  ...each('see who can approve: ecdsa-mpc approvals show', 'approvals'),
  ...each(
    'see what the rule allows: ecdsa-mpc approvals show',
    ...(['operation', 'key', 'kind', 'path', 'allow', 'chain', 'asset', 'account', 'function'] as const),
    ...(['contract', 'arguments', 'codeHash', 'domain', 'type', 'names', 'wildcards', 'purposes'] as const),
    ...(['ca', 'statuses', 'user', 'host', 'claimedHost', 'criticalOptions', 'forceCommand'] as const),
    ...(['sourceAddress', 'extensions', 'namespace', 'issuer', 'subject', 'audience'] as const),
  ),
};

const reason = z.string().max(MAX_TEXT);
/** The patterns are strict because both values are inserted into a command that the hint suggests. */
const payee = z.strictObject({ address: z.string().regex(/^[0-9A-Za-z]{1,100}$/), list: approverField });
const failure = z.strictObject({
  field: z.enum(Object.keys(REMEDIES) as ConditionFailure['field'][]),
  reason,
  payee: payee.exactOptional(),
});

export const refusalSchema = z.discriminatedUnion('type', [
  /** No rule allows the request. The closest rule comes first. */
  z.strictObject({
    type: z.literal('policy'),
    /** For a batch operation: the key that no rule allows. */
    key: reason.exactOptional(),
    rules: z
      .array(
        z.strictObject({
          rule: title.max(MAX_TEXT),
          failures: z.array(failure).max(MAX_FAILURES),
        }),
      )
      .max(MAX_RULES),
  }),
  z.strictObject({ type: z.literal('person'), person: approverField, reason }),
  /**
   * The remaining types of refusal:
   *
   * - `operator`, `hook`: the operator or the approval hook rejected the request.
   * - `not-holder`: the party does not know the key, or does not know the requester as a holder of the key.
   * - `check`: the request fails another check of the settings, the keys or its content.
   * - `not-admitted`: the request is too old or has already ended, or too many requests are open.
   */
  z.strictObject({ type: z.enum(['operator', 'hook', 'not-holder', 'check', 'not-admitted']), reason }),
]);
export type Refusal = z.output<typeof refusalSchema>;
type Denial = Extract<Refusal, { type: 'policy' }>;

/** Whether other rules or settings could allow the same request. */
export const isByRules = ({ type }: Refusal): boolean =>
  type === 'policy' || type === 'check' || type === 'not-holder';

export const policyRefusal = ({ nearest, key }: PolicyEvaluation): Denial => ({
  type: 'policy',
  ...(key && { key }),
  rules: nearest.slice(0, MAX_RULES).map(({ rule, failures }) => ({
    rule,
    failures: failures.slice(0, MAX_FAILURES).map((failed) => ({
      field: failed.field,
      // Do not reveal the other clients that the rule names. They may be the clients of other keys.
      reason: failed.field === 'client' ? 'the rule is for other clients' : legible(failed.reason, MAX_TEXT),
      ...(failed.payee && payee.safeParse(failed.payee).success && { payee: failed.payee }),
    })),
  })),
});

export const approverRefusal = (rejection: {
  readonly person: string;
  readonly reason?: string | undefined;
}): Refusal => ({
  type: 'person',
  person: rejection.person,
  reason: rejection.reason ?? '',
});

/** Returns the refusal as one line of text, for audit records and events. */
export const reasonOf = (refusal: Refusal): string => legible(textOf(refusal), MAX_TEXT);

/**
 * Explains why the approval policy does not allow a request. The text is meant to follow a colon in an error
 * message.
 */
export const whyNot = (judgement: PolicyEvaluation): string =>
  legible(rulesText(policyRefusal(judgement)), MAX_TEXT);

function textOf(refusal: Refusal): string {
  if (refusal.type === 'person')
    return `rejected by ${refusal.person}${refusal.reason && `: ${quotedText(refusal.reason, 2 * MAX_TEXT)}`}`;
  return refusal.type === 'policy' ? `denied by the approval policy: ${rulesText(refusal)}` : refusal.reason;
}

function rulesText({ key, rules }: Denial): string {
  if (rules.length === 0) return `no rule covers this operation and ${key ? `the key ${key}` : 'key'}`;
  const texts = rules.map(
    ({ rule, failures }) => `${quotedText(rule)}: ${failures.map((failed) => failed.reason).join('; ')}`,
  );
  return `closest rule ${key ? `for the key ${key}, ` : ''}${texts.join('. Next rule ')}`;
}

/** A refused request, as its initiator decoded it. */
interface RefusedRequest {
  readonly from: PartyName;
  readonly facts: { readonly key?: string | undefined };
  readonly messages: readonly Pick<DecodedItem, 'facts' | 'calls'>[];
}

/**
 * Returns the error for this party's request when `party` refuses it. If a peer claims that an approver or
 * the approval policy rejected the request, that claim is not proven, so the message attributes the refusal
 * to the peer.
 */
export function refusalError(party: PartyName, refusal: Refusal, request: RefusedRequest): MpcError {
  const text = legible(textOf(refusal), 2 * MAX_TEXT) || 'no reason is given';
  const isProven = (refusal.type === 'person' || refusal.type === 'policy') && party === request.from;
  return new MpcError('REJECTED', isProven ? text : `${party} refused the request: ${text}`, {
    culprits: [party],
    hint: hintOf(party, refusal, request),
  });
}

function hintOf(
  party: PartyName,
  refusal: Refusal,
  { from, facts: { key }, messages }: RefusedRequest,
): string {
  const ask = `ask the operator of ${party}`;
  if (refusal.type === 'person' && party === from)
    return refusal.reason === ''
      ? `ask ${refusal.person} why`
      : `talk to ${refusal.person} before you ask again`;
  if (refusal.type === 'hook') return `${ask} about its approval hook`;
  // This hint is safe even if the peer is lying, because `keys forget` erases nothing without a proof.
  if (refusal.type === 'not-holder' && key !== undefined)
    return `if the key was reshared without ${from}, erase the old share: ecdsa-mpc keys forget ${key}; otherwise ${ask}`;
  if (refusal.type === 'check' && party === from)
    return 'see whether the key or the approval policy has changed (ecdsa-mpc status), and make a new request';
  if (refusal.type !== 'policy') return ask;
  const failures = refusal.rules[0]?.failures ?? [];
  // Suggest `add-payee` only for a recipient of this request. Otherwise a peer could make the hint recommend
  // an address of its own choice.
  const recipients = messages
    .flatMap((read) => [read, ...(read.calls ?? [])])
    .flatMap(({ facts }) => facts.to ?? []);
  const unlisted = failures.find(
    (failed) => failed.payee && recipients.includes(failed.payee.address),
  )?.payee;
  const change = unlisted
    ? `to allow the recipient: ecdsa-mpc approvals add-payee ${unlisted.address} NAME --list ${unlisted.list}`
    : PROPOSE;
  return [...new Set(failures.map(({ field }) => REMEDIES[field])), change].join('; ');
}

/** Returns an approver's rejection as one line of text. */
export const rejectionReason = (rejection: PasskeyApproval): string => reasonOf(approverRefusal(rejection));
