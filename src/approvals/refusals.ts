/** Why a rule refuses, and how far it is from allowing. Of thirty rules, the reasons of the nearest are those that help. */

import { ruleOperationOf } from '../config/operations.js';
import { asAddress, distinct, mustBeOne } from './comparisons.js';
import type { Judged } from './condition.js';
import { CONTENT_ROWS, type ConditionName, REQUEST_ROWS } from './conditions.js';
import type { Rule } from './policy.js';

export interface Failure {
  readonly reason: string;
  /** The field of the rule that is not met. */
  readonly field: ConditionName | 'operation' | 'approvals';
  /** A recipient that the rule would allow if it were on this list. */
  readonly payee?: { readonly address: string; readonly list: string } | undefined;
}

/** The refusals by the conditions on who asks for what, for which key and when. */
export function* requestRefusals(rule: Rule, judged: Judged): Generator<Failure> {
  if (ruleOperationOf(judged.request.operation) !== rule.operation) {
    yield { field: 'operation', reason: `the rule is for ${rule.operation}` };
    return;
  }
  for (const { field, refusals } of REQUEST_ROWS)
    for (const reason of refusals(rule[field], judged)) yield { field, reason };
}

/** The refusals by the conditions on what is signed. */
export function* contentRefusals(rule: Rule, judged: Judged, rows = CONTENT_ROWS): Generator<Failure> {
  for (const { field, refusals } of rows) {
    let isFirst = true;
    for (const reason of refusals(rule[field], judged)) {
      yield { field, reason, payee: isFirst && field === 'to' ? unlistedPayee(rule, judged) : undefined };
      isFirst = false;
    }
  }
}

function unlistedPayee({ to }: Rule, { parts, lists }: Judged): Failure['payee'] {
  const list = to?.find((text) => text.startsWith('@') && lists.has(text.slice(1)))?.slice(1);
  if (list === undefined) return undefined;
  for (const { facts, own } of parts)
    for (const address of distinct(facts.to ?? []))
      if (!isEmpty(mustBeOne('recipient', address, to, lists, asAddress, own))) return { address, list };
  return undefined;
}

export const isEmpty = (refusals: Iterable<unknown>): boolean =>
  refusals[Symbol.iterator]().next().done === true;

/** A batch can have a thousand calls, each with a reason of its own. */
const MAX_REASONS = 20;

/** A rule that fails by one of these fields is about other requests. */
const SUBJECT: ReadonlySet<Failure['field']> = new Set([
  ...(['kind', 'chain', 'asset', 'account', 'function', 'contract', 'type'] as const),
  ...(['codeHash', 'domain', 'user', 'namespace', 'issuer'] as const),
]);

/** The sums of a rule for another asset say nothing. */
const SUMS: ReadonlySet<Failure['field']> = new Set([
  'amount',
  'perDay',
  'fee',
  'feesPerDay',
  'value',
] as const);

/** `isAimed`: the rule names the contract of the request, so it is about the request even if the asset is not known. */
function weightOf(field: Failure['field'], isAimed: boolean): number {
  // Clients read refusals, and must learn nothing of the rules for other keys.
  if (field === 'operation' || field === 'key') return Number.POSITIVE_INFINITY;
  if (field === 'kind') return 2 * MAX_REASONS;
  if (field === 'allow') return isAimed ? 1 : 5;
  return SUBJECT.has(field) && !(isAimed && field === 'asset') ? MAX_REASONS : 1;
}

/** In how many ways a rule at this distance is about other requests. Another kind counts twice. */
export const remoteness = (distance: number): number => Math.floor(distance / MAX_REASONS);

export interface Explanation {
  /** The first failures, each reason once. */
  readonly failures: readonly Failure[];
  readonly distance: number;
}

export function explain({ contract }: Rule, refusals: Iterable<Failure>): Explanation {
  const failures = new Map<string, Failure>();
  const fields = new Set<Failure['field']>();
  for (const failure of refusals) {
    const { field, reason } = failure;
    if (SUMS.has(field) && (fields.has('asset') || fields.has('chain'))) continue;
    fields.add(field);
    if (!failures.has(reason) && failures.set(reason, failure).size === MAX_REASONS) break;
  }
  const isAimed = contract !== undefined && !fields.has('contract');
  return {
    failures: [...failures.values()],
    distance: [...fields].reduce((sum, field) => sum + weightOf(field, isAimed), 0),
  };
}
