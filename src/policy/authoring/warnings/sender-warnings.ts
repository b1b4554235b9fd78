/** Warns if a rule's `excludeSender` has no effect, can be bypassed, or leaves too few approvers. */
import { approversOf } from '../../checks.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import { seatsOf } from '../../rules/including.js';
import { joinedAbridged, titled } from '../../wording.js';
import { isForOtherMessages, rulesOverlapping } from './overlaps.js';

/** Whether a rule can allow a payment from a console, which is an Ethereum transfer without a client. */
const isForConsoles = (rule: Rule): boolean =>
  rule.operation === 'sign' &&
  rule.client === undefined &&
  (typeof rule.chain === 'number' || (rule.chain ?? rule.asset) === undefined) &&
  (rule.kind?.includes('ethereum') ?? true) &&
  (rule.function?.includes('transfer') ?? true) &&
  (rule.type ?? rule.codeHash) === undefined &&
  !isForOtherMessages(rule);

/** Each warning is a sentence without a subject: the caller puts the rule's name in front. */
export function* warningsOfSenders(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  if (!rule.excludeSender) return;
  if (!isForConsoles(rule))
    return yield 'has excludeSender, but allows no payment from a console, and only those have a sender: give an operator asks';
  const laxer = rulesOverlapping(rule, policy).filter(
    (other) => !other.excludeSender && isForConsoles(other),
  );
  const namesOf = (isAutomatic: boolean): string =>
    joinedAbridged(
      laxer.flatMap(({ name, approvals }) => ((approvals === 0) === isAutomatic ? titled(name) : [])),
    );
  if (namesOf(false))
    yield `excludes the sender, who can still approve such payments under ${namesOf(false)}: add excludeSender there too`;
  if (namesOf(true))
    yield `excludes the sender, who needs no approval for such payments under ${namesOf(true)}: if that is for an application, add client there`;
  const approvers = approversOf(rule, policy);
  const needed =
    approvers.length === rule.approvals
      ? approvers
      : seatsOf(rule, policy).flatMap(({ people }) => (people.length === 1 ? people : []));
  if (needed.length > 0)
    yield `cannot do without the approval of ${joinedAbridged(needed)}, so it denies what they send: add an approver, or let a clerk send`;
}
