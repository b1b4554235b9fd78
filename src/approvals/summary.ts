/** An approval policy in sentences: what each rule allows, and who takes part in it. */
import { memoized } from '../core/memoized.js';
import { approversOf } from './checks.js';
import type { ApprovalPolicy } from './policy.js';
import { textOfRule } from './sentences.js';

/** Lines for a terminal: two for each rule, then one for each person. `mark` stands before each title. */
export const summaryOf = (policy: ApprovalPolicy, mark = ''): string[] => [
  ...policy.rules.flatMap((rule) => [mark + rule.name, `  ${textOfRule(rule, policy)}`]),
  ...Array.from(
    policy.people.keys(),
    (person) => `${person} can approve: ${rulesOf(person, policy).join('; ') || 'nothing'}`,
  ),
];

/** The titles of the rules for which the approval of a person counts. */
export const rulesOf = (person: string, policy: ApprovalPolicy): string[] =>
  approversByRule(policy).flatMap(([name, people]) => (people.has(person) ? [name] : []));

const approversByRule = memoized((policy: ApprovalPolicy) =>
  policy.rules
    .filter(({ approvals }) => approvals > 0)
    .map((rule) => [rule.name, new Set(approversOf(rule, policy))] as const),
);
