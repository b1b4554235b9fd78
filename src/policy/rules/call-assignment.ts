/**
 * Assigns the *parts* of a request to approval rules. If a message contains contract calls, as a batch does,
 * each call is a part. Any other message is one part. Each part needs a rule that allows it. If a rule gets
 * several parts, their total must stay within the rule's limits.
 *
 * Only rules that have the field `allow` are considered, because other rules do not see inner calls. The
 * outer message that contains the calls, such as a Safe transaction, needs no rule of its own. A rule that
 * matches only the outer message allows none of the calls inside it.
 */

import { PartTally, type PartTotals, partsOf, type RequestPart, totalsOf } from '../parts.js';
import type { Rule } from '../policy.js';
import { hasLimit } from '../spending/limits.js';
import type { NamedLists } from './comparisons.js';
import type { ConditionContext } from './condition.js';
import { CONTENT_ROWS } from './conditions.js';
import { narrowestOf } from './narrowest.js';
import { type ConditionFailure, contentRefusals, isEmpty } from './refusals.js';

/** The input that is needed to evaluate a request, without the fields that differ from rule to rule. */
export type EvaluationContext = Omit<ConditionContext, 'rule' | 'parts' | 'totals'>;

export interface CallAssignment {
  readonly shares: ReadonlyMap<Rule, readonly RequestPart[]>;
  /**
   * Set if some part could not be assigned to any rule. `part` is the first such part, and `reasons` returns
   * why a given rule refuses it.
   */
  readonly left?:
    | { readonly part: RequestPart; readonly reasons: (rule: Rule) => Iterable<ConditionFailure> }
    | undefined;
}

/** Builds the input for evaluating one rule against all parts of a request. */
export function conditionContextOf(rule: Rule, setting: EvaluationContext): ConditionContext {
  const parts = partsOf(setting.request.messages, rule);
  let totals: PartTotals | undefined;
  return Object.assign({}, setting, {
    rule,
    parts,
    totals: () => (totals ??= totalsOf(parts, rule, setting)),
  });
}

/** Rules without maximums are preferred, so that those of other rules are left for other calls. */
const rankOf = (rule: Rule): number =>
  hasLimit(rule) ? 2 : Number((rule.amount ?? rule.fee ?? rule.value) !== undefined);

/**
 * Assigns the parts of one request to rules. The constructor finds the matching rules of each part.
 * {@link assignTo} reuses that result, so it can be called several times, with different subsets of the
 * rules.
 */
export class CallAssigner {
  readonly #parts: readonly RequestPart[];
  /** For each part, the rules that would allow it if it were the only part. */
  readonly #matchingRules: ReadonlyMap<RequestPart, readonly Rule[]>;
  /**
   * For each rule, the conditions that fail for the request as a whole. Only these must be checked again for
   * single parts: a condition that holds for all parts together also holds for any subset.
   */
  readonly #failedConditions = new Map<Rule, typeof CONTENT_ROWS>();

  /**
   * The caller must already have checked that each of `rules` allows the requester, the key and the time of
   * the request.
   */
  constructor(
    rules: readonly Rule[],
    private readonly setting: EvaluationContext,
    private readonly lists: NamedLists,
  ) {
    this.#parts = partsOf(setting.request.messages, { allow: [] });
    for (const rule of rules) {
      const judged = conditionContextOf(rule, setting);
      this.#failedConditions.set(
        rule,
        CONTENT_ROWS.filter(({ field, refusals }) => !isEmpty(refusals(rule[field], judged))),
      );
    }
    const allowsPart = (rule: Rule, part: RequestPart): boolean =>
      isEmpty(this.#refusals(rule, part, new PartTally(rule, setting)));
    this.#matchingRules = new Map(
      this.#parts.map((part) => [part, rules.filter((rule) => allowsPart(rule, part))]),
    );
  }

  /**
   * Assigns the parts to the rules for which `wanted` returns true. Parts with the fewest matching rules are
   * assigned first.
   */
  assignTo(wanted: (rule: Rule) => boolean): CallAssignment {
    const choices = this.#parts
      .map((part) => ({ part, rules: this.#matchingRules.get(part)!.filter(wanted) }))
      .toSorted((a, b) => a.rules.length - b.rules.length);
    const taken = new Map<Rule, { readonly parts: RequestPart[]; readonly tally: PartTally }>();
    const takenBy = (rule: Rule) =>
      taken.get(rule) ?? { parts: [], tally: new PartTally(rule, this.setting) };
    const shares = (): CallAssignment['shares'] =>
      new Map(Array.from(taken, ([rule, { parts }]) => [rule, parts]));
    for (const { part, rules } of choices) {
      const reasons = (rule: Rule): Iterable<ConditionFailure> =>
        this.#refusals(rule, part, takenBy(rule).tally);
      const fitting = rules.filter((each) => isEmpty(reasons(each)));
      const rule = narrowestOf(fitting, this.lists, rankOf);
      if (rule === undefined) return { shares: shares(), left: { part, reasons } };
      const own = takenBy(rule);
      own.parts.push(part);
      own.tally.add(part);
      taken.set(rule, own);
    }
    return { shares: shares() };
  }

  /** Returns the parts that `rule` would allow if each were the only part. */
  partsFor(rule: Rule): readonly RequestPart[] {
    return this.#parts.filter((part) => this.#matchingRules.get(part)!.includes(rule));
  }

  #refusals(rule: Rule, part: RequestPart, tally: PartTally): Iterable<ConditionFailure> {
    const { request, lists, chains, now, spent } = this.setting;
    const judged = {
      request,
      lists,
      chains,
      now,
      spent,
      rule,
      parts: [part],
      totals: () => tally.with(part),
    };
    return contentRefusals(rule, judged, this.#failedConditions.get(rule));
  }
}
