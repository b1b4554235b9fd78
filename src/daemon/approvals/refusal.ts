/**
 * Describes why a party refuses a request. A refusal is sent between parties as structured data of limited
 * size. Only this file turns it into an error message and a hint.
 */

import { z } from 'zod';
import { title } from '../../approvals/fields.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import { approverField } from '../../approvals/people/enrolments.js';
import type { ConditionFailure } from '../../approvals/rules/refusals.js';
import type { PolicyEvaluation } from '../../approvals/rules/rules.js';
import { capital } from '../../approvals/wording.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { legible, quotedText } from '../../core/untrusted.js';
import type { DecodedItem } from '../../party/operation.js';

const MAX_TEXT = 300;
const MAX_RULES = 3;
const MAX_FAILURES = 5;

const proposeHint = (self: PartyName): string =>
  `to change the rules: \`ecdsa-mpc approvals init FILE --self ${self}\`, edit the file, then \`ecdsa-mpc approvals propose FILE\``;

const sameRemedyFor = <F extends string>(remedy: string, ...fields: F[]): Record<F, string> =>
  Object.fromEntries(fields.map((field) => [field, remedy])) as Record<F, string>;

/**
 * Each field of a rule in the approval policy sets one condition. This table has the hint that the requester
 * gets when a request fails that condition.
 */
const REMEDIES: Readonly<Record<ConditionFailure['field'], string>> = {
  ...sameRemedyFor('ask as a party and client that the rule names', 'from', 'client'),
  ...sameRemedyFor('ask again during the hours of the rule', 'hours'),
  ...sameRemedyFor('check the recipient', 'to'),
  ...sameRemedyFor('ask again after the hold has ended', 'notBefore'),
  ...sameRemedyFor('ask for a smaller amount', 'amount', 'value'),
  ...sameRemedyFor('lower the fee', 'fee', 'feesPerFile'),
  ...sameRemedyFor(
    'ask for less, or wait until earlier requests have left the 24-hour limit',
    'perDay',
    'feesPerDay',
  ),
  ...sameRemedyFor('ask for less, or wait for the next month', 'perMonth', 'monthZone'),
  ...sameRemedyFor('ask for less, or see when the budget has room: ecdsa-mpc approvals show', 'budget'),
  ...sameRemedyFor('ask for a shorter lifetime', 'days', 'minutes'),
  ...sameRemedyFor('create a stronger key, such as P-256 or RSA with 3072 bits', 'weakKey'),
  ...sameRemedyFor('see who can approve: ecdsa-mpc approvals show', 'approvals'),
  ...sameRemedyFor(
    'see what the rule allows: ecdsa-mpc approvals show',
    ...(['operation', 'key', 'kind', 'path', 'allow', 'chain', 'asset', 'account', 'function'] as const),
    ...(['contract', 'arguments', 'codeHash', 'domain', 'type', 'names', 'wildcards', 'purposes'] as const),
    ...(['ca', 'statuses', 'user', 'host', 'claimedHost', 'criticalOptions', 'forceCommand'] as const),
    ...(['sourceAddress', 'extensions', 'namespace', 'issuer', 'subject', 'audience'] as const),
  ),
};

/** The sentence with which a denial begins, unless the failure has one of its own. */
const CAUSES: { readonly [K in ConditionFailure['field']]?: string } = {
  from: 'This party may not ask for it',
  client: 'This client may not ask for it',
  hours: 'It is outside the allowed hours',
  to: 'The recipient is not allowed',
  notBefore: 'The recipient is on hold',
  value: 'Too much coin is attached',
  days: 'The lifetime is not allowed',
  minutes: 'The lifetime is not allowed',
  approvals: 'It lacks the approvals that it needs',
  kind: 'No rule covers this message type',
  chain: 'No rule covers this chain',
  asset: 'No rule covers this asset',
  account: 'No rule covers the paying account',
  contract: 'No rule covers this contract',
  function: 'No rule covers this function',
  allow: 'The message has a risk that no rule allows',
};

const reason = z.string().max(MAX_TEXT);
/**
 * A recipient that is missing from the address list `list` of the approval policy. The patterns are strict,
 * because a hint inserts both values into a command that the user may run.
 */
const payee = z.strictObject({ address: z.string().regex(/^[0-9A-Za-z]{1,100}$/), list: approverField });
const failure = z.strictObject({
  field: z.enum(Object.keys(REMEDIES) as ConditionFailure['field'][]),
  reason,
  payee: payee.exactOptional(),
});

export const refusalSchema = z.discriminatedUnion('type', [
  /**
   * No rule of the approval policy allows the request. `rules` starts with the rule that comes closest to
   * allowing it.
   */
  z.strictObject({
    type: z.literal('policy'),
    /** The nearest cause, in one or two sentences without the last full stop. */
    cause: reason,
    /** Set only for a batch operation on many keys: the key for which no rule allows the operation. */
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
   * - `not-holder`: the refusing party does not know the key, or does not know the requester as a holder of
   *   the key.
   * - `check`: the request fails some other check. It conflicts with the party's settings or keys, or its
   *   content is not acceptable.
   * - `not-admitted`: the request is too old or has already ended, or too many requests are open.
   * - `nonce`: the party has signed a row with another nonce, or cannot know. It needs a new approval.
   */
  z.strictObject({
    type: z.enum(['operator', 'hook', 'not-holder', 'check', 'not-admitted', 'nonce']),
    reason,
  }),
]);
export type Refusal = z.output<typeof refusalSchema>;
type Denial = Extract<Refusal, { type: 'policy' }>;

/** Whether the same request might succeed after a change of the rules or the settings. */
export const dependsOnRules = ({ type }: Refusal): boolean =>
  type === 'policy' || type === 'check' || type === 'not-holder';

function causeOf({ nearest: [rule] }: PolicyEvaluation): string {
  const [failed] = rule?.failures ?? [];
  if (failed === undefined) return 'No rule allows it';
  return failed.cause ?? CAUSES[failed.field] ?? capital(failed.reason);
}

/** `remark` is a sentence that follows the cause. */
export const policyRefusal = (judgement: PolicyEvaluation, remark?: string): Denial => ({
  type: 'policy',
  cause: legible(causeOf(judgement), MAX_TEXT / 2) + (remark ? `. ${legible(remark, MAX_TEXT / 2 - 2)}` : ''),
  ...(judgement.key && { key: judgement.key }),
  rules: judgement.nearest.slice(0, MAX_RULES).map(({ rule, failures }) => ({
    rule,
    failures: failures.slice(0, MAX_FAILURES).map((failed) => ({
      field: failed.field,
      // Do not reveal which other clients the rule names. They may belong to applications that use other
      // keys.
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
export function whyNot(verdict: {
  readonly judgement: PolicyEvaluation;
  readonly refusal?: Refusal;
}): string {
  const denial = verdict.refusal?.type === 'policy' ? verdict.refusal : policyRefusal(verdict.judgement);
  return legible(`${denial.cause}; ${rulesText(denial)}`, MAX_TEXT);
}

function textOf(refusal: Refusal): string {
  if (refusal.type === 'person')
    return `rejected by ${refusal.person}${refusal.reason && `: ${quotedText(refusal.reason, 2 * MAX_TEXT)}`}`;
  if (refusal.type !== 'policy') return refusal.reason;
  return `${refusal.cause}. It is denied by the approval policy: ${rulesText(refusal)}`;
}

function rulesText({ key, rules }: Denial): string {
  if (rules.length === 0) return `no rule covers this operation and ${key ? `the key ${key}` : 'key'}`;
  const texts = rules.map(
    ({ rule, failures }) => `${quotedText(rule)}: ${failures.map((failed) => failed.reason).join('; ')}`,
  );
  return `closest rule ${key ? `for the key ${key}, ` : ''}${texts.join('. Next rule ')}`;
}

/** The parts of a refused request that `refusalError` needs, as the initiator has decoded them. */
interface RefusedRequest {
  readonly from: PartyName;
  readonly facts: { readonly key?: string | undefined };
  readonly messages: readonly Pick<DecodedItem, 'facts' | 'calls' | 'payment'>[];
}

/**
 * Returns the error that the initiator reports when `party` refuses the initiator's request. `party` may be a
 * peer or the initiator itself.
 *
 * A peer gives no proof that an approver or the approval policy has rejected the request. So the message
 * names the peer as its source: "bob refused the request: …".
 */
export function refusalError(party: PartyName, refusal: Refusal, request: RefusedRequest): MpcError {
  const text = legible(textOf(refusal), 2 * MAX_TEXT) || 'no reason is given';
  const isOwnPolicyDecision =
    (refusal.type === 'person' || refusal.type === 'policy') && party === request.from;
  return new MpcError('REJECTED', isOwnPolicyDecision ? text : `${party} refused the request: ${text}`, {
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
  // The key may have been reshared without the initiator, so suggest erasing the old share. That is safe even
  // if the peer is lying: `keys forget` erases a share only after it has received proof of such a resharing.
  if (refusal.type === 'not-holder' && key !== undefined)
    return `if the key was reshared without ${from}, erase the old share: ecdsa-mpc keys forget ${key}; otherwise ${ask}`;
  if (refusal.type === 'check' && party === from)
    return 'see whether the key or the approval policy has changed (ecdsa-mpc status), and make a new request';
  if (refusal.type !== 'policy') return ask;
  const failures = refusal.rules[0]?.failures ?? [];
  const { replaces, terms } = messages[0]?.payment ?? {};
  if (
    replaces &&
    terms &&
    !terms.content &&
    failures.some(({ field }) => field === 'to' || field === 'asset')
  )
    return `cancel it at the party that has sent it, while its signers are running, or let a rule allow the recipient "@own" for the chain's coin; ${proposeHint(from)}`;
  // Suggest the command `add-payee` only for an address that this request really pays. Otherwise a peer could
  // make the hint recommend an address of the peer's own choice.
  const recipients = messages
    .flatMap((read) => [read, ...(read.calls ?? [])])
    .flatMap(({ facts }) => facts.to ?? []);
  const unlisted = failures.find(
    (failed) => failed.payee && recipients.includes(failed.payee.address),
  )?.payee;
  const change = unlisted
    ? `to allow the recipient: ecdsa-mpc approvals add-payee ${unlisted.address} NAME --list ${unlisted.list}`
    : proposeHint(from);
  const remedies = new Set(failures.map(({ field }) => REMEDIES[field]));
  // A hold gives time to notice a fraudulent payee, so the hint must not suggest a way around it.
  if (!remedies.has(REMEDIES.notBefore)) remedies.add(change);
  return [...remedies].join('; ');
}

export const rejectionReason = (rejection: PasskeyApproval): string => reasonOf(approverRefusal(rejection));
