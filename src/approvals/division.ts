/**
 * Divides the calls of a request among rules, so that each call meets one, and no rule gets more than its limits. Only rules with
 * `allow` take part. A wrapper needs no rule of its own, and no rule can allow a call by naming its wrapper.
 */
import type { Judged } from './condition.js';
import { CONTENT_ROWS } from './conditions.js';
import { type Part, partsOf, Tally, type Totals, totalsOf } from './parts.js';
import type { Rule } from './policy.js';
import { contentRefusals, type Failure, isEmpty } from './refusals.js';

/** What is the same for all rules. */
export type Setting = Omit<Judged, 'rule' | 'parts' | 'totals'>;

export interface Division {
  /** The parts that each rule takes. */
  readonly shares: ReadonlyMap<Rule, readonly Part[]>;
  /** The first part that no rule takes, with the reasons of each rule. */
  readonly left?: { readonly part: Part; readonly reasons: (rule: Rule) => Iterable<Failure> } | undefined;
}

/** A rule with all parts of a request. */
export function judgedBy(rule: Rule, setting: Setting): Judged {
  const parts = partsOf(setting.request.messages, rule);
  let totals: Totals | undefined;
  return { ...setting, rule, parts, totals: () => (totals ??= totalsOf(parts, rule, setting)) };
}

export const hasDailyLimit = ({ perDay, feesPerDay }: Rule): boolean => (perDay ?? feesPerDay) !== undefined;

const hasLimit = (rule: Rule): boolean =>
  hasDailyLimit(rule) || (rule.amount ?? rule.fee ?? rule.value) !== undefined;

export class Divider {
  readonly #parts: readonly Part[];
  /** The rules that would take each part if it stood alone. */
  readonly #takers: ReadonlyMap<Part, readonly Rule[]>;
  /** The conditions of each rule that do not hold for all parts together. The others hold for any of the parts, too. */
  readonly #unmet = new Map<Rule, typeof CONTENT_ROWS>();

  /** The conditions of `rules` on who asks, for which key and when, hold. */
  constructor(
    rules: readonly Rule[],
    private readonly setting: Setting,
  ) {
    // A rule without a limit leaves those of others untouched. Names decide the rest: the order of the file means nothing.
    const rank = (rule: Rule): number => Number(hasLimit(rule)) + Number(hasDailyLimit(rule));
    const sorted = rules.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
    this.#parts = partsOf(setting.request.messages, { allow: [] });
    for (const rule of rules) {
      const judged = judgedBy(rule, setting);
      this.#unmet.set(
        rule,
        CONTENT_ROWS.filter(({ field, refusals }) => !isEmpty(refusals(rule[field], judged))),
      );
    }
    const takes = (rule: Rule, part: Part): boolean =>
      isEmpty(this.#refusals(rule, part, new Tally(rule, setting)));
    this.#takers = new Map(this.#parts.map((part) => [part, sorted.filter((rule) => takes(rule, part))]));
  }

  /** Divides among the rules that are `wanted`. The part with the fewest rules chooses first. */
  among(wanted: (rule: Rule) => boolean): Division {
    const choices = this.#parts
      .map((part) => ({ part, rules: this.#takers.get(part)!.filter(wanted) }))
      .toSorted((a, b) => a.rules.length - b.rules.length);
    const taken = new Map<Rule, { readonly parts: Part[]; readonly tally: Tally }>();
    const takenBy = (rule: Rule) => taken.get(rule) ?? { parts: [], tally: new Tally(rule, this.setting) };
    const shares = (): Division['shares'] => new Map(Array.from(taken, ([rule, { parts }]) => [rule, parts]));
    for (const { part, rules } of choices) {
      const reasons = (rule: Rule): Iterable<Failure> => this.#refusals(rule, part, takenBy(rule).tally);
      const rule = rules.find((each) => isEmpty(reasons(each)));
      if (rule === undefined) return { shares: shares(), left: { part, reasons } };
      const own = takenBy(rule);
      own.parts.push(part);
      own.tally.add(part);
      taken.set(rule, own);
    }
    return { shares: shares() };
  }

  /** The parts that `rule` would take if each stood alone. */
  partsFor(rule: Rule): readonly Part[] {
    return this.#parts.filter((part) => this.#takers.get(part)!.includes(rule));
  }

  #refusals(rule: Rule, part: Part, tally: Tally): Iterable<Failure> {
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
    return contentRefusals(rule, judged, this.#unmet.get(rule));
  }
}
