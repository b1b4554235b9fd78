/** An approval policy in sentences: what each rule allows, and who takes part in it. */
import { approversOf, consolesOf } from './approval-checks.js';
import type { ApprovalPolicy, Rule } from './approval-policy.js';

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

/** Conditions whose value is the most that they allow. */
const LIMITS: readonly string[] = ['amount', 'perDay', 'fee', 'days'];
const OTHERS: readonly string[] = ['name', 'operation', 'hours', 'approvals', 'of', 'consoles'];

function conditionsOf(rule: Rule): string[] {
  const conditions = Object.entries(rule)
    .filter(([field, value]) => !OTHERS.includes(field) && value !== undefined && value !== false)
    .map(([field, value]) => {
      if (field === 'wildcards') return 'also for wildcards';
      if (field === 'ca') return 'also for a CA';
      const text = Array.isArray(value) ? value.join(' or ') : String(value);
      return `${field} ${LIMITS.includes(field) ? `up to ${text}` : text}`;
    });
  const { hours } = rule;
  if (hours === undefined) return conditions;
  return [...conditions, `${hours.days.join(' ')} ${hours.from} to ${hours.to} (${hours.zone})`];
}

function approvalsOf(rule: Rule, policy: ApprovalPolicy): string {
  const { approvals, of = ['everybody'] } = rule;
  if (approvals === 0) return 'without a person';
  const consoles = consolesOf(rule);
  const places = consoles === 1 ? '' : `, at ${consoles} consoles`;
  const people = approversOf(rule, policy);
  return `needs ${approvals} of ${of.join(', ')}${places}: ${people.join(', ') || 'nobody'}`;
}
