/** Why a rule refuses, and how far it is from allowing. Of thirty rules, the reasons of the nearest are those that help. */
import { ruleOperationOf } from '../config/operations.js';
import type { Judged } from './condition.js';
import { CONTENT_ROWS, type ConditionName, REQUEST_ROWS } from './conditions.js';
import type { Rule } from './policy.js';

export interface Refusal {
  readonly reason: string;
  /** The field of the rule that is not met. */
  readonly field: ConditionName | 'operation';
}

/** The refusals by the conditions on who asks for what, for which key and when. */
export function* requestRefusals(rule: Rule, judged: Judged): Generator<Refusal> {
  if (ruleOperationOf(judged.request.operation) !== rule.operation) {
    yield { field: 'operation', reason: `the rule is for ${rule.operation}` };
    return;
  }
  for (const { field, refusals } of REQUEST_ROWS)
    for (const reason of refusals(rule[field], judged)) yield { field, reason };
}

/** The refusals by the conditions on what is signed. */
export function* contentRefusals(rule: Rule, judged: Judged, rows = CONTENT_ROWS): Generator<Refusal> {
  for (const { field, refusals } of rows)
    for (const reason of refusals(rule[field], judged)) yield { field, reason };
}

export const isEmpty = (refusals: Iterable<unknown>): boolean =>
  refusals[Symbol.iterator]().next().done === true;

/** A batch can have a thousand calls, each with a reason of its own. */
const MAX_REASONS = 20;

/** A rule that fails by one of these fields is about other requests. */
const SUBJECT: ReadonlySet<Refusal['field']> = new Set([
  ...(['key', 'kind', 'chain', 'asset', 'account', 'function', 'contract', 'type'] as const),
  ...(['codeHash', 'domain', 'user', 'namespace', 'issuer'] as const),
]);

/** The sums of a rule for another asset say nothing. */
const SUMS: ReadonlySet<Refusal['field']> = new Set([
  'amount',
  'perDay',
  'fee',
  'feesPerDay',
  'value',
] as const);

/** `isAimed`: the rule names the contract of the request, so it is about the request even if the asset is not known. */
function weightOf(field: Refusal['field'], isAimed: boolean): number {
  if (field === 'operation') return Number.POSITIVE_INFINITY;
  if (field === 'kind' || field === 'key') return 2 * MAX_REASONS;
  if (field === 'allow') return isAimed ? 1 : 5;
  return SUBJECT.has(field) && !(isAimed && field === 'asset') ? MAX_REASONS : 1;
}

/** In how many ways a rule at this distance is about other requests. Another kind or key counts twice. */
export const remoteness = (distance: number): number => Math.floor(distance / MAX_REASONS);

export interface Explanation {
  /** The first reasons, each once. */
  readonly reasons: readonly string[];
  readonly distance: number;
}

export function explain({ contract }: Rule, refusals: Iterable<Refusal>): Explanation {
  const reasons = new Set<string>();
  const fields = new Set<Refusal['field']>();
  for (const { field, reason } of refusals) {
    if (SUMS.has(field) && (fields.has('asset') || fields.has('chain'))) continue;
    fields.add(field);
    if (reasons.add(reason).size === MAX_REASONS) break;
  }
  const isAimed = contract !== undefined && !fields.has('contract');
  return {
    reasons: [...reasons],
    distance: [...fields].reduce((sum, field) => sum + weightOf(field, isAimed), 0),
  };
}
