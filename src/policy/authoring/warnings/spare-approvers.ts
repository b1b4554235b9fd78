/** Warns if a policy change leaves a rule with only as many approvers as it needs. */
import { approversOf } from '../../checks.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import { seatsOf } from '../../rules/including.js';
import { joinedAbridged, titled } from '../../wording.js';
import type { Surroundings } from './surroundings.js';

/** Returns how many approvers may be away while the rule can still be met, if the best party asks. */
function sparesOf(rule: Rule, policy: ApprovalPolicy, { suspended }: Surroundings): number {
  const able = new Set(approversOf(rule, policy).filter((person) => !suspended?.has(person)));
  const operators = new Map((rule.from ?? [...policy.consoles.keys()]).map((party) => [party, 0]));
  for (const person of able)
    for (const party of policy.people.get(person)?.asks ?? [])
      if (operators.has(party)) operators.set(party, operators.get(party)! + 1);
  const seats = seatsOf(rule, policy);
  // A rule that names one person in `including` has never had a spare for that seat.
  const ofGroups = seats
    .filter(({ entry }) => entry.startsWith('@'))
    .map(
      ({ entry, people }) =>
        people.filter((person) => able.has(person)).length -
        seats.filter((each) => each.entry === entry).length,
    );
  return Math.min(able.size - Math.min(...operators.values()) - rule.approvals, ...ofGroups);
}

export function* lostSpareWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  known: Surroundings,
): Generator<string> {
  const names = after.rules.flatMap((rule) => {
    const old = before.rules.find(({ name }) => name === rule.name);
    const hadSpare = old !== undefined && sparesOf(old, before, known) > 0;
    return rule.approvals > 0 && hadSpare && sparesOf(rule, after, known) === 0 ? titled(rule.name) : [];
  });
  if (names.length > 0)
    yield `this leaves no spare approver for ${joinedAbridged(names)}: one who is away, or has lost a passkey, blocks such requests`;
}
