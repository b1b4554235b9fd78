/**
 * Explains why an approval rule does not match a request. It also measures the rule's *distance* from the
 * request: the smaller the distance, the closer the rule is to matching. In a policy with thirty rules, only
 * the reasons of the closest rules help the requester.
 */

import { larger, unitsOf } from '../content/amount.js';
import { ruleOperationOf } from '../operations.js';
import type { Rule } from '../policy.js';
import type { TotalKey } from '../spending/spend-entries.js';
import { allows, asAddress, distinct, mustBeOne, type Refusal, shown } from './comparisons.js';
import type { ConditionContext } from './condition.js';
import { CONTENT_ROWS, type ConditionName, REQUEST_ROWS } from './conditions.js';
import { withUnit } from './limit-conditions.js';

export interface ConditionFailure {
  readonly reason: string;
  readonly is?: Exclude<Refusal, string>['is'];
  /** The field of the rule that is not met. `notBefore` is the field of a recipient that is on hold. */
  readonly field: ConditionName | 'operation' | 'approvals' | 'notBefore' | 'budget';
  /** The words with which a denial begins, if they are shorter or clearer than `reason`. */
  readonly cause?: string | undefined;
  /** The total that has too little room, and how much it has. */
  readonly total?: TotalKey | undefined;
  readonly left?: bigint | undefined;
  /** Whether the request alone exceeds the whole limit of that total, so that waiting does not help. */
  readonly isTooLarge?: boolean | undefined;
  /**
   * Set if the rule refuses a recipient, and would accept it if `address` were added to the policy's list
   * `list`.
   */
  readonly payee?: { readonly address: string; readonly list: string } | undefined;
}

const failureOf = (field: ConditionName, refusal: Refusal): ConditionFailure =>
  typeof refusal === 'string' ? { field, reason: refusal } : { field, ...refusal };

/** Yields the failed conditions on the operation, the requester, the key and the time. */
export function* requestRefusals(rule: Rule, judged: ConditionContext): Generator<ConditionFailure> {
  if (ruleOperationOf(judged.request.operation) !== rule.operation) {
    yield { field: 'operation', reason: `the rule is for ${rule.operation}` };
    return;
  }
  for (const { field, refusals } of REQUEST_ROWS)
    for (const refusal of refusals(rule[field], judged)) yield failureOf(field, refusal);
}

export function* contentRefusals(
  rule: Rule,
  judged: ConditionContext,
  rows = CONTENT_ROWS,
): Generator<ConditionFailure> {
  for (const { field, refusals } of rows) {
    let isFirst = true;
    for (const refusal of refusals(rule[field], judged)) {
      const recipient = isFirst && field === 'to' ? refusedRecipient(rule, judged) : undefined;
      yield { ...failureOf(field, refusal), ...recipient, ...excessOf(rule, field, judged) };
      isFirst = false;
    }
  }
}

const LIMITS = {
  feesPerFile: { sum: 'fee', period: undefined, text: 'the limit for the fees of one file' },
  perDay: { sum: 'amount', period: 'day', text: "today's limit" },
  perMonth: { sum: 'amount', period: 'month', text: "this month's limit" },
  feesPerDay: { sum: 'fee', period: 'day', text: "today's limit for fees" },
} as const;

/** Says how much a limit would allow. */
function excessOf(
  rule: Rule,
  field: ConditionName,
  judged: ConditionContext,
): Pick<ConditionFailure, 'cause' | 'total' | 'left' | 'isTooLarge'> {
  if (!(field in LIMITS)) return {};
  const { sum, period, text } = LIMITS[field as keyof typeof LIMITS];
  const limit = rule[field] as string;
  const { [sum]: units, counted } = judged.totals();
  if (units === undefined) return {};
  if (period === undefined)
    return { cause: `Over ${text}: at most ${withUnit(unitsOf(limit), sum, judged)}` };
  const left = larger(0n, unitsOf(limit) - unitsOf(judged.spent(rule.name, sum, period)));
  return {
    cause: `Over ${text}: ${withUnit(left, sum, judged)} left`,
    total: { rule: rule.name, sum, period },
    left,
    isTooLarge: units - counted[sum] > unitsOf(limit),
  };
}

function refusedRecipient(
  { to = [] }: Rule,
  { parts, lists }: ConditionContext,
): Pick<ConditionFailure, 'payee' | 'cause'> {
  const list = to.find((text) => text.startsWith('@') && lists.has(text.slice(1)))?.slice(1);
  for (const { facts, own } of parts)
    for (const address of distinct(facts.to ?? [])) {
      if (isEmpty(mustBeOne('recipient', address, to, lists, asAddress, own))) continue;
      // A recipient that is on hold is in a list already.
      if (allows(to, address, lists, asAddress)) return {};
      return {
        payee: list === undefined ? undefined : { address, list },
        // The reason spells out the allowed addresses, and more than two are too long for one sentence.
        cause: to.length > 2 ? `the recipient ${shown(address)} is not allowed` : undefined,
      };
    }
  return {};
}

export const isEmpty = (refusals: Iterable<unknown>): boolean =>
  refusals[Symbol.iterator]().next().done === true;

/**
 * The maximum number of reasons for one rule. A batch can have a thousand calls, each with its own reason.
 */
const MAX_REASONS = 20;

/**
 * The fields that define what a rule is about. If one of them fails, the rule was written for a different
 * sort of request.
 */
const SUBJECT_FIELDS: ReadonlySet<ConditionFailure['field']> = new Set([
  ...(['kind', 'chain', 'asset', 'account', 'function', 'contract', 'type'] as const),
  ...(['codeHash', 'domain', 'user', 'namespace', 'issuer'] as const),
]);

/**
 * The fields that set limits. If the rule is for another asset or chain, a comparison with its limits is
 * meaningless, so failures of these fields are not reported.
 */
const LIMIT_FIELDS: ReadonlySet<ConditionFailure['field']> = new Set([
  'amount',
  'perFile',
  'perDay',
  'perMonth',
  'fee',
  'feesPerFile',
  'feesPerDay',
  'value',
] as const);

/**
 * The fields whose failure ends with time. A rule that fails only in these is the one that was written for
 * the request, so together they weigh less than any other field.
 */
const TEMPORARY_FIELDS: ReadonlySet<ConditionFailure['field']> = new Set([
  'hours',
  'notBefore',
  'perDay',
  'perMonth',
  'feesPerDay',
] as const);

/**
 * Returns how much a failed field adds to a rule's distance from the request. A field in
 * {@link SUBJECT_FIELDS} adds `MAX_REASONS`, and most other fields add 1.
 *
 * `namesCalledContract` is true if the rule names the contract that the request calls. Such a rule was
 * probably written for this request, so a failure of `asset` or `allow` adds only 1. The same holds for
 * a rule that names the recipient (`namesRecipient`), so its limits together add less than 1.
 */
function weightOf(
  field: ConditionFailure['field'],
  namesCalledContract: boolean,
  namesRecipient: boolean,
): number {
  // An infinite distance keeps the rule out of the explanation that clients see (`notApproved` in rules.ts).
  // Clients must learn nothing about the rules for other keys.
  if (field === 'operation' || field === 'key') return Number.POSITIVE_INFINITY;
  if (TEMPORARY_FIELDS.has(field)) return 1 / 32;
  // A rule that allows every row of a file is closer than one that refuses their amounts.
  if (field === 'perFile') return 1 / 8;
  if (namesRecipient && LIMIT_FIELDS.has(field)) return 1 / 4;
  if (field === 'kind') return 2 * MAX_REASONS;
  // A rule that allows a certificate's names, but not its lifetime, was written for the request.
  if (field === 'days') return 1 / 2;
  if (field === 'allow') return namesCalledContract ? 1 : 5;
  return SUBJECT_FIELDS.has(field) && !(namesCalledContract && field === 'asset') ? MAX_REASONS : 1;
}

/**
 * Returns about how many {@link SUBJECT_FIELDS} have failed, judging by a rule's distance. A failure of
 * `kind` counts twice (see {@link weightOf}).
 */
export const subjectMismatches = (distance: number): number => Math.floor(distance / MAX_REASONS);

export interface RuleExplanation {
  /** The first failures of the rule, without duplicate reasons. */
  readonly failures: readonly ConditionFailure[];
  readonly distance: number;
}

export function explain({ contract, to }: Rule, refusals: Iterable<ConditionFailure>): RuleExplanation {
  const failures = new Map<string, ConditionFailure>();
  const fields = new Set<ConditionFailure['field']>();
  let exceedsDefault = false;
  for (const refusal of refusals) {
    const isHold = refusal.field === 'to' && refusal.is === 'hold';
    const failure: ConditionFailure = isHold ? { field: 'notBefore', reason: refusal.reason } : refusal;
    const { field, reason } = failure;
    if (LIMIT_FIELDS.has(field) && (fields.has('asset') || fields.has('chain'))) continue;
    // Splitting a file does not help a row that is too large.
    if (field === 'perFile' && fields.has('amount')) continue;
    // The defaults of a rule for other requests explain nothing.
    // A rule in which only they fail was meant for this request, so they weigh little.
    if (failure.is !== 'default') fields.add(field);
    else if (fields.isDisjointFrom(SUBJECT_FIELDS)) exceedsDefault = true;
    else continue;
    if (!failures.has(reason) && failures.set(reason, failure).size === MAX_REASONS) break;
  }
  const namesCalledContract = contract !== undefined && !fields.has('contract');
  const namesRecipient = to !== undefined && !fields.has('to');
  return {
    failures: [...failures.values()],
    distance: [...fields].reduce(
      (sum, field) => sum + weightOf(field, namesCalledContract, namesRecipient),
      exceedsDefault ? 1 / 4 : 0,
    ),
  };
}
