/** Refuses a policy that renames a rule with a limit, and would thereby free that limit. */
import { invalidFileError, show } from '../../core/json-file.js';
import type { ApprovalPolicy, Rule } from '../policy.js';
import { hasLimit } from './limits.js';
import { assetIdOf } from './spend-entries.js';

const totalsOf = ({ name, totals = name }: Rule): string => totals;

const subjectOf = (policy: ApprovalPolicy, rule: Rule): string =>
  assetIdOf(policy, rule, rule.asset === undefined ? 'fee' : 'amount');

/** Returns the rules of `policy` whose totals `other` does not keep. Totals are kept by name and asset. */
function withOwnTotals(policy: ApprovalPolicy, other: ApprovalPolicy): Rule[] {
  const idOf = (owner: ApprovalPolicy, rule: Rule): string => `${subjectOf(owner, rule)} ${totalsOf(rule)}`;
  const kept = new Set(other.rules.filter(hasLimit).map((rule) => idOf(other, rule)));
  return policy.rules.filter((rule) => hasLimit(rule) && !kept.has(idOf(policy, rule)));
}

/**
 * Throws `CONFIG` if `after` drops the totals of a rule, and begins others for the same asset. A renaming can
 * come with any other edit, so only the field `totals` can tell it from a new rule. `shown` names the file.
 */
export function checkRenamedRules(before: ApprovalPolicy, after: ApprovalPolicy, shown: string): void {
  const gone = withOwnTotals(before, after);
  for (const rule of withOwnTotals(after, before)) {
    const alike = gone.filter((each) => subjectOf(before, each) === subjectOf(after, rule));
    const old = alike.find(({ name }) => name === rule.name) ?? alike[0];
    if (old !== undefined && rule.totals === undefined)
      throw invalidFileError(shown, {
        what: `the rule ${show(rule.name)} would forget what ${show(old.name)} has used of its limits`,
        hint: `to keep that, give the rule "totals": ${show(totalsOf(old))}; if it is another rule, "totals": ${show(rule.name)}`,
      });
  }
}
