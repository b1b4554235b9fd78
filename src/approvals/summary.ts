/** An approval policy in sentences: what each rule allows, and who takes part in it. */
import { approversOf, consolesOf } from './checks.js';
import { CONTENT_ROWS, REQUEST_ROWS } from './conditions.js';
import type { ApprovalPolicy, Rule } from './policy.js';

/** Lines for a terminal, two or three for each rule, then one for each person. */
export function summaryOf(policy: ApprovalPolicy): string[] {
  const { people, rules } = policy;
  return [
    ...rules.flatMap((rule) => [
      `${rule.name}`,
      `  ${[rule.operation, ...conditionsOf(rule)].join(', ')}`,
      `  ${approvalsOf(rule, policy)}`,
    ]),
    ...Array.from(people.keys(), (person) => {
      const own = rules.filter((rule) => rule.approvals > 0 && approversOf(rule, policy).includes(person));
      return `${person} can approve: ${own.map(({ name }) => name).join('; ') || 'nothing'}`;
    }),
  ];
}

/** The hours are told last. */
const ROWS = [...REQUEST_ROWS, ...CONTENT_ROWS].toSorted(
  (a, b) => Number(a.field === 'hours') - Number(b.field === 'hours'),
);

const conditionsOf = (rule: Rule): string[] =>
  ROWS.flatMap(({ field, words, isLimit }) => {
    const value = rule[field];
    if (value === undefined || value === false) return [];
    return words?.(value) ?? `${field} ${isLimit ? 'up to ' : ''}${[value].flat().join(' or ')}`;
  });

function approvalsOf(rule: Rule, policy: ApprovalPolicy): string {
  const { approvals, of = ['everybody'] } = rule;
  if (approvals === 0) return 'without a person';
  const consoles = consolesOf(rule);
  const places = consoles === 1 ? '' : `, at ${consoles} consoles`;
  const people = approversOf(rule, policy);
  return `needs ${approvals} of ${of.join(', ')}${places}: ${people.join(', ') || 'nobody'}`;
}
