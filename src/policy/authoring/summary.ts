/** Summarises an approval policy in sentences: what each rule allows, and who can approve under it. */
import { memoized } from '../../core/memoized.js';
import { approversOf } from '../checks.js';
import type { ApprovalPolicy } from '../policy.js';
import { ABILITIES } from '../users.js';
import { holdLinesOf } from './holds.js';
import { textOfBudget, textOfRule } from './sentences.js';

/**
 * Returns lines for a terminal: two for each rule and budget, one for each user, and one for each payee
 * that is on hold. `mark` is put before the name of each rule.
 */
export const summaryOf = (policy: ApprovalPolicy, mark = ''): string[] => [
  ...policy.rules.flatMap((rule) => [mark + rule.name, `  ${textOfRule(rule, policy)}`]),
  ...policy.budgets.flatMap((budget) => [`budget: ${budget.name}`, `  ${textOfBudget(budget, policy)}`]),
  ...Array.from(
    policy.people.keys(),
    (person) => `${person} can approve: ${rulesOf(person, policy).join('; ') || 'nothing'}`,
  ),
  ...Array.from(policy.viewers, ([name, { role }]) => `${name} is a ${role}: ${ABILITIES[role]}`),
  ...holdLinesOf(policy, new Date()),
];

/** Returns the names of the rules under which this approver's approval counts. */
export const rulesOf = (person: string, policy: ApprovalPolicy): string[] =>
  approversByRule(policy).flatMap(([name, people]) => (people.has(person) ? [name] : []));

const approversByRule = memoized((policy: ApprovalPolicy) =>
  policy.rules
    .filter(({ approvals }) => approvals > 0)
    .map((rule) => [rule.name, new Set(approversOf(rule, policy))] as const),
);
